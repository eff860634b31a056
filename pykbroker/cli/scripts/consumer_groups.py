"""kafka-consumer-groups. Kafka: ConsumerGroupCommand.

Like Kafka's tool, it prints what it could not do for a group, and continues with the others. It exits with 1 if a
change could not even be requested.
"""

from argparse import Namespace
from collections.abc import Iterable

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.changing.offsets import send_offset_delete
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.scripts import reset_offsets
from pykbroker.cli.scripts.command import (
    Script,
    connect,
    java_split,
    number,
    print_table,
    read_settings,
)
from pykbroker.cli.scripts.java_errors import describe_error, describe_failure
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client import Client, admin, offsets
from pykbroker.workbench.client.errors import BrokerError, ClientError, ConnectionFailed
from pykbroker.workbench.state.model import Group, Member

_TYPES = ("classic", "consumer")
_STATES = ("assigning", "completingrebalance", "dead", "empty", "preparingrebalance", "reconciling", "stable")
# The response has no message, so Kafka's tool prints these.
_DELETE_ERRORS: dict[int, str] = {
    ErrorCode.NON_EMPTY_GROUP: "The group is not empty.",
    ErrorCode.GROUP_ID_NOT_FOUND: "The group id does not exist.",
}
_MEMBER_TITLES = ("CONSUMER-ID", "HOST", "CLIENT-ID")


def main(script: Script) -> None:
    script.add_connection(zookeeper=True)
    script.add_actions("--list", "--describe", "--delete", "--reset-offsets", "--delete-offsets")
    script.add_list("--group")
    script.add_list("--topic", metavar="TOPIC[:0,1]")
    script.add_argument("--state", nargs="?", const="", help="show the state; with --list, also filter by states")
    script.add_argument("--type", nargs="?", const="", help="with --list, show the type and filter by types")
    script.add_argument("--timeout", type=number(0), metavar="MS", help="wait this long for the brokers")
    script.add_flags("--all-groups", "--offsets", "--members", "--new-consumer")
    script.add_argument("--verbose", action="store_true", help="add the assignment to --members, as in Kafka 3")
    reset_offsets.add_options(script)
    options = script.parse()
    if not options.list and bool(options.group) == options.all_groups:
        raise Failure("give either --group or --all-groups")
    if options.members + options.offsets + (options.state is not None) > 1:
        raise Failure("give at most one of --offsets, --members and --state")
    if options.delete_offsets and not (options.topic and len(options.group) == 1):
        raise Failure("--delete-offsets needs one --group and at least one --topic")
    if options.topic and not (options.delete_offsets or options.reset_offsets):
        raise Failure("--topic can only be used with --reset-offsets or --delete-offsets")
    reset_offsets.check_options(options)
    timeout = {} if options.timeout is None else {"default.api.timeout.ms": str(options.timeout)}
    with connect(options, timeout | read_settings(options)) as client:
        names = sorted(set(options.group) or _listed(client))
        if options.group and options.describe:
            _skip_stopped_brokers(client, names)
        if options.list:
            _list(client, options)
        elif options.describe:
            _describe(client, names, options)
        elif options.delete:
            _delete(client, names)
        elif options.delete_offsets:
            _delete_offsets(client, names[0], options.topic)
        else:
            reset_offsets.run(client, names, options)


def _skip_stopped_brokers(client: Client, names: list[str]) -> None:
    """Skips the unreachable brokers that coordinate none of the groups. A killed broker stays listed for a while."""
    stopped = set()
    for broker in client.metadata([]).brokers:
        try:
            client.connection(broker.node_id)
        except ConnectionFailed:
            stopped.add(broker.node_id)
    if stopped and not any(_coordinator_error(client, name) for name in names):
        client.skipped = stopped - set(map(client.coordinator, names))


def _listed(client: Client) -> dict[str, tuple[str, str]]:
    """Returns the type and the state of each consumer group."""
    groups = [entry.group for entry in group_facts.listed(client).values()]
    return {group.name: (group.type.capitalize(), group.state) for group in groups if group.type in _TYPES}


def _filter(text: str | None, known: tuple[str, ...]) -> Iterable[str]:
    wanted = [word.strip().lower() for word in java_split(",", text)] if text else []
    if not set(wanted) <= set(known):
        raise Failure(f"Invalid list '{text}'. Valid values are: {', '.join(known)}")
    return wanted or known


def _list(client: Client, options: Namespace) -> None:
    types, states = _filter(options.type, _TYPES), (*_filter(options.state, _STATES), "")
    rows = [
        (name, *rest)
        for name, rest in _listed(client).items()
        if rest[0].lower() in types and rest[1].lower() in states
    ]
    columns = [index for index, option in ((1, options.type), (2, options.state)) if option is not None]
    width = max([15, *(len(row[0]) for row in rows)]) + 10
    for row in [("GROUP", "TYPE", "STATE"), *rows] if columns else rows:
        print(" ".join([row[0].ljust(width), *(row[index].ljust(20) for index in columns)]) if columns else row[0])


def _describe(client: Client, names: list[str], options: Namespace) -> None:
    groups = group_facts.find(client, names)
    for name in names:
        group = groups.get(name)
        if group is None or group.type not in _TYPES:
            error = _coordinator_error(client, name) or BrokerError(
                ErrorCode.GROUP_ID_NOT_FOUND, f"Group {name} {'is not a consumer group' if group else 'not found'}."
            )
            print(f"\nError: Executing consumer group command failed due to {describe_error(error)}")
            continue
        if group.state != "Stable":
            remark("")
            remark(
                f"Consumer group '{name}' has no active members."
                if group.state == "Empty"
                else f"Warning: Consumer group '{name}' is rebalancing."
            )
        if options.state is not None:
            _print_state(client, group)
        elif options.members:
            _print_members(group, is_verbose=options.verbose)
        else:
            _print_offsets(client, group)


def _coordinator_error(client: Client, name: str) -> ClientError | None:
    """Returns why a group may exist although no broker lists it: it is denied, or has no coordinator."""
    try:
        client.coordinator(name)
    except ClientError as error:
        _note_timeout(client, error)
        return error
    return None


def _note_timeout(client: Client, error: ClientError) -> None:
    """Leaves one attempt for each further group once the timeout has passed."""
    if error.is_retriable:
        client.expire()


def _member_cells(member: Member | None) -> tuple[str | None, ...]:
    return (member.id, f"/{member.host}", member.client) if member else (None, None, None)


def _print_offsets(client: Client, group: Group) -> None:
    owners = {partition: member for member in group.members for partition in member.partitions}
    committed = {TopicPartition(topic, index) for topic, entries in group.offsets.items() for index in entries}
    partitions = {*owners, *committed}
    topics = topic_facts.find(client, {partition.topic for partition in partitions})
    ends = offsets.list_offsets(client, partitions.intersection(topic_facts.with_leader(topics.values())), offsets.END)
    rows = []
    for partition in sorted(partitions):
        offset, end = group.offset(*partition), ends.get(partition)
        lag = None if offset is None or end is None else end - offset  # Kafka's definition, not that of state.lag
        rows.append((group.name, *partition, offset, end, lag, *_member_cells(owners.get(partition))))
    if rows:
        titles = ("GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", *_MEMBER_TITLES)
        print()
        print_table([titles, *rows], (15, 15, 10, 15, 15, 15, 15, 15, 0))


def _print_members(group: Group, *, is_verbose: bool) -> None:
    rows: list[list[object]] = [["GROUP", *_MEMBER_TITLES, "#PARTITIONS", "ASSIGNMENT" if is_verbose else ""]]
    for member in group.members:
        topics = offsets.by_topic(dict.fromkeys(sorted(member.partitions)))
        assignment = ";".join(f"{name}:{','.join(str(index) for index, _ in entries)}" for name, entries in topics)
        rows.append(
            [group.name, *_member_cells(member), len(member.partitions), (assignment or None) if is_verbose else ""]
        )
    print()
    print_table(rows, (15, 15, 15, 15, 15, 0))


def _print_state(client: Client, group: Group) -> None:
    node = client.coordinator(group.name)
    host, port = client.brokers[node]
    titles = ("GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS")
    row = (group.name, f"{host}:{port}  ({node})", group.assignor or None, group.state, len(group.members))
    print()
    print_table([titles, row], (15, 25, 20, 20, 0))


def _delete(client: Client, names: list[str]) -> None:
    errors: dict[str, ClientError] = {}
    failure = None
    for name in names:
        try:
            if code := admin.delete_group(client, name).error_code:
                errors[name] = BrokerError(code, _DELETE_ERRORS.get(code))
        except ClientError as unsent:
            errors[name] = failure = unsent
            _note_timeout(client, unsent)
    deleted = ", ".join(f"'{name}'" for name in names if name not in errors)
    if not errors:
        print(f"Deletion of requested consumer groups ({deleted}) was successful.")
        return
    print("\nError: Deletion of some consumer groups failed:")
    for name, error in errors.items():
        print(f"* Group '{name}' could not be deleted due to: {describe_error(error)}")
    if deleted:
        print(f"\nThese consumer groups were deleted successfully: {deleted}")
    if failure:
        raise failure


def _delete_offsets(client: Client, name: str, topics: list[str]) -> None:
    partitions: list[TopicPartition] = []
    denied: list[tuple[str, None, str]] = []
    failure: Exception | None = None
    for text in topics:
        try:
            partitions += reset_offsets.partitions_of(client, [text])
        except Failure as error:
            if error.code is None:  # a mistake in the line, so nothing is deleted
                raise
            denied.append((text.partition(":")[0], None, f"Error: {describe_failure(error)}"))
            failure = error
    try:
        response = send_offset_delete(client, name, partitions)
        group_code, results = response.error_code, response.topics
    except BrokerError as error:
        group_code, results, failure = error.code, [], error
    codes = dict.fromkeys(partitions, group_code)
    codes |= {partition: entry.error_code for partition, entry in offsets.entries_of(results)}
    if group_code:
        print(f"\nError: {describe_error(BrokerError(group_code))}")
    elif denied or any(codes.values()):
        print("\nError: Encountered some partition-level error, see the follow-up details.")
    else:
        print(f"Request succeeded for deleting offsets from group {name}.")
    print()
    print_table(
        [("TOPIC", "PARTITION", "STATUS".ljust(15)), *denied]
        + [
            (*partition, f"Error: {describe_error(BrokerError(code))}" if code else "Successful".ljust(15))
            for partition, code in sorted(codes.items())
        ],
        (15, 10, 0),
    )
    if failure:
        raise failure
