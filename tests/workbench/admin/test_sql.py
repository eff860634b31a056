"""SQL through the kit and the HTTP API: the reading, the limits, and the child process's end."""

import json
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from decimal import Decimal
from enum import Enum

import psutil
import pytest

from pykbroker.ids import ZERO_UUID
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin import shaken_waits
from pykbroker.workbench.admin.records import transfer
from pykbroker.workbench.admin.sql import process
from pykbroker.workbench.admin.sql.query import MAX_ROWS, topic_columns
from pykbroker.workbench.serde.record import NewRecord
from tests.support.http_broker import JSON, served
from tests.support.kit_notices import captured_notices
from tests.support.raw_client import RawClient
from tests.support.requests.asker import Topic
from tests.support.requests.transactions import begun
from tests.support.typed_project import write_project
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
ENDLESS = "select count(*) from orders, range(1000000000000000) r(n) where hash(n) = 1"
PAYMENT = {
    "type": "record",
    "name": "Payment",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}},
        {"name": "paid", "type": {"type": "long", "logicalType": "timestamp-micros"}},
    ],
}


@pytest.fixture(autouse=True)
def temporary(tmp_path, monkeypatch):
    """Gives the queries a folder of their own, and checks that they leave nothing behind."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    yield tmp_path
    assert leftovers(tmp_path) == []


def leftovers(folder):
    prefix = str(folder / "pykbroker-sql-")
    running = [each for each in psutil.process_iter(["cmdline"]) if prefix in " ".join(each.info["cmdline"] or ())]
    return [*folder.glob("pykbroker-sql-*"), *running]


def wait_for_query(folder):
    eventually(lambda: list(folder.glob("pykbroker-sql-*/*")))


def test_values_and_parameters_keep_their_types():
    payment = {"id": 2**53 + 1, "amount": Decimal("1234567890123456789.10"), "paid": datetime(2026, 1, 2, tzinfo=UTC)}
    status = Enum("Status", {"OPEN": "'; drop table payments"}).OPEN
    with KafkaBroker(process=True, topics=["refunds"]) as kafka:
        kafka.register_schema("payments-value", PAYMENT)
        kafka.register_schema("refunds-value", PAYMENT)
        kafka.produce("payments", payment, schema="payments-value")
        query = """select id, amount, paid, $status as status from payments anti join refunds using (amount)
            where id = $id and amount = $amount and paid = $paid"""
        assert kafka.sql(query, payment | {"status": status}) == [payment | {"status": status.value}]
        with pytest.raises(TypeError, match="must be a list or a dict"):
            kafka.sql("select ?", "text")


def test_the_types_of_the_project_give_the_columns(temporary):
    with KafkaBroker(project=write_project(temporary)) as kafka:
        assert kafka.sql("select _key, name from users") == [{"_key": 3, "name": "Al"}]
        assert {"name", "age", "_key"} <= {column.name for column in kafka._call(topic_columns, "users")}
        with pytest.raises(LookupError, match="there is no topic 'user', but 'users'"):
            kafka._call(topic_columns, "user")


def test_a_cluster_is_read_completely_or_not_at_all(monkeypatch):
    monkeypatch.setattr(shaken_waits, "ELECTION_SECONDS", 0.2)
    query = "select count(*) as records, sum(n) as total from orders"
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("orders", partitions=2)
        records = [NewRecord(value=b'{"n": %d}' % n, partition=n % 2) for n in range(20_000)]
        kafka._call(transfer.load, "orders", records, 2)
        assert kafka.sql(query) == [{"records": 20_000, "total": sum(range(20_000))}]
        kafka.stop(kafka.leader("orders", 1))
        with pytest.raises(LookupError, match="partition 1 of orders has no leader"):
            kafka.sql(query)


def test_hidden_and_skipped_records_are_reported():
    with captured_notices(), KafkaBroker(topics={"orders": 1}) as kafka, RawClient(kafka.bootstrap_servers) as client:
        kafka.produce("orders", {"id": 1})
        kafka.produce("orders", "{broken")
        producer, topic = begun(client), Topic("orders", ZERO_UUID)
        assert producer.produce(topic).error_code == producer.end(commit=False) == 0
        assert eventually(lambda: producer.produce(topic).error_code == 0)
        kafka.produce("orders", {"id": 2})
        with pytest.raises(ValueError, match="set `skip_undecodable`"):
            kafka.sql("select id from orders")
        assert kafka.sql("select id from orders", skip_undecodable=True) == [{"id": 1}]
        skipped, open_transaction = kafka.notices()
        assert skipped.startswith(
            "sql(): Left out 1 record of orders that could not be decoded. For example, the value"
        )
        assert open_transaction == "sql(): An open transaction hides the last 2 offsets of orders."


@pytest.mark.parametrize(
    ("limits", "query", "message"),
    [
        ({}, f"from range({MAX_ROWS + 1})", "more than 10,000 rows"),
        ({"MAX_RESULT_BYTES": 1000}, "select repeat('x', 1000)", "result is larger than"),
        ({"MAX_SECONDS": 0}, "select 1", "stopped, because it ran for more than 0 s"),
        ({"MAX_MEMORY_BYTES": 1 << 20}, "select 1", "stopped, because it needed more than 1.* of memory"),
    ],
    ids=["rows", "bytes", "time", "memory"],
)
def test_a_query_fails_at_a_limit(monkeypatch, limits, query, message):
    for name, value in limits.items():
        monkeypatch.setattr(process, name, value)
    with KafkaBroker() as kafka, pytest.raises(ValueError, match=message):
        kafka.sql(query)


def test_without_duckdb_the_error_has_the_install_line(temporary, monkeypatch):
    (temporary / "duckdb.py").write_text("raise ModuleNotFoundError(name='duckdb')")
    monkeypatch.syspath_prepend(temporary)
    with KafkaBroker() as kafka, pytest.raises(ValueError, match=r"Install it with: .*pip install"):
        kafka.sql("select 1")


def test_the_broker_serves_during_a_query_and_closing_it_ends_the_query(temporary):
    with ThreadPoolExecutor(1) as pool:
        with KafkaBroker() as kafka:
            kafka.produce("orders", {"id": 1})
            running = pool.submit(kafka.sql, ENDLESS)
            wait_for_query(temporary)
            assert kafka.produce("orders", {"id": 2}).offset == 1
        with pytest.raises(RuntimeError, match="was closed before the call had finished"):
            running.result()


@pytest.mark.skipif(sys.platform == "win32", reason="needs signals")
def test_a_query_ends_with_a_process_that_cannot_clean_up(temporary):
    program = f"""from pykbroker.testing import KafkaBroker
with KafkaBroker() as kafka:
    kafka.produce("orders", 1)
    kafka.sql({ENDLESS!r})"""
    with subprocess.Popen([sys.executable, "-c", program]) as test:
        try:
            wait_for_query(temporary)
        finally:
            test.terminate()
    eventually(lambda: not leftovers(temporary))


def test_the_http_api_of_several_processes(temporary):
    with served("--brokers", "2") as broker:
        broker.call("create_topic", name="orders", partitions=2)
        for n in range(6):
            broker.call("produce", topic="orders", value={"id": 2**53 + n}, partition=n % 2, timestamp=1000 * n)
        query = "select max(id) as id, count(*) as n, min(_timestamp) as since, ? as price, hex(?) as data from orders"
        body = json.dumps({"query": query})
        _, result = broker.ask("/api/sql", body[:-1].encode() + b', "parameters": [1.10, {"base64": "/w=="}]}')
        [row] = result["rows"]
        assert datetime.fromisoformat(row.pop("since")).timestamp() == 0
        assert (row, result["warnings"]) == ({"id": 2**53 + 5, "n": 6, "price": "1.10", "data": "FF"}, [])
        assert broker.ask("/api/sql", {"query": "from ordres"})[0] == 400
        with broker.connect() as connection:
            connection.request("POST", "/api/sql", json.dumps({"query": ENDLESS}), JSON)
            wait_for_query(temporary)
        eventually(lambda: not leftovers(temporary))
