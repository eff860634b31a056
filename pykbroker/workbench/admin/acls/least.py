"""Reduces recorded checks to the least ACLs, and formats them as a table and as kafka-acls commands. Sans-I/O.

Read, Write, Delete and Alter imply Describe, and AlterConfigs implies DescribeConfigs. If Kafka accepts an ACL on the
topic or on the cluster, the topic's is listed, so an idempotent producer needs only Write on its topic.

A listing needs no ACL, because Kafka only filters the response, and a note names what would be hidden. Nothing is
listed for authorized operations, for the settings of a newly created topic, or for requests of the brokers and the kit.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Set
from typing import Final, NamedTuple

from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.broker.security.access_log import Access
from pykbroker.broker.security.authorizer import IMPLIED_BY, WILDCARD, camel_case
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.text import words
from pykbroker.text.escaping import one_line
from pykbroker.text.table import align

_COMMAND: Final = 'kafka-acls.sh --bootstrap-server "$KAFKA_BOOTSTRAP_SERVERS" --add'
_OPTIONS: Final = {
    "Topic": "--topic",
    "Group": "--group",
    "TransactionalId": "--transactional-id",
    "DelegationToken": "--delegation-token",
    "User": "--user-principal",
}
_MAX_RESOURCES_PER_COMMAND: Final = 20
_LISTED: Final[dict[int, str]] = {
    ResourceType.TOPIC: "topics",
    ResourceType.GROUP: "groups",
    ResourceType.TRANSACTIONAL_ID: "transactional ids",
    ResourceType.DELEGATION_TOKEN: "delegation tokens",
}


class Acl(NamedTuple):
    """An ACL that allows one operation, such as `Read`, on one resource, such as the `Topic` with this literal `name`.

    `client_id` is None if the client has authenticated as `principal`. Otherwise `principal` is a placeholder, `User:`
    and the client id.
    """

    principal: str
    client_id: str | None
    operation: str
    resource_type: str
    name: str


class NeededAcls(NamedTuple):
    """The result of acls_needed(). str() returns the table, the commands and the notes as one text.

    `commands` add the ACLs to a cluster, and are quoted for a POSIX shell. `notes` say what the ACLs may not cover.
    """

    acls: list[Acl]
    table: str
    commands: list[str]
    notes: list[str]

    def __str__(self) -> str:
        parts = self.table or "No client has needed an ACL.", "\n".join(self.commands), "\n".join(self.notes)
        return "\n\n".join(filter(None, parts))


def least_acls(needed: Set[Access], optional: Set[Access], notes: Iterable[str] = ()) -> NeededAcls:
    """Returns the ACLs for `needed` without the implied ones. `optional` only adds to `notes`."""
    least = (access for access in needed if not _is_implied(access, needed))
    acls = [_acl(access) for access in sorted(least, key=_order)]
    all_notes = [*notes, *_placeholder_notes(acls), *_name_notes(acls), *_optional_notes(needed, optional)]
    return NeededAcls(acls, _table(acls), list(_commands(acls)), all_notes)


def _is_implied(access: Access, needed: Set[Access]) -> bool:
    stronger = IMPLIED_BY.get(AclOperation(access.operation), ())
    return any(access._replace(operation=other) in needed for other in stronger if other != access.operation)


def _order(access: Access) -> tuple[str, str, int, str, int]:
    return access.principal, access.client_id or "", access.resource_type, access.name, access.operation


def _acl(access: Access) -> Acl:
    principal = f"User:{access.client_id}" if access.client_id else access.principal
    operation, kind = AclOperation(access.operation), ResourceType(access.resource_type)
    return Acl(principal, access.client_id, camel_case(operation.name), camel_case(kind.name), access.name)


def _by_resource(acls: Iterable[Acl]) -> dict[Acl, list[str]]:
    """Returns the operations of each client on each resource. The keys have no operation."""
    operations = defaultdict(list)
    for acl in acls:
        operations[acl._replace(operation="")].append(acl.operation)
    return operations


def _table(acls: list[Acl]) -> str:
    if not acls:
        return ""
    rows = [
        (_client(acl), acl.resource_type, words.name(acl.name) if _is_unusual(acl.name) else acl.name, ", ".join(names))
        for acl, names in _by_resource(acls).items()
    ]
    return "\n".join(align([("CLIENT", "RESOURCE", "NAME", "OPERATIONS"), *rows], gap=2))


def _client(client: Acl | Access) -> str:
    return one_line(client.principal) if client.client_id is None else f"client id {words.name(client.client_id)}"


def _commands(acls: list[Acl]) -> Iterator[str]:
    """Yields one command for all resources on which a principal needs the same operations."""
    from shlex import join

    resources = defaultdict(list)
    for acl, operations in _by_resource(acl for acl in acls if _unusual_name(acl) is None).items():
        option = ["--cluster"] if acl.resource_type == "Cluster" else [_OPTIONS[acl.resource_type], acl.name]
        resources[acl.principal, tuple(operations)].append(option)
    for (principal, names), options in resources.items():
        start = ["--allow-principal", principal, *(word for name in names for word in ("--operation", name))]
        for first in range(0, len(options), _MAX_RESOURCES_PER_COMMAND):
            rest = (word for option in options[first : first + _MAX_RESOURCES_PER_COMMAND] for word in option)
            yield f"{_COMMAND} {join([*start, *rest])}"


def _is_unusual(name: str) -> bool:
    """Returns whether a command cannot have this name: kafka-acls trims names, and reads `*` as every name."""
    return name in ("", WILDCARD) or name != name.strip() or not name.isprintable()


def _unusual_name(acl: Acl) -> str | None:
    return next(filter(_is_unusual, (acl.principal.partition(":")[2], acl.name)), None)


def _placeholder_notes(acls: list[Acl]) -> Iterator[str]:
    if any(acl.client_id is not None for acl in acls):
        yield "A client that has not authenticated is named User:CLIENT_ID here. Replace that with its real principal."


def _name_notes(acls: list[Acl]) -> Iterator[str]:
    if names := {name for name in map(_unusual_name, acls) if name is not None}:
        yield (
            f"The commands leave out the ACLs for {words.names(names)}, because kafka-acls.sh cannot take a name that "
            "is empty, is *, has a space at either end, or has a control character. Use another name."
        )


def _optional_notes(needed: Set[Access], optional: Set[Access]) -> Iterator[str]:
    """Describes what the clients would lose under the least ACLs, although no request of theirs needs more."""
    writers = {
        (access.principal, access.client_id)
        for access in needed
        if access.resource_type == ResourceType.TOPIC and access.operation == AclOperation.WRITE
    }
    hidden = defaultdict(list)
    for access in sorted(optional - needed, key=_order):
        if access.operation == AclOperation.IDEMPOTENT_WRITE and (access.principal, access.client_id) not in writers:
            yield (
                f"The idempotent producer of {_client(access)} has written nothing. It needs Write on at least one "
                "topic to get its producer id."
            )
        elif _is_hidden_in_listing(access, needed):
            hidden[_client(access), _LISTED[access.resource_type]].append(access.name)
    for (client, kind), names in hidden.items():
        yield (
            f"When {client} lists {kind}, these ACLs hide {words.names(names)}. Add Describe if the application "
            "depends on that listing."
        )


def _is_hidden_in_listing(access: Access, needed: Set[Access]) -> bool:
    if access.operation != AclOperation.DESCRIBE or access.resource_type not in _LISTED:
        return False
    is_kafkas_own = access.resource_type == ResourceType.TOPIC and is_internal(access.name)
    return not is_kafkas_own and not _is_implied(access, needed)
