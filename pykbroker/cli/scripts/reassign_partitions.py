"""kafka-reassign-partitions. It moves replicas between brokers, but not between the log directories of a broker."""

import json
import random
from argparse import Namespace
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from pykbroker.broker.controller.replica_placement import UsableBroker, place
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.scripts.command import Script, connect, java_split, number
from pykbroker.cli.scripts.formats.json_file import read_entries, read_partitions, reject_duplicates
from pykbroker.cli.scripts.java_errors import describe_error
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import BrokerError, check
from pykbroker.workbench.client.offsets import by_topic, entries_of

Plan = dict[TopicPartition, list[int]]

_FILE = "reassignment_json_file"
# Maps an action to its required options and its other options.
_ACTIONS = {
    "generate": (("topics_to_move_json_file", "broker_list"), ("disable_rack_aware",)),
    "execute": ((_FILE,), ("additional", "throttle", "timeout", "disallow_replication_factor_change")),
    "verify": ((_FILE,), ("preserve_throttles",)),
    "cancel": ((_FILE,), ("preserve_throttles", "timeout")),
    "list": ((), ()),
}
_RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
_LOG_DIR_RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
_THROTTLED_REPLICAS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")


def main(script: Script) -> None:
    script.add_connection(zookeeper=True)
    script.add_actions(*map(_flag, _ACTIONS))
    script.add_argument("--topics-to-move-json-file", metavar="FILE", help='read {"topics":[{"topic":"t"}]}')
    script.add_argument("--broker-list", metavar="ID,...", type=_broker_ids)
    script.add_argument(_flag(_FILE), metavar="FILE", help="read a plan, as --generate prints it")
    script.add_argument("--throttle", metavar="BYTES_PER_SECOND", type=number(-1, 2**63 - 1))
    script.add_argument("--timeout", metavar="MS", type=number(0), help="ignored, because it is for log directories")
    script.add_flags("--additional", "--preserve-throttles", "--disable-rack-aware")
    script.add_flags("--disallow-replication-factor-change")
    options = script.parse()
    _check_options(script)
    plan = {} if options.reassignment_json_file is None else _read_plan(options)
    with connect(options) as client:
        if options.generate:
            _generate(client, options)
        elif options.list:
            _list(client)
        elif options.execute:
            _execute(client, plan, options)
        elif options.verify:
            _verify(client, plan, options)
        else:
            _cancel(client, plan, options)


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def _broker_ids(text: str) -> list[int]:
    return list(map(number(0), java_split(",", text)))


def _check_options(script: Script) -> None:
    given = {name for name, value in vars(script.options).items() if value is not None and value is not False}
    [action] = given & _ACTIONS.keys()
    required, optional = _ACTIONS[action]
    specific = {name for lists in _ACTIONS.values() for names in lists for name in names}
    if absent := set(required) - given:
        script.error(f"--{action} needs {_flag(min(absent))}")
    if stray := (given & specific) - {*required, *optional}:
        script.error(f"{_flag(min(stray))} cannot be used with --{action}")


def _read_plan(options: Namespace) -> Plan:
    entries = read_partitions(options.reassignment_json_file, "replicas")
    for partition, entry in entries.items():
        if "log_dirs" in entry and entry["log_dirs"] != ["any"] * len(entry["replicas"]):
            old = ["--zookeeper"] if options.zookeeper else []
            advice = options.environment.advise_kafka(["kafka-reassign-partitions", *old])
            raise Failure(
                f'"log_dirs" of {partition} must have one "any" for each replica, or be left out. '
                f"To choose log directories, {advice}"
            )
    return {partition: entry["replicas"] for partition, entry in entries.items()}


def _generate(client: Client, options: Namespace) -> None:
    topics = [entry["topic"] for entry in read_entries(options.topics_to_move_json_file, "topics", "topic")]
    reject_duplicates(options.topics_to_move_json_file, topics)
    reject_duplicates("--broker-list", options.broker_list)
    current, racks = _replicas(client, topics), _running_brokers(client)
    if absent := set(options.broker_list) - racks.keys():
        remark(f"Warning: the plan leaves out {_named('broker', absent)}. The running brokers are {_joined(racks)}")
    brokers = [
        UsableBroker(node_id, None if options.disable_rack_aware else rack, fenced=False)
        for node_id, rack in racks.items()
        if node_id in options.broker_list
    ]
    if len({broker.rack is None for broker in brokers}) > 1:
        raise Failure("Not all brokers have rack information. Add --disable-rack-aware to ignore the racks")
    proposed: Plan = {}
    for topic, partitions in by_topic(current):
        try:
            placed = place(brokers, len(partitions), len(partitions[0][1]), random.Random())
        except KafkaError as error:
            raise BrokerError(ErrorCode.INVALID_REPLICATION_FACTOR, error.message) from None
        proposed |= {TopicPartition(topic, index): replicas for index, replicas in enumerate(placed)}
    print(f"Current partition replica assignment\n{_as_json(current)}\n")
    print(f"Proposed partition reassignment configuration\n{_as_json(proposed)}")


def _list(client: Client) -> None:
    active = admin.list_reassignments(client)
    print("Current partition reassignments:" if active else "No partition reassignments found.")
    for partition, move in active.items():
        lists = {"replicas": move.replicas, "adding": move.adding_replicas, "removing": move.removing_replicas}
        print(f"{partition}:", *(f"{name}: {_joined(ids)}." for name, ids in lists.items() if ids))


def _execute(client: Client, plan: Plan, options: Namespace) -> None:
    if not (plan and all(plan.values())):
        raise Failure(f"Partition {'replica' if plan else 'reassignment'} list cannot be empty")
    for partition, replicas in plan.items():
        reject_duplicates(f"the replica list of {partition}", replicas)
    if (active := admin.list_reassignments(client)) and not options.additional:
        raise Failure(
            "Cannot execute because there is an existing partition assignment. "
            "Add --additional to start this one too, or to change the throttle"
        )
    running = _running_brokers(client)
    if unknown := _brokers_in(plan) - running.keys():
        raise Failure(f"Unknown broker id {min(unknown)}. Start it, or use only the brokers {_joined(running)}")
    current = {key: ids for key, ids in _replicas(client, {topic for topic, _ in plan}).items() if key in plan}
    if absent := [partition for partition in plan if partition not in current]:
        raise BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"Unable to find partition: {_joined(absent)}")
    print(f"Current partition replica assignment\n\n{_as_json(current)}\n")
    print("Save this to use as the --reassignment-json-file option during rollback")
    if options.throttle not in (None, -1):
        print(
            "Warning: You must run --verify periodically, until the reassignment completes, "
            "to ensure the throttle is removed."
        )
        _throttle(client, plan, current, active, options.throttle)
    errors = admin.reassign(client, plan, allows_resizing=not options.disallow_replication_factor_change)
    _raise_errors("Error reassigning partition(s):", errors)
    print(f"Successfully started partition {_named('reassignment', plan, ' for')}")


def _throttle(client: Client, plan: Plan, current: Plan, active: Mapping[TopicPartition, Any], rate: int) -> None:
    """Throttles the planned and the active moves: their old replicas as leaders, and their new ones as followers."""
    old, new = dict(current), {}
    for partition, move in active.items():
        old[partition] = list(set(move.replicas) - set(move.adding_replicas))
        new[partition] = move.adding_replicas
    new |= {partition: list(set(replicas) - set(old[partition])) for partition, replicas in plan.items()}
    for config, side in zip(_THROTTLED_REPLICAS, (old, new), strict=True):
        for topic, partitions in by_topic(side):
            pairs = sorted(f"{index}:{node_id}" for index, ids in partitions for node_id in ids)
            admin.alter_configs(client, ConfigResourceType.TOPIC, topic, {config: _joined(pairs)})
    _alter_brokers(client, _brokers_in(old) | _brokers_in(new), dict.fromkeys(_RATES, str(rate)))
    print(f"The inter-broker throttle limit was set to {rate} B/s")


def _verify(client: Client, plan: Plan, options: Namespace) -> None:
    active = admin.list_reassignments(client)
    current = _replicas(client, {topic for topic, _ in plan}, must_exist=False)
    print("Status of partition reassignment:")
    for partition, replicas in plan.items():
        if partition in active or current.get(partition) == replicas:
            state = "still in progress" if partition in active else "completed"
            print(f"Reassignment of partition {partition} is {state}.")
        else:
            print(
                f"There is no active reassignment of partition {partition}, "
                f"but replica set is {_joined(current.get(partition, ()))} rather than {_joined(replicas)}."
            )
    print()
    if not (active or options.preserve_throttles):  # the moves of other plans need the brokers' rates too
        _clear_throttles(client, plan)


def _cancel(client: Client, plan: Plan, options: Namespace) -> None:
    if active := dict.fromkeys(partition for partition in admin.list_reassignments(client) if partition in plan):
        _raise_errors("Error cancelling partition reassignment for:", admin.reassign(client, active))
        print(f"Successfully cancelled partition {_named('reassignment', active, ' for:')}")
    else:
        print("None of the specified partition reassignments are active.")
    print("None of the specified partition moves are active.", end="")  # Kafka prints no line break either
    if not options.preserve_throttles:
        _clear_throttles(client, plan)


def _clear_throttles(client: Client, plan: Plan) -> None:
    brokers, topics = _brokers_in(plan) | _running_brokers(client).keys(), {topic for topic, _ in plan}
    print(f"Clearing broker-level throttles on {_named('broker', brokers)}")
    _alter_brokers(client, brokers, dict.fromkeys((*_RATES, _LOG_DIR_RATE)))
    print(f"Clearing topic-level throttles on {_named('topic', topics)}")
    existing = {topic for topic, _ in _replicas(client, topics, must_exist=False)}
    for topic in (*existing, *topics - existing):  # a deleted topic fails, but must not keep the others throttled
        admin.alter_configs(client, ConfigResourceType.TOPIC, topic, dict.fromkeys(_THROTTLED_REPLICAS))


def _alter_brokers(client: Client, brokers: set[int], changes: Mapping[str, str | None]) -> None:
    running = _running_brokers(client).keys()
    for node_id in brokers & running:
        admin.alter_configs(client, ConfigResourceType.BROKER, str(node_id), changes)
    if stopped := brokers - running:
        raise Failure(f"cannot change the throttle of broker {min(stopped)}, which is not running. Start it and retry")


def _replicas(client: Client, topics: Iterable[str], *, must_exist: bool = True) -> Plan:
    described = client.metadata(topics).topics
    for topic in described:
        if topic.error_code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            check(topic.error_code, f"cannot describe topic {topic.name}")
        elif must_exist:
            raise BrokerError(topic.error_code, f"Topic {topic.name} not found.")
    return dict(sorted((partition, list(entry.replica_nodes)) for partition, entry in entries_of(described)))


def _running_brokers(client: Client) -> dict[int, str | None]:
    """Returns each broker's rack, by node id."""
    return dict(sorted((broker.node_id, broker.rack) for broker in client.metadata([]).brokers))


def _brokers_in(plan: Plan) -> set[int]:
    return {node_id for replicas in plan.values() for node_id in replicas}


def _raise_errors(heading: str, errors: Mapping[TopicPartition, BrokerError]) -> None:
    if errors:
        raise Failure(f"{heading} " + "; ".join(f"{key}: {describe_error(errors[key])}" for key in sorted(errors)))


def _as_json(plan: Plan) -> str:
    entries = [{**key._asdict(), "replicas": ids, "log_dirs": ["any"] * len(ids)} for key, ids in plan.items()]
    return json.dumps({"version": 1, "partitions": entries}, separators=(",", ":"))


def _joined(values: Iterable[object]) -> str:
    return ",".join(map(str, values))


def _named(noun: str, values: Collection[Any], link: str = "") -> str:
    """Returns text such as "broker 1" or "brokers 1,2"."""
    return f"{noun}{'' if len(values) == 1 else 's'}{link} {_joined(sorted(values))}"
