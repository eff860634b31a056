"""The bugs that are planted in copies of the services, each with the mishap that must expose it."""

from pathlib import Path
from typing import NamedTuple

SERVICES = Path(__file__).with_name("services")
DECLARATIONS = {
    "test_mails": {"groups": ["mailer"]},
    "test_automatic_commits": {"groups": ["mailer"]},
    "test_shipments": {"groups": ["shipping"], "writes": ["shipments"], "duplicates": "allowed", "restarts": True},
    "test_parcels": {"groups": ["packing"], "writes": ["parcels"], "duplicates": "allowed", "restarts": True},
    "test_bills": {"groups": ["billing"], "writes": ["bills"]},
    "test_each_state_once": {"writes": ["accounts"], "restarts": True},
    "test_states_in_order": {"writes": ["accounts"], "restarts": True},
    "test_job": {"groups": ["job"], "duplicates": "allowed", "restarts": True},  # it ends by itself, and is run again
    "test_export": {"writes": ["exports"]},
}


class Bug(NamedTuple):
    """`edits` maps correct source text to its replacement. `found_earlier_by` are mishaps that also expose the bug."""

    file: str
    test: str
    mishap: str
    edits: dict[str, str]
    found_earlier_by: tuple[str, ...] = ()

    @property
    def source(self) -> str:
        source = (SERVICES / self.file).read_text(encoding="utf-8")
        for right, wrong in self.edits.items():
            assert source.count(right) == 1, f"{self.file} must contain {right!r} exactly once"
            source = source.replace(right, wrong)
        return source


CONFLUENT, KAFKA_PYTHON, AIOKAFKA = "on_confluent_kafka.py", "on_kafka_python.py", "on_aiokafka.py"
NO_IDEMPOTENCE = {'"enable.idempotence": True, "linger.ms"': '"linger.ms"'}
GIVES_UP_EARLY = {'{"acks": "all"}': '{"delivery.timeout.ms": 1500}'}
IGNORES_REPORTS = {"if not errors or errors[0]:": "if not errors:"}
NEXT_LINE = "\n" + " " * 12
UNTIL_THE_END = "while any(consumer.position(partition) < end for partition, end in ends.items()):"

IN_PYTHON = {
    "confluent_retries_without_idempotence": Bug(
        CONFLUENT, "test_each_state_once", "write-unconfirmed", NO_IDEMPOTENCE
    ),
    "confluent_reorders_in_flight": Bug(CONFLUENT, "test_states_in_order", "write-rejected", NO_IDEMPOTENCE),
    "confluent_does_not_deduplicate": Bug(
        CONFLUENT, "test_mails", "evict-before-commit", {"if signup.value() not in sent:": "if signup.value():"}
    ),
    "confluent_crashes_on_a_failed_commit": Bug(
        CONFLUENT, "test_mails", "evict-before-commit", {"not in LOST_MEMBERSHIP": "!= KafkaError._NO_OFFSET"}
    ),
    "confluent_commits_outside_the_transaction": Bug(
        CONFLUENT,
        "test_bills",
        "evict-before-commit",
        {
            "producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())": "",
            "producer.commit_transaction()": "producer.commit_transaction(); commit(consumer, order)",
        },
    ),
    "confluent_keeps_state_across_a_revocation": Bug(
        CONFLUENT, "test_parcels", "rebalance-mid-input", {", on_revoke=lambda *_: parcel.clear()": ""}
    ),
    "confluent_ignores_delivery_reports": Bug(
        CONFLUENT, "test_shipments", "write-outage", GIVES_UP_EARLY | IGNORES_REPORTS, ("write-failed",)
    ),
    "confluent_does_not_recover_from_a_timeout": Bug(
        CONFLUENT,
        "test_bills",
        "transaction-timeout",
        {"    producer = billing_producer(settings)\n                rewind": "    raise\n                rewind"},
    ),
    "kafka_python_reads_uncommitted": Bug(
        KAFKA_PYTHON, "test_bills", "aborted-input", {'"isolation_level": "read_committed", ': ""}
    ),
    "kafka_python_takes_an_empty_poll_as_the_end": Bug(
        KAFKA_PYTHON,
        "test_export",
        "delivery-pause",
        {
            UNTIL_THE_END: "while (polled := consumer.poll(timeout_ms=1000)) or not values:",
            "in consumer.poll(timeout_ms=1000).values()": "in polled.values()",
        },
    ),
    "kafka_python_takes_one_poll_as_all": Bug(
        KAFKA_PYTHON, "test_export", "small-fetches", {UNTIL_THE_END: "while not values:"}, ("delivery-pause",)
    ),
    "kafka_python_takes_a_retriable_error_as_fatal": Bug(
        KAFKA_PYTHON,
        "test_mails",
        "coordinator-loading",
        {
            "group\n                    consumer.commit()": "group\n"
            "                    future = consumer.commit_async()\n"
            "                    while not future.is_done: stopping.wait(0.01)\n"
            "                    if future.failed() and future.retriable(): raise future.exception"
        },
    ),
    "kafka_python_gives_up_during_its_first_join": Bug(
        KAFKA_PYTHON, "test_job", "slow-first-join", {'group_id="job"': 'group_id="job", consumer_timeout_ms=2500'}
    ),
    "aiokafka_retries_without_idempotence": Bug(
        AIOKAFKA, "test_each_state_once", "write-unconfirmed", {"enable_idempotence=True": 'acks="all"'}
    ),
    "aiokafka_does_not_deduplicate_with_automatic_commits": Bug(
        AIOKAFKA, "test_automatic_commits", "evict-before-commit", {"if signup.value not in sent:": "if signup.value:"}
    ),
    "aiokafka_writes_without_a_key": Bug(AIOKAFKA, "test_states_in_order", "more-partitions", {", key=account": ""}),
    "aiokafka_commits_before_processing": Bug(
        AIOKAFKA,
        "test_shipments",
        "write-outage",
        {
            'acks="all"': 'acks="all", request_timeout_ms=1500',
            f'await producer.send_and_wait("shipments", order.value){NEXT_LINE}await commit(consumer)': (
                f"await commit(consumer){NEXT_LINE}"
                'with suppress(KafkaError): await producer.send_and_wait("shipments", order.value)'
            ),
        },
        ("write-failed",),
    ),
}
IN_JAVA = Bug(
    "Billing.java",
    "",
    "aborted-input",
    {'"isolation.level", "read_committed"': '"isolation.level", "read_uncommitted"'},
)
IN_NODE = Bug("mailer.js", "", "evict-before-commit", {"if (!sent.includes(name)) ": ""})
