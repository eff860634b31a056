"""`tools/dev.py docs` builds a site that works in a browser, and rejects a broken link."""

import re
import threading
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
from playwright.sync_api import expect

from compat_tests.web.chromium import checked_page, chromium
from tools.environment import ROOT
from tools.manual_site import SiteError
from tools.manual_site.build import build

pytestmark = pytest.mark.own_broker

PHONE = {"width": 360, "height": 740}
# Scrolls the page to the right, and returns how far it has moved.
OVERFLOW = "scrollBy({left: 1000, behavior: 'instant'}), scrollX"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("host") / "project"
    build(ROOT, folder)
    return folder


@contextmanager
def on_a_phone(site):
    """Yields the home page, served under a path as on GitHub Pages. A failed or a foreign request fails the test."""
    failed = []
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=site.parent)) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            with chromium() as browser, checked_page(browser) as page:
                page.on("response", lambda response: response.status >= 400 and failed.append(response.url))
                page.set_viewport_size(PHONE)
                page.goto(f"http://localhost:{server.server_port}/{site.name}/")
                yield page
        finally:
            server.shutdown()
    assert failed == []


@pytest.mark.browser
def test_a_search_on_a_phone_leads_to_a_section(site):
    with on_a_phone(site) as page:
        assert page.locator("article img").evaluate("picture => picture.naturalWidth") > 0
        assert page.evaluate(OVERFLOW) == 0
        page.locator("header").get_by_role("button", name="Search").click()
        page.get_by_role("combobox", name="Search").fill("quotas")
        page.get_by_role("option", name="Quotas", exact=True).first.click()
        page.wait_for_url(re.compile(r"/project/acls/.*#quotas$"))
        expect(page.locator("#quotas")).to_be_in_viewport()
        assert page.evaluate(OVERFLOW) == 0


@pytest.mark.full
@pytest.mark.browser
def test_no_page_scrolls_sideways_on_a_phone(site):
    overflows = {}
    with on_a_phone(site) as page:
        home = page.url
        for file in site.glob("*/index.html"):
            page.goto(f"{home}{file.parent.name}/")
            overflows[file.parent.name] = page.evaluate(OVERFLOW)
    assert overflows == {source.stem: 0 for source in (ROOT / "pykbroker" / "manual").glob("*.md")}


@pytest.mark.full
@pytest.mark.browser
def test_a_sentence_in_a_table_has_room_on_a_phone(site):
    with on_a_phone(site) as page:
        page.goto(f"{page.url}fixtures/")
        assert page.get_by_role("cell", name="One broker for the whole run").bounding_box()["width"] >= 200


@pytest.mark.full
@pytest.mark.browser
def test_the_colours_follow_the_system_until_the_reader_chooses(site):
    with on_a_phone(site) as page:

        def visit(system, expected):
            page.emulate_media(color_scheme=system)
            page.reload()
            expect(page.locator("body")).to_have_attribute("data-md-color-scheme", expected)

        visit("light", "default")
        visit("dark", "slate")
        page.get_by_title("Switch to light mode").click()
        visit("dark", "default")
        page.get_by_title("Switch to dark mode").click()
        page.get_by_title("Follow the system").click()
        visit("light", "default")


def build_small_site(root, text):
    """Builds a manual whose only page has `text`, and returns that page's HTML."""
    (manual := root / "pykbroker" / "manual").mkdir(parents=True)
    (root / "pyproject.toml").write_text('[project]\ndescription = "Small"', "utf-8")
    (root / "README.md").write_text("# Home\n", "utf-8")
    (manual / "contents.md").write_text("# Contents\n\n| Group |\n|---|\n| [one](one.md) |\n", "utf-8")
    (manual / "one.md").write_text(text, "utf-8")
    build(root, root / "out")
    return (root / "out" / "one" / "index.html").read_text("utf-8")


def test_a_broken_link_anchor_or_picture_fails_the_build(tmp_path):
    text = """\
# One

[a](two.md) [b](contents.md#absent) ![c](absent.png) [d](#a---b-c) [e](#a---b-c-1) [f](../../README.md#home)

## A - `b` c?

## A - `b` c?
"""
    with pytest.raises(SiteError) as raised:
        build_small_site(tmp_path, text)
    assert raised.value.args == (
        "pykbroker/manual/one.md:3: contents.md#absent names an anchor that does not exist",
        "pykbroker/manual/one.md:3: two.md does not exist in the site",
        "pykbroker/manual/one.md:3: absent.png does not exist in the site",
    )
    assert not (tmp_path / "out").exists()


def test_a_page_is_rendered_by_the_rules_of_commonmark(tmp_path):
    text = """\
<!-- a comment -->
# One

Steps for <name>:
1. First
   - nested

   ```text
   a\t&lt;
   ```

| Cell |
|---|
| `a\\|b` |
"""
    html = build_small_site(tmp_path, text).replace("\n", "")
    assert "a comment" not in html
    assert (
        "<p>Steps for &lt;name&gt;:</p><ol><li><p>First</p><ul><li>nested</li></ul>"
        '<div class="highlight"><pre><code>a\t&amp;lt;</code></pre></div></li></ol><table>'
    ) in html
    assert "<td><code>a|b</code></td>" in html
