"""The status page's actions and their results, on the VIP of two MariaDB nodes with an arbiter."""

import re

import pytest

import backups
from browser import Browser
from lab import Lab, wait_for, why_not
from pages import MARKS, PHONE, act, add_token, assert_clean, open_dialog, open_page, url_of

pytestmark = [*MARKS, pytest.mark.long, pytest.mark.skipif(why_not("mariadb") is not None, reason=str(why_not("mariadb")))]
FAILED_REQUESTS = r"status of (401|409|412|503|504) |net::ERR_"


@pytest.fixture(scope="module", name="lab")
def two_nodes_and_an_arbiter():
    with Lab(nodes=2, arbiter=True, engine="mariadb") as lab:
        yield lab


@pytest.fixture(scope="module", name="tab")
def a_page_on_the_vip(lab):
    with Browser(lab) as browser:
        page = open_page(browser, "operator", url_of(lab, lab.vip), add_token(lab, "operate"))
        yield page
        assert_clean(page, lab, lab.vip, FAILED_REQUESTS)


@pytest.fixture(name="page")
def a_page_that_shows_a_settled_cluster(lab, tab):
    group = lab.group(lab.wait_primary_leads())
    tab.run("await page.unrouteAll({ behavior: 'wait' }); await page.keyboard.press('Escape')")
    tab.wait(".group header", "epoch %d" % group["epoch"])
    tab.wait(".verdict", "Healthy", 120)
    return tab


def roles(lab):
    primary = lab.wait_primary()
    return primary, next(host for host in lab.data_hosts if host != primary)


def test_the_engine_and_the_arbiter_are_shown(page):
    page.wait(".group header", "MariaDB")
    page.wait(".lag", "transactions")
    page.wait(".nodes [data-key=arb]", "arbiter")
    assert len(page.texts(".box:not(.address)")) == 2 and len(page.texts(".dot.arbiter")) == 1


def test_a_switchover_that_resets_the_pages_connection_is_shown_as_done(lab, page):
    _, replica = roles(lab)
    epoch = lab.group()["epoch"]
    open_dialog(page, "switchover")
    page.click("dialog .confirm")
    page.wait("dialog output:has(.icon.ok)", "The primary is now " + replica, 180)
    assert page.texts("dialog button:visible") == ["Close"]
    page.click("dialog .cancel")
    page.wait(".who", "via " + replica)
    assert lab.group()["epoch"] == epoch + 1


def test_a_request_that_the_browser_repeats_is_carried_out_once(lab, page):
    _, replica = roles(lab)
    epoch = lab.group()["epoch"]
    page.run("""await page.route('**/switchover', async route => {
        const send = () => route.fetch({ url: arbiter + 'v1/groups/main/switchover', timeout: 0 });
        await send();
        await route.fulfill({ response: await send() });
    })""", arbiter=url_of(lab, "arb"))
    act(page, "switchover", "The primary is now " + replica)
    assert lab.group()["epoch"] == epoch + 1


def test_a_dialog_is_withdrawn_when_the_primary_changes(lab, page):
    _, replica = roles(lab)
    open_dialog(page, "failover")
    lab.hand_over(replica, "arb")
    page.wait("dialog output", "The cluster has changed")
    assert page.texts("dialog button:visible") == ["Close"]


def test_the_leader_refuses_a_dialog_that_the_page_takes_for_current(lab, page):
    primary, replica = roles(lab)
    page.run("await page.route('**/v1/status', route => route.fulfill({ json }))", json=lab.status())
    open_dialog(page, "switchover")
    lab.hand_over(replica, "arb")
    lab.wait_primary_leads()
    page.wait(".who", "via " + replica)
    page.click("dialog .confirm")
    page.wait("dialog output:has(.icon.critical)", '"primary" of group main is "%s", not "%s"' % (replica, primary))
    assert page.texts("dialog button:visible") == ["Close"] and lab.primary() == replica


def test_maintenance_is_refused_for_a_paused_group_and_done_when_the_host_may_go_down(lab, page):
    primary, replica = roles(lab)
    act(page, "pause", "Group main is paused.")
    open_dialog(page, "maintain", primary)
    page.wait("dialog li", "which is paused")
    page.click("dialog .confirm")
    page.wait("dialog output:has(.icon.critical)", "which is paused")
    page.click("dialog .cancel")
    act(page, "resume", "Group main is resumed.")
    page.wait(".verdict", "Healthy")

    act(page, "maintain", "%s may go down now." % primary, primary)
    status = lab.status()
    assert lab.group(status)["primary"] == status["leader"] == replica
    act(page, "return", "%s has left maintenance." % primary, primary)


def test_the_result_of_a_closed_dialog_appears_on_the_page(lab, page):
    _, replica = roles(lab)
    page.run("page.held = new Promise(go => page.release = go); await page.route('**/reinit', route => page.held.then(() => route.continue()))")
    open_dialog(page, "reinit")
    page.click("dialog .confirm")
    page.wait("dialog output", "Closing this dialog does not cancel the action")
    assert page.texts("dialog button:visible") == ["Close"]
    page.click("dialog .cancel")
    page.wait(".results li", "In progress")
    page.run("page.release()")
    page.wait(".results li:has(.icon.ok)", "%s has been reinitialized" % replica, 180)
    page.click("[data-dismiss]")
    assert page.texts(".results") == []


def test_a_rolling_restart_is_followed_to_its_end(lab, page):
    act(page, "restart", "All servers have restarted.")
    assert lab.group()["restart"]["result"] == "ok"


def test_real_backups_are_shown_also_once_they_are_stopped(lab, page):
    backups.init(lab)
    page.wait("[data-key=groupBackup]", "main is restorable", backups.WAIT_S)
    page.wait("[data-key=backup]", "in the repository", backups.WAIT_S)
    lab.shell("arb", "-y", "backup", "stop")
    for place in ".verdict li", "[data-key=groupBackup]", ".backups":
        page.wait(place, "Backups are stopped")
    assert page.texts("[data-key=groupBackup] .value, [data-key=backup] .value").count("none") == 0


def english(page, selector):
    """Runs of English words outside commands."""
    return [text for text in page.texts(selector) if re.search(r"[a-z]{2,} [a-z]{2,} [a-z]{2,}", re.sub(r"`[^`]*`", "", text))]


def test_it_works_in_chinese_on_a_phone(lab, page):
    primary, replica = roles(lab)
    lab.shell("arb", "alert", "rule", "room", "mha_node_disk_free_bytes > 1 info")
    page.run("await page.setViewportSize(size)", size=PHONE)
    page.click("[data-switch=language]")
    page.wait(".alerts .cause", "上内置存储所在磁盘剩余")
    act(page, "switchover", "主库现为 " + replica)
    lab.wait_primary_leads()
    page.wait(".verdict", "运行正常", 120)

    lab.crash("arb")
    page.wait(".verdict li", "arb 失联")
    open_dialog(page, "maintain", primary)
    page.click("dialog .confirm")
    page.wait("dialog output:has(.icon.critical)", "投票节点 arb")
    assert english(page, "dialog li, dialog output") == []
    page.click("dialog .cancel")

    assert english(page, ".verdict, .tile, .alerts .cause, .events li, .why, .nodes td") == []
    wait_for("the page to fit", lambda: page.run("return page.evaluate(() => document.documentElement.scrollWidth)") == PHONE["width"])
    assert page.run("return page.locator('.disks li').evaluateAll(all => all.every(e => e.offsetHeight < 40))")
