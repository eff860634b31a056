"""Authorization of the group, offset and transaction APIs: the order of the checks and their errors, as in Kafka."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

import pytest

from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.message import Message
from tests.support.requests import group_requests as asks
from tests.support.requests.cluster_asker import unique
from tests.support.requests.group_requests import Names
from tests.support.requests.restricted import CLUSTER as KAFKA_CLUSTER
from tests.support.requests.restricted import Acl, Restricted, errors_in
from tests.support.waiting import eventually

OP = AclOperation
GROUP, TOPIC, CLUSTER, TRANSACTION = (
    ResourceType.GROUP,
    ResourceType.TOPIC,
    ResourceType.CLUSTER,
    ResourceType.TRANSACTIONAL_ID,
)
Errors = Mapping[str, tuple[int, str | None]]
# Retriable errors while the coordinator is unavailable or loading.
LATER = {14, 15, 16}


def at(place: str, code: int, message: str | None = None) -> Errors:
    return {place: (code, message)}


class Step(NamedTuple):
    """An ACL that the client needs next, and the errors that it gets without that ACL."""

    operation: AclOperation
    kind: ResourceType
    otherwise: Errors


class Case(NamedTuple):
    """`allowed` is the result once the client has every ACL. `before` lists the administrator's setup requests."""

    request: Callable[[Names, int], Message]
    versions: tuple[int, ...]
    steps: tuple[Step, ...]
    allowed: Callable[[Names], Errors] | Errors
    before: tuple[tuple[Callable[[Names, int], Message], int], ...] = ()


def not_found(place: str) -> Callable[[Names], Errors]:
    return lambda names: at(place, 69, f"Group {names.group} not found.")


ROWS, KEYS, GROUPS, RESULTS = "topics.partitions", "coordinators", "groups", "results"
OLD_TXN, NEW_TXN = (
    "results_by_topic_v3_and_below.results_by_partition",
    "results_by_transaction.topic_results.results_by_partition",
)
GROUP_DENIED, TOPIC_DENIED = "Group authorization failed.", "Topic authorization failed."
UNKNOWN_MEMBER, UNKNOWN_PRODUCER, UNKNOWN_TRANSACTION = 25, 49, 105

read_group = Step(OP.READ, GROUP, at("top", 30))
describe_group = Step(OP.DESCRIBE, GROUP, at(GROUPS, 30))
write_transaction = Step(OP.WRITE, TRANSACTION, at("top", 53))

CASES = [
    Case(asks.find_coordinator, (3,), (Step(OP.DESCRIBE, GROUP, at("top", 30, GROUP_DENIED)),), {}),
    Case(asks.find_coordinator, (4, 6), (Step(OP.DESCRIBE, GROUP, at(KEYS, 30, "")),), {}),
    Case(
        asks.find_transaction_coordinator,
        (3,),
        (Step(OP.DESCRIBE, TRANSACTION, at("top", 53, "Transactional Id authorization failed.")),),
        {},
    ),
    Case(asks.find_transaction_coordinator, (4,), (Step(OP.DESCRIBE, TRANSACTION, at(KEYS, 53, "")),), {}),
    Case(
        asks.find_share_coordinator,
        (6,),
        (Step(OP.CLUSTER_ACTION, CLUSTER, at(KEYS, 31, "Cluster authorization failed.")),),
        {},
    ),
    Case(asks.join_group, (2, 9), (read_group,), at("top", 26)),
    Case(asks.sync_group, (3, 5), (read_group,), at("top", UNKNOWN_MEMBER)),
    Case(asks.sync_without_protocol, (5,), (Step(OP.READ, GROUP, at("top", 23)),), at("top", 23)),
    Case(asks.heartbeat, (4,), (read_group,), at("top", UNKNOWN_MEMBER)),
    Case(asks.leave_group, (2,), (read_group,), at("top", UNKNOWN_MEMBER)),
    Case(asks.leave_group, (5,), (read_group,), at("members", UNKNOWN_MEMBER)),
    Case(asks.offset_commit, (2, 9, 10), (Step(OP.READ, GROUP, at(ROWS, 30)), Step(OP.READ, TOPIC, at(ROWS, 29))), {}),
    Case(
        asks.offset_fetch,
        (1,),
        (Step(OP.DESCRIBE, GROUP, at(ROWS, 30)), Step(OP.DESCRIBE, TOPIC, at(ROWS, 29))),
        {},
    ),
    Case(
        asks.offset_fetch,
        (7,),
        (Step(OP.DESCRIBE, GROUP, at("top", 30)), Step(OP.DESCRIBE, TOPIC, at(ROWS, 29))),
        {},
    ),
    Case(
        asks.offset_fetch, (9, 10), (describe_group, Step(OP.DESCRIBE, TOPIC, at("groups.topics.partitions", 29))), {}
    ),
    Case(
        asks.offset_delete,
        (0,),
        (Step(OP.DELETE, GROUP, at("top", 30)), Step(OP.READ, TOPIC, at(ROWS, 29))),
        {},
        before=((asks.offset_commit, 9),),
    ),
    Case(asks.describe_groups, (2, 5), (describe_group,), {}),
    Case(asks.describe_groups, (6,), (describe_group,), not_found(GROUPS)),
    Case(asks.delete_groups, (2,), (Step(OP.DELETE, GROUP, at(RESULTS, 30)),), at(RESULTS, 69)),
    Case(asks.consumer_group_heartbeat, (0, 1), (read_group, Step(OP.DESCRIBE, TOPIC, at("top", 29))), {}),
    Case(asks.consumer_group_describe, (0, 1), (describe_group,), not_found(GROUPS)),
    Case(asks.share_group_heartbeat, (1,), (read_group, Step(OP.DESCRIBE, TOPIC, at("top", 29))), {}),
    Case(asks.share_group_describe, (1,), (describe_group,), not_found(GROUPS)),
    Case(
        asks.share_fetch,
        (1, 2),
        (read_group, Step(OP.READ, TOPIC, at("responses.partitions", 29))),
        {},
        before=((asks.alter_share_group_offsets, 0),),
    ),
    Case(asks.share_fetch_without_member, (1, 2), (read_group,), at("top", 42)),
    Case(asks.share_acknowledge, (1, 2), (read_group,), at("top", 122)),
    Case(
        asks.describe_share_group_offsets,
        (0, 1),
        (describe_group, Step(OP.DESCRIBE, TOPIC, at("groups.topics.partitions", 29, TOPIC_DENIED))),
        {},
    ),
    Case(
        asks.alter_share_group_offsets,
        (0,),
        (
            Step(OP.READ, GROUP, at("top", 30, GROUP_DENIED)),
            Step(OP.READ, TOPIC, at("responses.partitions", 29, TOPIC_DENIED)),
        ),
        {},
    ),
    Case(
        asks.delete_share_group_offsets,
        (0,),
        (
            Step(OP.DELETE, GROUP, at("top", 30, GROUP_DENIED)),
            Step(OP.READ, TOPIC, at("responses", 29, TOPIC_DENIED)),
        ),
        {},
        before=((asks.alter_share_group_offsets, 0),),
    ),
    Case(asks.streams_group_heartbeat, (0, 1), (read_group, Step(OP.DESCRIBE, TOPIC, at("top", 29))), {}),
    Case(asks.streams_group_describe, (0, 1), (describe_group,), not_found(GROUPS)),
    Case(
        asks.update_topology_description,
        (0,),
        (read_group,),
        at("top", 35, "The broker has no streams group topology description plugin configured."),
    ),
    Case(
        asks.add_partitions_to_txn,
        (0, 3),
        (Step(OP.WRITE, TRANSACTION, at(OLD_TXN, 53)), Step(OP.WRITE, TOPIC, at(OLD_TXN, 29))),
        at(OLD_TXN, UNKNOWN_PRODUCER),
    ),
    Case(
        asks.add_partitions_to_txn,
        (4, 5),
        (Step(OP.CLUSTER_ACTION, CLUSTER, at("top", 31)),),
        at(NEW_TXN, UNKNOWN_PRODUCER),
    ),
    Case(asks.add_offsets_to_txn, (0, 4), (write_transaction, read_group), at("top", UNKNOWN_PRODUCER)),
    Case(asks.end_txn, (0, 5), (write_transaction,), at("top", UNKNOWN_PRODUCER)),
    Case(
        asks.txn_offset_commit,
        (0, 3, 5, 6),
        (
            Step(OP.WRITE, TRANSACTION, at(ROWS, 53)),
            Step(OP.READ, GROUP, at(ROWS, 30)),
            Step(OP.READ, TOPIC, at(ROWS, 29)),
        ),
        at(ROWS, UNKNOWN_PRODUCER),
    ),
    Case(
        asks.describe_transactions,
        (0,),
        (Step(OP.DESCRIBE, TRANSACTION, at("transaction_states", 53)),),
        at("transaction_states", UNKNOWN_TRANSACTION),
    ),
]


def name_of(case: Case) -> str:
    return f"{case.request.__name__}-v{case.versions[0]}"


def resources(names: Names) -> dict[ResourceType, list[str]]:
    return {
        GROUP: [names.group],
        TRANSACTION: [names.transactional_id],
        CLUSTER: [KAFKA_CLUSTER],
        TOPIC: [*(topic.name for topic in names.topics), asks.changelog(names)],
    }


def is_settled(errors: Errors) -> bool:
    return not LATER & {code for code, _ in errors.values()}


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_each_api_checks_its_acls_in_order(restricted: Restricted, case: Case) -> None:
    topic = restricted.admin.create()
    for version in case.versions:
        names = Names(unique("group"), unique("transaction"), (topic,))
        for prepare, its_version in ((asks.find_coordinator, 4), (asks.find_transaction_coordinator, 4), *case.before):
            eventually(
                lambda: errors_in(restricted.admin.ask(prepare(names, its_version), its_version)),  # noqa: B023
                is_settled,
            )
        request = case.request(names, version)
        for step in case.steps:
            assert errors_in(restricted.ask(request, version)) == step.otherwise
            restricted.allow(*(Acl(step.operation, step.kind, name) for name in resources(names)[step.kind]))
        told = eventually(lambda: errors_in(restricted.ask(request, version)), is_settled)  # noqa: B023
        assert told == (case.allowed(names) if callable(case.allowed) else case.allowed)
        restricted.forget()
