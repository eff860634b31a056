"""Transactions with Kafka's tools: the performance producer, kafka-transactions and kafka-dump-log."""

import re
from contextlib import closing
from pathlib import Path

import pytest

from compat_tests.confluent.test_confluent import create
from compat_tests.java.tools import run
from tests.support.brokers import pykbroker
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import begun, stable_offsets
from tools.oracle.jars import VERSION

pytestmark = pytest.mark.java

TRANSACTIONS = "org.apache.kafka.tools.TransactionsCommand"


def test_transactional_producer_commits_all_records(bootstrap: str, topic: str) -> None:
    """The records take two seconds, so that even a fast machine needs several transactions.

    Java's Sender looks for unsent batches before it locks the request queue. If a send and a commit fall between the
    two steps, it sends EndTxn too early, and Kafka too responds with INVALID_TXN_STATE. Long transactions whose last
    batch lingers avoid that race.
    """
    create(bootstrap, topic, 2)
    output = run(
        "org.apache.kafka.tools.ProducerPerformance",
        "--bootstrap-server", bootstrap, "--topic", topic, "--num-records", "5000", "--record-size", "100",
        "--throughput", "2500", "--transactional-id", f"tx-{topic}", "--transaction-duration-ms", "200",
        "--command-property", "linger.ms=60000",
    )  # fmt: skip
    assert "5000 records sent" in output
    ends = run("org.apache.kafka.tools.GetOffsetShell", "--bootstrap-server", bootstrap, "--topic", topic)
    # Every transaction left a marker in each partition that it wrote to.
    assert sum(int(line.rsplit(":", 1)[1]) for line in ends.splitlines() if line.startswith(topic)) >= 5002
    consumed = run(
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        "--bootstrap-server", bootstrap, "--topic", topic, "--from-beginning", "--max-messages", "5000",
        "--isolation-level", "read_committed", "--timeout-ms", "20000",
    )  # fmt: skip
    assert "Processed a total of 5000 messages" in consumed


def test_kafka_transactions_lists_describes_and_aborts(bootstrap: str, topic: str) -> None:
    asker = SocketAsker(bootstrap)
    with closing(asker.client):
        created = asker.create(1, topic)
        # On a busy machine the four tools take over a minute, and the default timeout would abort the transaction.
        producer = begun(asker, f"tx-{topic}", timeout_ms=600_000)
        producer_id, _ = producer.identity
        assert producer.produce(created).error_code == 0

        def tool(*arguments: str) -> str:
            return run(TRANSACTIONS, "--bootstrap-server", bootstrap, *arguments)

        listed = tool("list")
        assert re.search(rf"^{producer.id}\s+\d+\s+{producer_id}\s+Ongoing", listed, re.MULTILINE), listed
        described = tool("describe", "--transactional-id", producer.id)
        assert re.search(rf"{producer.id}\s+{producer_id}\s+0\s+Ongoing\s+600000\s+.*{topic}-0", described), described
        writers = tool("describe-producers", "--topic", topic, "--partition", "0")
        assert re.search(rf"^{producer_id}\s+0\s+-1\s+0\s+\d+\s+0", writers, re.MULTILINE), writers
        tool("abort", "--topic", topic, "--partition", "0", "--start-offset", "0")
        assert stable_offsets(asker, created) == (2, 2, [(producer_id, 0)])


@pytest.mark.own_broker
def test_dump_log_decodes_the_transaction_log_and_markers(tmp_path: Path, topic: str) -> None:
    with pykbroker(tmp_path / "data", "transaction.state.log.num.partitions=1") as broker:
        asker = SocketAsker(broker.bootstrap)
        with closing(asker.client):
            created = asker.create(1, topic)
            producer = begun(asker, "tx")
            assert producer.produce(created).error_code == 0
            assert producer.end(True) == 0
            producer.at_rest()
    files = [str(path) for path in (tmp_path / "data" / "__transaction_state-0").glob("*.log")]
    dumped = run(
        "org.apache.kafka.tools.DumpLogSegments",
        "--transaction-log-decoder",
        "--deep-iteration",
        "--files",
        ",".join(files),
    )
    states = ["0", "1", "2", "4"] if VERSION == "4.3.1" else ["Empty", "Ongoing", "PrepareCommit", "CompleteCommit"]
    assert re.findall(r'"transactionStatus":"?(\w+)', dumped) == states, dumped
    assert topic in dumped
    data = [str(path) for path in (tmp_path / "data" / f"{topic}-0").glob("*.log")]
    markers = run("org.apache.kafka.tools.DumpLogSegments", "--print-data-log", "--files", ",".join(data))
    assert re.search(r"endTxnMarker: COMMIT coordinatorEpoch: 0", markers), markers
