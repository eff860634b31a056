"""Opens every view of the page in a browser."""

from playwright.sync_api import expect

from compat_tests.tour.nodes import TOKEN, Node
from compat_tests.web.chromium import checked_page, chromium

# The query of each view, and a text that it shows once it has its data.
VIEWS = {
    "now": ("", "orders"),
    "topics": ("", "stock"),
    "topic": ("name=orders", "teatea"),
    "groups": ("", "billing"),
    "group": ("name=billing", "orders"),
    "schemas": ("", "orders-value"),
    "schema": ("name=orders-value", "item"),
    "events": ("", "Wire shows each client's requests"),
    "wire": ("", "Metadata"),
    "cluster": ("", "PLAINTEXT"),
    "transactions": ("", "stocktaking"),
    "users": ("", "PLAINTEXT"),
    "settings": ("", "log.dirs"),
    "faults": ("", "fault"),
    "find": ("match=bill", "billing"),
    "trace": ("id=milk", "stock"),
    "sql": ("", "stock"),
}


def open_all(node: Node) -> None:
    url = node.url.replace("127.0.0.1", "localhost")
    with chromium() as browser, checked_page(browser) as page:
        page.goto(f"{url}/#settings?token={TOKEN}")
        script = "import(new URL('head.js', document.querySelector('script[src]').src)).then((head) => head.TITLES)"
        titles = page.evaluate(script)
        assert titles.keys() == VIEWS.keys(), f"Update VIEWS for {titles.keys() ^ VIEWS.keys()}"
        main = page.get_by_role("main")
        for view, (query, text) in VIEWS.items():
            main.evaluate("(element) => element.replaceChildren()")  # the previous view may have the same text
            page.goto(f"{url}/#{view}?{query}")
            if view == "wire":  # it lists only the requests that arrive while they are recorded
                node.request("/api/wire/record", {"seconds": 60})
                node.run(f"pykbroker topics -b {node.bootstrap}")
            expect(main).to_contain_text(text)
            expect(main.locator("> .problem")).to_be_empty()
