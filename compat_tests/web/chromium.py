"""Starts Chromium, and opens pages in which any error fails the test."""

from contextlib import contextmanager

from playwright.sync_api import expect, sync_playwright

from tools.testrun import programs

QUIET = ("gpu", "quic", "background-networking", "component-update", "sync")
expect.set_options(timeout=30_000)


@contextmanager
def chromium():
    """Yields the machine's Chromium, or else the one that Playwright has installed."""
    options = [f"--disable-{name}" for name in QUIET]
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=programs.browser(), args=options)


@contextmanager
def checked_page(browser):
    """Yields a page. Script errors, CSP violations, status 500 and requests to other hosts fail the test."""
    wrong = []
    with browser.new_context(viewport={"width": 1280, "height": 800}) as context:
        page = context.new_page()
        page.on("pageerror", lambda error: wrong.append(error.stack or error.message))
        page.on("console", lambda line: "Content Security Policy" in line.text and wrong.append(line.text))
        page.on("response", lambda answer: answer.status == 500 and wrong.append(f"500 of {answer.url}"))
        page.on("request", lambda one: "http://localhost:" in one.url or wrong.append(f"foreign: {one.url}"))
        yield page
    assert not wrong, wrong
