"""What the tests of the status page share."""

import json
import os
import re

import pytest

from browser import why_no_browser

MARKS = [pytest.mark.lab, pytest.mark.skipif(why_no_browser() is not None, reason=str(why_no_browser()))]
DESKTOP, PHONE = {"width": 1280, "height": 900}, {"width": 360, "height": 780}
PICTURES = os.environ.get("MHA_SCREENSHOTS")


def add_token(lab, role):
    return lab.run("exec", "n1", "mha-shell", "token", "add", "page-" + role, "--role", role).stdout.strip()


def url_of(lab, host):
    """host: a node's name or a VIP."""
    return "https://%s:%s/" % (lab.env.get("LAB_ADDRESS_" + host, host), lab.env["LAB_PEER_PORT"])


def sign_in(page, token):
    page.run("await page.fill('#token', token); await page.press('#token', 'Enter')", token=token)


def open_page(browser, name, url, token, **options):
    page = browser.page(name, **{"viewport": DESKTOP, "locale": "en-US", **options})
    page.run("await page.goto(url)", url=url)
    sign_in(page, token)
    page.wait(".box")
    return page


def open_dialog(page, action, subject="main"):
    button = "[data-action=%s][data-subject=%s]" % (action, json.dumps(subject))
    page.click(".menu:has(%s) summary" % button)
    page.click(button)
    page.wait("dialog[open] h2")


def act(page, action, result, subject="main"):
    """Confirms the action, waits for its result and closes the dialog."""
    open_dialog(page, action, subject)
    page.click("dialog .confirm")
    page.wait("dialog output:has(.icon.ok)", result, 180)
    page.click("dialog .cancel")


def keep_picture(page, name):
    if PICTURES:
        page.run("await page.mouse.move(0, 0); await page.screenshot({ path, fullPage: page.viewportSize().width > 360, animations: 'disabled' })",
                 path=os.path.join(os.path.abspath(PICTURES), "status-%s.png" % name))


def assert_clean(page, lab, host, expected=r"status of (401|503) "):
    """No error but the expected failures of requests, by default for want of a token or of a leader, and nothing from elsewhere."""
    assert [s for s in page.run("return page.said") if not re.search(expected, s)] == []
    assert page.run("return [...page.asked]") == [url_of(lab, host).split("/")[2]]
