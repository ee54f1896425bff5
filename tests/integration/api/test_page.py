"""The status page in a real browser, while the lab changes under it. With MHA_SCREENSHOTS=docs/img all of it makes the pictures of
docs/status-page.md anew."""

import contextlib
import copy
import re
import signal

import pytest

from browser import Browser
from lab import Lab, wait_for
from pages import DESKTOP, MARKS, PHONE, PICTURES, act, add_token, assert_clean, keep_picture, open_dialog, open_page, sign_in, url_of

pytestmark = MARKS


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3) as lab:
        yield lab


@pytest.fixture(scope="module", name="browser")
def a_browser(lab):
    with Browser(lab) as browser:
        yield browser


@pytest.fixture(scope="module", name="tokens")
def a_token_for_each_role(lab):
    return {role: add_token(lab, role) for role in ("read", "operate")}


@pytest.fixture(scope="module", name="page")
def an_operators_page(lab, browser, tokens):
    """The same all the time: nothing is ever loaded again."""
    page = open_page(browser, "operator", url_of(lab, "n3"), tokens["operate"])
    page.run("await page.evaluate(() => { window.isSame = true })")
    yield page
    assert page.run("return page.evaluate(() => window.isSame)")
    assert_clean(page, lab, "n3")


def take_pictures(lab, page):
    lab.wait_redundant()
    page.wait(".verdict", "Healthy", 60)
    wait_for("the alerts to be resolved", lambda: not page.texts(".alerts"))
    looks = {"desktop": "", "dark": "await page.emulateMedia({ colorScheme: 'dark' })",
             "chinese": "await page.emulateMedia({ colorScheme: 'light' }); await page.click('[data-switch=language]')",
             "phone": "await page.setViewportSize(size); await page.click('[data-switch=language]')"}
    for name, change in looks.items():
        page.run(change + "; await page.waitForTimeout(600)", size=PHONE)  # boxes glide to their places
        keep_picture(page, name)


@contextlib.contextmanager
def answering(page, path, answer):
    """The page gets this answer instead of the node's."""
    page.run("await page.route('**' + path, route => route.fulfill({ json }))", path=path, json=answer)
    try:
        yield
    finally:
        page.run("await page.unrouteAll({ behavior: 'wait' })")


def test_a_reader_sees_everything_and_may_change_nothing(lab, browser, tokens):
    page = open_page(browser, "reader", url_of(lab, "n2"), tokens["read"])
    for tile in ("3 of 3 online, 2 needed", lab.vip, "held by n1", "no expiry", "% of the disk free"):
        page.wait(".tile", tile)
    assert sorted(t.split()[0] for t in page.texts(".box:not(.address)")) == ["n1", "n2", "n3"]
    assert len(page.texts(".lag")) == 2 and len(page.texts(".nodes tbody tr")) == 3
    page.wait(".events li", "n1 is up as the first primary")
    assert page.texts("[data-action]") == []
    assert_clean(page, lab, "n2")
    refused = page.run("""return page.evaluate(async () => (await fetch('/v1/groups/main/pause', { method: 'POST', body: '{}',
        headers: { Authorization: 'Bearer ' + sessionStorage.getItem('mha-token') } })).status)""")
    assert refused == 403


def test_text_from_users_is_shown_unchanged(lab, page):
    name = "a->b  <i>online</i> {node}"
    lab.run("exec", "n1", "sh", "-c", 'echo secret | mha-shell user add "$1"', "sh", name)
    page.wait(".events li", "{node} was created")
    assert any("user %s was created" % name in text for text in page.run("return page.locator('.events li').allInnerTexts()"))


@pytest.mark.long
def test_an_alert_is_shown_and_acknowledged(lab, page):
    lab.run("exec", "n1", "mha-shell", "alert", "rule", "paged", 'mha_node_online{node="n2"} > 0 info')
    page.wait(".alerts li", "paged node=n2")
    page.run("await page.locator('.alerts li', { hasText: 'paged' }).locator('[data-action=ack]').click()")
    page.wait("dialog h2 small", "paged")
    page.click("dialog .confirm")
    page.wait("dialog output", "Done.")
    page.click("dialog .cancel")
    page.wait(".alerts li", "acknowledged by page-operate")
    lab.run("exec", "n1", "mha-shell", "alert", "rule", "paged")


def test_the_summary_is_the_verdict_of_the_api_and_no_conclusion_of_the_page(lab, page):
    status = lab.wait_redundant()
    reason = {"code": "vip_down", "status": "down", "group": "main", "node": "n1", "text": "interface <eth1> has no carrier"}
    answer = "await page.route('**/v1/status', route => route.fulfill({ json: status }))"
    try:
        page.run(answer, status=dict(status, health={"status": "down", "failures_tolerated": 0, "reasons": [reason]}))
        page.wait(".verdict.critical li", "Group main: interface <eth1> has no carrier")
        page.click("[data-switch=language]")
        page.wait(".verdict li", "组 main：网卡 <eth1> 链路断开")
        page.wait(".events li", "n1 已作为首个主库启动")
        page.click("[data-switch=language]")
    finally:
        page.run("await page.unrouteAll({ behavior: 'wait' })")


def test_the_group_shows_its_version_and_port(lab, page):
    version = lab.database_sql(lab.vip, "SHOW server_version").split()[0]
    page.wait(".group header", "PostgreSQL %s · port 5432" % version)
    assert re.search(r" 5432 +%s\n" % version, lab.run("exec", "n1", "mha-shell", "cluster", "status").stdout)


@pytest.mark.long
def test_the_text_of_many_tiles_stays_inside_them(lab, page):
    status = lab.wait_redundant()
    status["vips"] = [dict(status["vips"][0], address="192.168.200.20%d" % n) for n in range(3)]
    try:
        page.run("await page.route('**/v1/status', route => route.fulfill({ json: status }))", status=status)
        page.wait(".tile", "192.168.200.202")
        for width in 1024, 1366:
            assert page.run("""await page.setViewportSize({ width, height: 768 });
                return page.locator('.tile > *').evaluateAll(all => all.filter(e => e.scrollWidth > e.clientWidth + 8 ||
                    e.scrollHeight > e.clientHeight + 8).map(e => e.innerText))""", width=width) == []
    finally:
        page.run("await page.unrouteAll({ behavior: 'wait' }); await page.setViewportSize(size)", size=DESKTOP)


def test_an_upgrade_shows_the_progress_of_each_node(lab, page):
    status = lab.wait_redundant()
    nodes = [{"node": "n1", "phase": "copying", "bytes": 2, "total_bytes": 5}, {"node": "n2", "phase": "rehearsing"}]
    try:
        for job, text in (({"nodes": nodes}, "n1 copying 40% · n2 rehearsing"), ({"phase": "upgrading", "outage_ms": 12000}, "about 12.0 s")):
            status["groups"][0]["backup"] = {"listed": False, "ranges": [], "last": {}, "running": {"kind": "upgrade", "to": 17, **job}}
            page.run("await page.route('**/v1/status', route => route.fulfill({ json: status }))", status=status)
            page.wait(".upgrade p", text)
    finally:
        page.run("await page.unrouteAll({ behavior: 'wait' })")


def test_a_token_that_no_header_can_carry_is_refused(lab, browser, tokens):
    page = browser.page("pasting", locale="zh-CN")
    page.run("await page.goto(url)", url=url_of(lab, "n1"))
    for token, refusal in ((tokens["read"] + "。", "这不是 API 令牌"), ("wrong", "API 令牌无效或已过期"), ("x" * 9000, "这不是 API 令牌")):
        sign_in(page, token)
        page.wait(".refused", refusal)
    sign_in(page, tokens["read"])
    page.wait(".box")
    page.run("await page.close()")


HOUR_MS = 3600000
RANGE = {"history": 1, "from": -9 * HOUR_MS, "to": -3 * HOUR_MS}


@pytest.mark.long
def test_the_backups_are_described_by_what_is_known_and_by_the_clusters_clock(lab, browser, tokens):
    page = browser.page("skewed", locale="en-US")
    page.run("await page.addInitScript(() => { const { now } = Date; Date.now = () => now() + 864e6 })")
    open_page(browser, "skewed", url_of(lab, "n1"), tokens["read"])
    page.wait("[data-key=groupBackup]", "No backups are set up")
    status, now_ms = lab.wait_redundant(), page.run("return Date.now()")
    for mode, listed, ranges, value, text in (
            ("on", False, [], "unknown", "have not been listed yet"),
            ("on", True, [], "none", "main has no backup yet"),
            ("on", True, [RANGE], "3 hours ago", "main is restorable to then"),
            ("on", True, [dict(RANGE, obstacle="no space")], "none", "a restore of main may fail"),
            ("stopped", True, [RANGE], "3 hours ago", "Backups are stopped")):
        ranges = [{**r, "from": now_ms + r["from"], "to": now_ms + r["to"] - 60000} for r in ranges]
        status["groups"][0]["backup"] = {"listed": listed, "ranges": ranges, "last": {}}
        with answering(page, "/v1/status", dict(status, backup_mode=mode)):
            page.wait("[data-key=groupBackup] .more", text)
            page.wait("[data-key=groupBackup] .value", value)
    page.run("await page.close()")


@pytest.mark.long
def test_a_full_disk_and_an_offline_node_are_shown_as_such(lab, page):
    status = lab.wait_redundant()
    status["nodes"][1].update(state="offline", maintenance=True)
    store = {"now_ms": 0, "nodes": [{"node": "n1", "free_mb": 0, "free_percent": 1}, {"node": "n2", "free_mb": 900, "free_percent": 50}]}
    with answering(page, "/v1/status", status), answering(page, "/v1/store", store):
        page.wait(".nodes [data-key=n1]", "0 B · 0 %")
        page.wait(".nodes [data-key=n2]", "offline · maintenance")
        assert page.texts(".nodes [data-key=n2] td")[3] == "unknown"
        open_dialog(page, "switchover")
        assert page.texts("#choice option:disabled") == ["n2 (offline, maintenance)"]
        page.click("dialog .cancel")
    assert page.run("return page.evaluate(async () => (await import('/ui/text.js')).bytes(517840000))") == "493 MB"  # as in the reason disk_low


@pytest.mark.long
def test_a_tab_that_returns_from_the_background_does_not_show_an_old_verdict(page):
    hide = "await page.evaluate(value => { Object.defineProperty(document, 'hidden', { value, configurable: true }) }, value);"
    page.wait(".verdict", "Healthy")
    page.run(hide, value=True)
    page.wait(".known.old")
    assert page.run(hide + """return page.evaluate(() => {
        document.dispatchEvent(new Event('visibilitychange'));
        return [document.querySelector('.verdict h2').textContent, document.querySelectorAll('[data-action]').length];
    })""", value=False) == ["Health unknown", 0]
    page.wait(".verdict", "Healthy")


@pytest.mark.long
def test_every_vip_of_a_group_is_readable(lab, page):
    status = lab.wait_redundant()
    status["vips"] = [dict(copy.deepcopy(status["vips"][0]), address=a) for a in ("192.168.200.200", "fd00:1234:5678:9abc::100")]
    with answering(page, "/v1/status", status):
        page.wait(".box.address", "::100")
        for size in PHONE, DESKTOP:
            page.run("""await page.setViewportSize(size);
                await page.waitForFunction(() => [...document.querySelectorAll('.box.address, .box.address b')].every(e =>
                    e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight && e.getBoundingClientRect().right <= innerWidth))""",
                     size=size)


@pytest.mark.long
def test_only_an_outage_that_the_dialog_has_shown_is_accepted(lab, page):
    for outage in "", "group main stops, because it has no other instance":
        nodes = [dict(node, shutdown={"ready": False, "refusal": "", "pending": "", "outage": outage}) for node in lab.status()["nodes"]]
        with answering(page, "/v1/nodes", {"nodes": nodes}):
            open_dialog(page, "maintain", "n2")
            assert ("OUTAGE" in page.texts("dialog")[0]) == bool(outage)
            page.run("""await page.route('**/maintenance', route =>
                route.fulfill({ status: 503, json: { message: 'accepted: ' + route.request().postDataJSON().accept_outage } }))""")
            page.click("dialog .confirm")
            page.wait("dialog output", "accepted: true" if outage else "accepted: false")
            page.click("dialog .cancel")


@pytest.mark.long
def test_the_focus_returns_from_a_dialog(page):
    act(page, "pause", "Group main is paused.")
    act(page, "resume", "Group main is resumed.")
    assert page.run("return page.evaluate(() => document.activeElement.ariaLabel)") == "Actions on main"


def test_lag_is_shown_in_the_unit_of_the_engine(page):
    assert page.run("""return page.evaluate(async () => {
        const { lagText } = await import('/ui/text.js');
        return ['postgresql', 'opengauss', 'mysql', 'mariadb'].map(engine => lagText(engine, 2048));
    })""") == ["2.0 KB", "2.0 KB", "2048 transactions", "2048 transactions"]


@pytest.mark.long
def test_a_switchover_is_confirmed_first_and_seen_as_it_happens(lab, page):
    page.wait(".verdict", "Healthy", 60)
    begin = "await page.click('.group .menu summary'); await page.click('[data-action=switchover]'); await page.selectOption('#choice', 'n2')"
    page.run(begin)
    assert "n1 stops accepting writes" in page.texts("dialog")[0]
    page.click("dialog .cancel")
    assert lab.primary() == "n1"
    page.run(begin)
    page.click("dialog .confirm")
    page.wait("dialog output", "The primary is now n2")
    page.click("dialog .cancel")
    page.wait(".box.primary", "n2")
    page.wait(".timeline li", "switchover")
    wait_for("its three phases", lambda: page.run("return page.locator('.timeline li').first().locator('.phase').count()") == 3)
    page.wait(".events li", "n2 is the primary")


@pytest.mark.long
def test_it_fits_a_phone_and_has_dark_colours_and_speaks_chinese(page):
    light = page.run("return page.evaluate(() => getComputedStyle(document.body).backgroundColor)")
    page.run("""await page.setViewportSize(size);
        await page.waitForFunction(() => document.documentElement.scrollWidth === 360 && document.querySelector('.lag.narrow'),
            null, { timeout: 60000 })""", size=PHONE)
    page.run("""await page.setViewportSize(size);
        await page.emulateMedia({ colorScheme: 'dark' });
        await page.waitForFunction(light => getComputedStyle(document.body).backgroundColor !== light, light, { timeout: 60000 })""",
             size=DESKTOP, light=light)
    page.run("await page.emulateMedia({ colorScheme: 'light' })")
    page.click("[data-switch=language]")
    page.wait(".tile", "多数派")
    page.click("[data-switch=language]")


@pytest.mark.long
def test_a_failover_is_seen_as_it_happens(lab, page):
    page.wait(".verdict", "Healthy", 60)
    lab.crash("n2")
    page.wait(".verdict li", "n2 is unreachable")
    page.wait(".timeline li", "failover")
    page.wait(".box.primary:not(.bad)", lab.wait_primary(not_this="n2"))
    page.wait(".verdict.warning", "cannot tolerate a host failure")
    if PICTURES:
        page.wait(".alerts li", "n2", 120)
    keep_picture(page, "failover")


def assert_nothing_is_claimed(page):
    page.wait(".verdict li", "Group main: no primary that n3 can reach is serving clients")
    assert page.texts("[data-key=groupBackup] .value, [data-key=databases] .value") == ["unknown", "unknown"]
    assert page.texts("[data-action]") == []


@pytest.mark.long
def test_a_node_without_a_majority_says_so_and_recovers_by_itself(lab, browser, tokens, page):
    for host in ("n1", "n2"):
        if lab.pids(host, "mhad"):  # the test before has left one behind
            lab.crash(host)
    page.wait(".verdict", "The cluster has no leader")
    page.wait(".verdict li", "n3 can reach 1 of 3 voters, n1 has been unreachable for")
    page.wait(".known.old")
    page.wait(".verdict li", "Local view from n3")
    assert_nothing_is_claimed(page)

    fresh = open_page(browser, "late", url_of(lab, "n3"), tokens["operate"])
    assert_nothing_is_claimed(fresh)
    assert fresh.texts(".events p") == ["Could not be read yet."]
    assert "backups:" not in lab.run("exec", "n3", "mha-shell", "cluster", "status", check=False).stdout

    # A store that does not answer, as after a reboot, leaves the node only its list of groups and VIPs.
    store = lab.pids("n3", "mha-stored")[0]
    frozen = [lab.parent_of(store), store]  # its supervisor would replace it
    lab.signal(frozen, signal.SIGSTOP)
    try:
        fresh.wait(".verdict li", "Group main: n3 does not know its state")
        fresh.wait(".group header", "Health unknown")
        fresh.wait(".tile:has-text('%s')" % lab.vip, "holder unknown")
        assert "The state of group main is unknown" in lab.run("exec", "n3", "mha-shell", "cluster", "status", check=False).stdout
    finally:
        lab.signal(frozen, signal.SIGCONT)
    assert_clean(fresh, lab, "n3")
    fresh.run("await page.close()")
    for host in ("n1", "n2"):
        lab.start(host)
    page.wait(".verdict", "Healthy", 90)
    assert page.texts(".known.old") == []
    if PICTURES:
        take_pictures(lab, page)
