"""A project's `generate` gives the same records at each start, apart from their times."""

import json
from datetime import datetime

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.clock import SystemClock
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.local.project import kit_project
from pykbroker.workbench.admin.project import cache, prepare
from pykbroker.workbench.project.reader import read_project

WEEK_MS = 7 * 86_400_000
PROJECT = """schemas = "schemas"
[topics.orders]
count = 30
key = "id"
[topics.orders.generate]
id = "{uuid}"
customer = "keys:customers"
item = "keys:items"
at = "{now}"
fixed = { price = 1.50, "is.new" = true }
[topics.customers]
count = 5
key = "id"
generate = {}
[topics.items]
records = "items.jsonl"
key = "id"
key_type = "long"
"""
CUSTOMER = {"type": "record", "name": "Customer", "fields": [{"name": "id", "type": "int"}]}


@pytest.fixture
def path(tmp_path):
    (tmp_path / "schemas").mkdir()
    (tmp_path / "schemas/customers-value.avsc").write_text(json.dumps(CUSTOMER))
    (tmp_path / "schemas/customers-key.avsc").write_text('"int"')
    (tmp_path / "items.jsonl").write_text('{"id": 7}\n')
    (tmp_path / "pykbroker.toml").write_text(PROJECT)
    return tmp_path / "pykbroker.toml"


def checked(path):
    return prepare(read_project(path), {}, pytest.fail)


def rows(state):
    return [json.loads(record.value) for record in state.files["orders"].kept]


def test_a_kit_has_records_that_join(path):
    with KafkaBroker(project=path) as kit:
        orders = [json.loads(record.value) for record in kit.records("orders")]
        customers = {record.decoded["id"] for record in kit.records("customers")}
    assert len(orders) == 30
    assert {order["customer"] for order in orders} == customers
    assert (orders[0]["item"], orders[0]["fixed"]) == (7, {"price": 1.5, "is": {"new": True}})


def test_only_the_times_change_and_no_cache_keeps_old_ones(path, monkeypatch):
    monkeypatch.setattr(cache, "MIN_FILES", 0)
    for name in ("XDG_DATA_HOME", "LOCALAPPDATA"):
        monkeypatch.setenv(name, str(path.parent / "home"))
    results = []
    for now in (3000 * WEEK_MS, 3002 * WEEK_MS, 2999 * WEEK_MS):
        monkeypatch.setattr(SystemClock, "wall_ms", lambda _, now=now: now)
        _, state = kit_project(str(path)).start_of(Options())
        orders = rows(state)
        assert rows(checked(path)) == orders
        assert {datetime.fromisoformat(order.pop("at")).timestamp() * 1000 for order in orders} == {now}
        results.append((orders, state.files["orders"].digest))
    assert results[0] == results[1] == results[2]
    assert list(state.files) == ["items", "customers", "orders"]


@pytest.mark.parametrize(
    ("old", "new", "changed"),
    [
        ("count = 30", "count = 31", {"orders"}),
        ("1.50", "1.60", {"orders"}),
        ("count = 5", "count = 6", {"orders", "customers"}),
        ("count = 5", "count = 5  # a comment", set()),
    ],
)
def test_the_digest_follows_the_declaration(path, old, new, changed):
    before = checked(path).files
    path.write_text(PROJECT.replace(old, new))
    assert {name for name, records in checked(path).files.items() if records.digest != before[name].digest} == changed


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("generate = {}", 'generate.id = "keys:orders"', "the rule for customer: .* orders -> customers -> orders"),
        ("keys:items", "keys:other", "topics.orders.generate: the rule for item: other has no keys"),
        ("generate = {}", 'generate.di = "1..5"', "topics.customers.generate: the rule for di"),
        ('id = "{uuid}"', 'id = "o-{now}"', "the key id depends on the time"),
        ("1.50", "[1, 2]", "must be a number, true, false or a rule"),
        ("count = 5", "", "generate: needs count"),
        ("count = 5", 'count = 5\ndelimiter = ";"', "delimiter: cannot be combined with generate"),
        ("count = 5", 'count = 5\nrecords = "items.jsonl"', "cannot be combined with records"),
    ],
)
def test_a_mistake_is_rejected_before_the_start(path, old, new, message):
    path.write_text(PROJECT.replace(old, new))
    with pytest.raises(ConfigError, match=message):
        checked(path)
