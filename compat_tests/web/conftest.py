"""Fixtures that open the web page of a running pykbroker in a browser."""

import pytest

from compat_tests.web.chromium import checked_page, chromium
from compat_tests.web.load import loaded
from tests.support.http_broker import served


@pytest.hookimpl(tryfirst=True)
def pytest_itemcollected(item):
    if "browser" in item.fixturenames:
        item.add_marker(pytest.mark.browser)


@pytest.fixture(scope="module")
def browser():
    """Yields Chromium. The scope is the module, because Playwright keeps an asyncio loop running in this thread."""
    with chromium() as browser:
        yield browser


@pytest.fixture
def page(browser):
    with checked_page(browser) as page:
        yield page


@pytest.fixture(scope="module")
def broker():
    with served() as broker:
        yield broker


@pytest.fixture(scope="module")
def busy():
    """Three brokers under the load of load.py."""
    with served("--brokers", "3") as cluster, loaded(cluster.bootstrap):
        yield cluster
