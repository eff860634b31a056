"""Lags and previews equal what Java's share consumer reads from a transactional topic."""

import json
from pathlib import Path

import pytest
from confluent_kafka import Producer

from compat_tests.java.tools import run
from pykbroker.cli.main import main
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.workbench.client import Client, admin
from tests.support.http_broker import served
from tests.support.waiting import eventually

# tests/workbench/web/test_generated_previews.py checks the same rules without Java.
pytestmark = [pytest.mark.java, pytest.mark.full]

WORKER = str(Path(__file__).with_name("ShareWorker.java"))
# A record's value is how the worker acknowledges it. The markers are at the offsets 2, 5, 7 and 10.
TRANSACTIONS = [
    ("commit", "release accept"),
    ("abort", "accept accept"),
    ("abort", "accept"),
    ("commit", "accept accept"),
]


def write_transactions(bootstrap: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "x"})
    producer.list_topics("t", 60)
    producer.init_transactions(60)
    for outcome, values in TRANSACTIONS:
        producer.begin_transaction()
        for value in values.split():
            producer.produce("t", value)
        assert producer.flush(60) == 0
        getattr(producer, f"{outcome}_transaction")(60)


@pytest.mark.parametrize(
    ("level", "visible"), [("read_uncommitted", [0, 1, 3, 4, 6, 8, 9]), ("read_committed", [0, 1, 8, 9])]
)
def test_a_share_consumer_reads_what_lags_and_previews_have_shown(
    level: str, visible: list[int], capfd: pytest.CaptureFixture[str]
) -> None:
    with served() as broker, Client([broker.bootstrap], {}) as client:

        def command(line: str) -> str:
            assert main(["groups", *line.split(), "-b", broker.bootstrap, "--timeout", "60"]) == 0
            return capfd.readouterr().out

        def read(deliveries: int) -> list[int]:
            lines = run(WORKER, broker.bootstrap, "t", "g", str(deliveries)).splitlines()
            return sorted(int(line.split()[2]) for line in lines if line.startswith(("accept ", "release ")))

        def check_lag(records: int) -> None:
            unread = {"records": records, "is_exact": True, "held_back": 0}
            report = json.loads(command("g --json"))
            assert (report["lag"], report["unread"]) == (records, unread)
            eventually(lambda: [group["unread"] for group in broker.get("groups")["groups"]] == [unread])

        broker.call("topics/create", name="t", partitions=1, replicas=1)
        configs = {"share.isolation.level": level, "share.auto.offset.reset": "earliest"}
        admin.alter_configs(client, ConfigResourceType.GROUP, "g", configs)
        write_transactions(broker.bootstrap)
        eventually(lambda: broker.get("topics/describe", name="t")["topic"]["records"] == 11)
        assert read(len(visible)) == visible
        check_lag(1)

        later = visible[2:]
        preview = command("reset g --to 2 --yes")
        assert f"1 record would be skipped, and {len(later)} records would be read again\n" in preview
        check_lag(len(later))
        [move] = broker.get("groups/plan_shift", name="g", by=1)["moves"]
        assert (move["new"], move["skipped"], move["if_committed"]) == (later[0] + 1, 1, None)
        assert f"2 → {move['new']}\t1 record would be skipped\n" in command("reset g --shift-by 1 --yes")
        check_lag(len(later) - 1)
        assert read(len(later) - 1) == later[1:]
        check_lag(0)
