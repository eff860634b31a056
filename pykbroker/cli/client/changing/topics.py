"""pykbroker topics delete and pykbroker topics purge."""

from argparse import Namespace

from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.cli.client import topic_changes, topic_facts, topics
from pykbroker.cli.client.changing.matching import topic_names, unchanged_topics
from pykbroker.cli.client.connection import Kafka, describe
from pykbroker.cli.client.screen import Failure, confirm, result, table, warn
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.client.errors import BrokerError
from pykbroker.workbench.client.offsets import END, list_offsets
from pykbroker.workbench.state.deleting import purge_warnings
from pykbroker.workbench.state.model import Count, Topic


def delete(kafka: Kafka, options: Namespace) -> None:
    if not (names := topic_names(kafka, options)):
        return
    if not options.dry_run:
        topics.run(kafka, Namespace(**vars(options) | {"names": names}))
        return
    for topic in topic_facts.counted(kafka, topics.deletable(kafka, names)):
        text = f"Would delete {topic.name} with {topic.readable}."
        result(options, text, name=topic.name, deleted=False, **topics.count_fields(topic))


def purge(kafka: Kafka, options: Namespace) -> None:
    if not (names := topic_names(kafka, options)):
        return
    chosen = topics.deletable(kafka, names)
    # All topics are checked first, so that a rejection leaves all of them as they are.
    for warning in [warning for topic in chosen for warning in _check_purge(kafka, topic)]:
        warn(warning)
    chosen = topic_facts.counted(kafka, chosen)
    if not (options.dry_run or options.yes):
        counts = {topic.name: topic.readable for topic in chosen}
        if not options.json:
            table(([name, str(count)] for name, count in counts.items()), figures=(1,))
        confirm(options, f"Delete {Count.total(counts.values())} from {words.names(counts)}?")
        chosen = unchanged_topics(kafka, options, chosen)
    for topic in chosen:
        name, count = topic.name, topic.readable
        if not options.dry_run:
            _purge(kafka, topic)
        text = f"{'Would delete' if options.dry_run else 'Deleted'} {count} from {name}."
        result(options, text, name=name, purged=not options.dry_run, **topics.count_fields(topic))


def _check_purge(kafka: Kafka, topic: Topic) -> list[str]:
    """Returns the warnings for a purge. Raises Failure if the brokers would reject it."""
    name = topic.name
    if topic.is_internal or is_internal(name):
        raise Failure(f"{name} is an internal topic, whose records the brokers need. Nothing was changed.")
    partitions = topic_facts.chosen([topic])
    policy = topic_facts.configs(kafka, name, with_defaults=True).get("cleanup.policy", "")
    if "compact" in policy and "delete" not in policy:
        raise Failure(f"{_compacted(name)} Nothing was changed.")
    # The high watermarks come first, because a record that arrives in between must not look like an open transaction.
    ends, stable = list_offsets(kafka, partitions, END), list_offsets(kafka, partitions, END, "read_committed")
    is_open = any(stable[partition] < end for partition, end in ends.items())
    return purge_warnings(name, is_compacted="compact" in policy, has_open_transaction=is_open)


def _purge(kafka: Kafka, topic: Topic) -> None:
    try:
        with kafka.clone(kafka.stall_timeout) as client:  # a leader waits until its followers have deleted the records
            topic_changes.purge(client, topic)
    except BrokerError as error:
        if error.code == ErrorCode.POLICY_VIOLATION:  # the user may not see the configs
            raise Failure(_compacted(topic.name)) from None
        raise Failure(f"{topic.name} may still have records: {describe(error)}") from error


def _compacted(name: str) -> str:
    alter = command("topics alter", [name], ["-c", "cleanup.policy=compact,delete"])
    return (
        f"{name} is compacted, so Kafka's protocol cannot delete its records. Run {alter}, purge it, and set "
        "cleanup.policy=compact again. For a pykbroker, Empty on the page works too."
    )
