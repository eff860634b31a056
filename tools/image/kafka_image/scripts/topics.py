"""kafka-topics.sh: the options and the output of Kafka's TopicCommand, as far as scripts rely on them."""

import re
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Iterator
from typing import Any

from kafka.admin import ConfigResource, KafkaAdminClient
from kafka.errors import TopicAlreadyExistsError, for_code

from pykbroker.cli.client.screen import Failure
from pykbroker.ids import Uuid


def add_options(parser: ArgumentParser) -> None:
    actions = parser.add_mutually_exclusive_group(required=True)
    for action in ("list", "create", "describe", "alter", "delete"):
        actions.add_argument(f"--{action}", action="store_true")
    parser.add_argument("--topic", help="a name; except with --create also a regular expression")
    parser.add_argument("--partitions", type=lambda text: _count(text, 2**31 - 1))
    parser.add_argument("--replication-factor", type=lambda text: _count(text, 2**15 - 1))
    parser.add_argument("--config", type=_config, action="append", default=[], metavar="NAME=VALUE")
    for flag in ("--if-not-exists", "--if-exists", "--exclude-internal"):
        parser.add_argument(flag, action="store_true")


def _count(text: str, most: int) -> int:
    if not (text.strip().isdecimal() and 1 <= int(text) <= most):
        raise ArgumentTypeError(f"{text!r} is not a number from 1 to {most}")
    return int(text)


def _config(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not equals:
        raise ArgumentTypeError(f"{text!r} is not NAME=VALUE")
    return name.strip(), value.strip()


def run(admin: KafkaAdminClient, options: Namespace) -> Iterator[str]:
    """Runs the command and yields its output lines. Raises Failure, KafkaError."""
    _check_options(options)
    if options.create:
        yield from _create(admin, options)
        return
    names = _matching(admin, options)
    if options.list:
        yield "\n".join(names)
    elif not names:
        if options.topic and not options.if_exists:
            raise Failure(f"Topic '{options.topic}' does not exist as expected")
    elif options.describe:
        for name in names:
            yield from _describe(admin, name)
    elif options.alter:
        answer = admin.create_partitions(dict.fromkeys(names, options.partitions), raise_errors=False)
        _check(*answer.to_dict()["results"])
    else:
        _check(*admin.delete_topics(names, raise_errors=False)["topics"])


def _check_options(options: Namespace) -> None:
    if not (options.topic or options.list or options.describe):
        raise Failure("--topic is missing")
    if not options.create and (options.config or options.replication_factor):
        raise Failure("--config and --replication-factor go with --create only")
    if options.alter and not options.partitions:
        raise Failure("--alter needs --partitions")


def _check(*results: dict[str, Any]) -> None:
    for result in results:
        if result["error_code"]:
            raise Failure(result.get("error_message") or f"{result['name']}: {for_code(result['error_code']).message}")


def _create(admin: KafkaAdminClient, options: Namespace) -> Iterator[str]:
    wanted = {
        "num_partitions": options.partitions or -1,
        "replication_factor": options.replication_factor or -1,
        "configs": dict(options.config),
    }
    (result,) = admin.create_topics({options.topic: wanted}, raise_errors=False)["topics"]
    if not (options.if_not_exists and result["error_code"] == TopicAlreadyExistsError.errno):
        _check(result)
        yield f"Created topic {options.topic}."


def _matching(admin: KafkaAdminClient, options: Namespace) -> list[str]:
    try:
        pattern = re.compile((options.topic or ".*").replace(",", "|").replace(" ", "").strip("\"'"))
    except re.error as error:
        raise Failure(f"--topic {options.topic} is no regular expression: {error}") from None
    topics = [one for one in admin.describe_topics() if not (options.exclude_internal and one["is_internal"])]
    return sorted(one["name"] for one in topics if pattern.fullmatch(one["name"]))


def _describe(admin: KafkaAdminClient, name: str) -> Iterator[str]:
    partitions, cursor = [], None
    while True:
        page = admin.describe_topic_partitions([name], cursor=cursor)
        (topic,) = page["topics"]
        _check(topic)
        partitions += topic["partitions"]
        if (cursor := page["next_cursor"]) is None:
            break
    configs = admin.describe_configs([ConfigResource("TOPIC", name)], config_filter="all")["topic"][name]
    changed = [f"{key}={one['value']}" for key, one in configs.items() if one["config_source"] != "DEFAULT_CONFIG"]
    yield (
        f"Topic: {name}\tTopicId: {Uuid(topic['topic_id'].bytes)}\tPartitionCount: {len(partitions)}"
        f"\tReplicationFactor: {len(partitions[0]['replica_nodes'])}\tConfigs: {','.join(changed)}"
    )
    for one in partitions:
        leader = one["leader_id"] if one["leader_id"] >= 0 else "none"
        yield (
            f"\tTopic: {name}\tPartition: {one['partition_index']}\tLeader: {leader}"
            f"\tReplicas: {_ids(one['replica_nodes'])}\tIsr: {_ids(one['isr_nodes'])}"
            f"\tElr: {_ids(one['eligible_leader_replicas'])}\tLastKnownElr: {_ids(one['last_known_elr'])}"
        )


def _ids(brokers: list[int] | None) -> str:
    return ",".join(map(str, brokers or ()))
