"""kafka-topics. Kafka: TopicCommand."""

import re
from argparse import ArgumentTypeError, Namespace
from typing import Any

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.command import (
    Script,
    connect,
    java_split,
    number,
    pair,
    topic_pattern,
    warn_of_hidden_topics,
)
from pykbroker.cli.scripts.configs import describe_configs, with_old_configs
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import ConfigResourceType, ConfigSource
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import describe_topic_partitions as describe
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import BrokerError, check_all
from pykbroker.workbench.state.replicas import too_many_replicas_advice

_FILTERS = ("under-replicated", "unavailable", "under-min-isr", "at-min-isr")
_COLLISION_WARNING = (
    "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. "
    "To avoid issues it is best to use either, but not both."
)


def main(script: Script) -> None:
    script.add_connection(servers=["-b"], zookeeper=True)
    script.add_actions("--list", "--create", "--describe", "--alter", "--delete")
    script.add_argument("--topic", help="select a topic; except with --create, this is a regular expression")
    script.add_argument("--partitions", type=number(1))
    script.add_argument("--replication-factor", type=number(1, 2**15 - 1))
    script.add_argument("--replica-assignment", type=_assignment, metavar="1:2,2:3")
    script.add_list("--config", type=pair, metavar="NAME=VALUE")
    script.add_flags("--if-not-exists", "--if-exists", "--exclude-internal", "--topics-with-overrides", "--force")
    script.add_argument("--disable-rack-aware", action="store_true", help="has no effect, as in Kafka 3")
    for name in _FILTERS:
        script.add_argument(f"--{name}-partitions", dest="filters", action="append_const", const=name, default=[])
    options = script.parse()
    _check_options(options)
    with connect(options) as client:
        try:
            _run(client, options)
        except (BrokerError, Failure) as error:
            print(f"Error while executing topic command : {getattr(error, 'detail', None) or error}")
            raise


def _assignment(text: str) -> list[list[int]]:
    partitions = [java_split(":", replicas) for replicas in java_split(",", text)]
    if not (partitions and all(re.fullmatch(r" *[0-9]{1,9} *(: *[0-9]{1,9} *)*", ":".join(ids)) for ids in partitions)):
        raise ArgumentTypeError(f"{text!r} is not a list of broker ids for each partition, such as 1:2,2:3")
    return [list(map(int, ids)) for ids in partitions]


def _check_options(options: Namespace) -> None:
    if not (options.topic or options.list or options.describe):
        raise Failure('Missing required argument "[topic]"')
    if options.config and not options.create:
        raise Failure("--config can only be used with --create. To change a topic's config, use kafka-configs")
    if options.replication_factor and not options.create:
        raise Failure("--replication-factor can only be used with --create")
    if (options.partitions or options.replica_assignment) and not (options.create or options.alter):
        raise Failure("--partitions and --replica-assignment can only be used with --create or --alter")
    if options.create and options.replica_assignment and (options.partitions or options.replication_factor):
        raise Failure("--replica-assignment cannot be used with --partitions or --replication-factor")
    if (options.filters or options.topics_with_overrides) and not options.describe:
        raise Failure("--topics-with-overrides and the filters for partitions can only be used with --describe")
    if options.alter and not options.partitions:
        raise Failure('Missing required argument "[partitions]"')


def _run(client: Client, options: Namespace) -> None:
    if options.create:
        _create(client, options)
        return
    pattern = topic_pattern(options.topic or ".*")
    listed = client.metadata().topics
    sizes = {
        topic.name: len(topic.partitions)
        for topic in listed
        if topic.name and pattern.fullmatch(topic.name) and not (options.exclude_internal and topic.is_internal)
    }
    names = sorted(sizes)
    if not (names and options.topic):
        warn_of_hidden_topics(client, options, [topic.name for topic in listed if topic.name])
    if options.list:
        print("\n".join(names))
    elif not names:
        if options.topic and not options.if_exists:
            raise Failure(f"Topic '{options.topic}' does not exist as expected")
    elif options.describe:
        for name in names:
            _describe(client, name, options)
    elif options.alter:
        _add_partitions(client, sizes, options)
    else:
        admin.delete_topics(client, names)


def _create(client: Client, options: Namespace) -> None:
    if "." in options.topic or "_" in options.topic:
        print(_COLLISION_WARNING)
    partitions, replicas = options.partitions or admin.DEFAULT, options.replication_factor or admin.DEFAULT
    configs = {name: value.strip() for name, value in options.config}
    assignment = options.replica_assignment or ()
    try:
        with_old_configs(
            configs,
            lambda sent: admin.create_topic(client, options.topic, partitions, replicas, sent, assignment=assignment),
        )
    except BrokerError as error:
        if advice := too_many_replicas_advice(error.code, replicas):
            error.add_note(advice)
        if not (options.if_not_exists and error.code == ErrorCode.TOPIC_ALREADY_EXISTS):
            raise
    else:
        print(f"Created topic {options.topic}.")


def _add_partitions(client: Client, sizes: dict[str, int], options: Namespace) -> None:
    assignment = options.replica_assignment or ()
    topics = {name: admin.NewPartitions(options.partitions, assignment[size:]) for name, size in sizes.items()}
    admin.add_partitions(client, topics)


def _partitions(client: Client, name: str) -> tuple[Uuid, list[Any]]:
    """Returns the topic's id and partitions. Brokers before Kafka 3.8 do not report eligible leader replicas."""
    if describe.DescribeTopicPartitionsRequest.API_KEY not in client.api_versions():
        [topic] = client.metadata([name]).topics
        check_all([topic])
        return topic.topic_id, sorted(topic.partitions, key=lambda partition: partition.partition_index)
    partitions, cursor = [], None
    while True:
        page = client.send(describe.DescribeTopicPartitionsRequest([describe.TopicRequest(name)], cursor=cursor))
        check_all(page.topics)
        partitions += page.topics[0].partitions
        if (cursor := page.next_cursor) is None:
            return page.topics[0].topic_id, partitions


def _describe(client: Client, name: str, options: Namespace) -> None:
    topic_id, partitions = _partitions(client, name)
    configs = describe_configs(client, ConfigResourceType.TOPIC, name)
    changed = [f"{entry.name}={entry.value}" for entry in configs if entry.config_source != ConfigSource.DEFAULT_CONFIG]
    if not options.filters and (changed or not options.topics_with_overrides):
        print(
            f"Topic: {name}\tTopicId: {topic_id}\tPartitionCount: {len(partitions)}"
            f"\tReplicationFactor: {len(partitions[0].replica_nodes)}\tConfigs: {','.join(changed)}"
        )
    min_isr = next(int(entry.value or 1) for entry in configs if entry.name == "min.insync.replicas")
    for partition in () if options.topics_with_overrides else partitions:
        in_sync, has_leader = len(partition.isr_nodes), partition.leader_id in client.brokers
        matches = {
            "under-replicated": in_sync < len(partition.replica_nodes),
            "unavailable": not has_leader,
            "under-min-isr": not has_leader or in_sync < min_isr,
            "at-min-isr": in_sync == min_isr,
        }
        if not options.filters or any(map(matches.get, options.filters)):
            elr, last_known_elr = (
                _ids(getattr(partition, field)) if hasattr(partition, field) else "N/A"
                for field in ("eligible_leader_replicas", "last_known_elr")
            )
            print(
                f"\tTopic: {name}\tPartition: {partition.partition_index}"
                f"\tLeader: {partition.leader_id if has_leader else 'none'}"
                f"\tReplicas: {_ids(partition.replica_nodes)}\tIsr: {_ids(partition.isr_nodes)}"
                f"\tElr: {elr}\tLastKnownElr: {last_known_elr}"
            )


def _ids(brokers: list[int] | None) -> str:
    return ",".join(map(str, brokers or ()))
