"""A browser on a host of the lab. Playwright waits by itself until an element is there; its errors become ours."""

import json
import os
import shutil
import subprocess

from lab import REPO

PACKAGES = os.path.join(REPO, "build", "clients", "node", "node_modules")
SCRIPT = os.path.join(REPO, "tests", "lib", "browser.js")


def why_no_browser():
    if not shutil.which("chromium") or not shutil.which("node"):
        return "chromium and node are not installed: run contrib/setup"
    return None if os.path.isdir(os.path.join(PACKAGES, "playwright-core")) else "playwright-core is not in build/clients: run contrib/setup"


class Browser:
    """Use as a context manager."""

    def __init__(self, lab, host="client"):
        self.process = subprocess.Popen(lab.command("exec", host, "node", SCRIPT, shutil.which("chromium")), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, env=dict(os.environ, NODE_PATH=PACKAGES))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait(30)
        self.process.stdout.close()

    def page(self, name, **options):
        """A tab of its own, with Playwright's options of a context (viewport, locale, colorScheme)."""
        return Page(self, name, options)


class Page:
    def __init__(self, browser, name, options):
        self.browser, self.name, self.options = browser, name, options

    def run(self, code, **values):
        """JavaScript with `page` and the values; what it returns."""
        given = "".join("const %s = %s;" % (k, json.dumps(v)) for k, v in values.items())
        self.browser.process.stdin.write(json.dumps({"name": self.name, "options": self.options, "code": given + code}) + "\n")
        self.browser.process.stdin.flush()
        answer = json.loads(self.browser.process.stdout.readline() or '{"error": "the browser has ended"}')
        assert "error" not in answer, answer["error"]
        return answer.get("value")

    def texts(self, selector):
        return self.run("return (await page.locator(selector).allInnerTexts()).map(t => t.replace(/\\s+/g, ' '))", selector=selector)

    def wait(self, selector, text="", seconds=60):
        """Until an element is to be seen that has the text in it."""
        self.run("await page.locator(selector).filter({ hasText: text }).first().waitFor({ timeout })", selector=selector, text=text, timeout=seconds * 1000)

    def click(self, selector):
        self.run("await page.click(selector, { timeout: 60000 })", selector=selector)
