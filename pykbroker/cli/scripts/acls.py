"""kafka-acls. Kafka: AclCommand."""

import sys
from argparse import ArgumentTypeError, Namespace
from collections import defaultdict
from collections.abc import Callable, Iterable
from enum import IntEnum
from itertools import product
from typing import NamedTuple

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.command import Script, connect, pair
from pykbroker.protocol.enums import (
    ACL_SUPPORTED_OPERATIONS,
    AclOperation,
    AclPermissionType,
    PatternType,
    ResourceType,
)
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.delete_acls import DeleteAclsFilter, DeleteAclsRequest
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest
from pykbroker.system import terminal
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.errors import check_all

_NAMED_RESOURCES = {
    "--topic": ResourceType.TOPIC,
    "--group": ResourceType.GROUP,
    "--transactional-id": ResourceType.TRANSACTIONAL_ID,
    "--delegation-token": ResourceType.DELEGATION_TOKEN,
    "--user-principal": ResourceType.USER,
}
_PRODUCER = {
    ResourceType.TOPIC: {AclOperation.WRITE, AclOperation.DESCRIBE, AclOperation.CREATE},
    ResourceType.TRANSACTIONAL_ID: {AclOperation.WRITE, AclOperation.DESCRIBE},
}
_CONSUMER = {ResourceType.TOPIC: {AclOperation.READ, AclOperation.DESCRIBE}, ResourceType.GROUP: {AclOperation.READ}}


class Resource(NamedTuple):
    type: ResourceType
    name: str | None
    pattern: PatternType

    def __str__(self) -> str:
        return f"ResourcePattern(resourceType={self.type.name}, name={self.name}, patternType={self.pattern.name})"


class Entry(NamedTuple):
    principal: str | None
    host: str | None
    operation: AclOperation
    permission: AclPermissionType

    def __str__(self) -> str:
        access = f"operation={self.operation.name}, permissionType={self.permission.name}"
        return f"(principal={self.principal}, host={self.host}, {access})"


_CLUSTER = Resource(ResourceType.CLUSTER, "kafka-cluster", PatternType.LITERAL)
_ANY_RESOURCE = Resource(ResourceType.ANY, None, PatternType.ANY)
_ANY_ENTRY = Entry(None, None, AclOperation.ANY, AclPermissionType.ANY)


def main(script: Script) -> None:
    script.add_connection(zookeeper=True)
    script.add_list("--authorizer-properties", type=pair, metavar="zookeeper.connect=HOST:PORT")
    script.add_argument("--authorizer", metavar="CLASS", help="has no effect, because the broker stores the ACLs")
    script.add_actions("--add", "--remove", "--list")
    for flag, resource_type in _NAMED_RESOURCES.items():
        script.add_list(flag, dest=resource_type.name, type=str.strip, metavar="NAME")
    script.add_argument("--cluster", nargs="?", const="kafka-cluster", metavar="")
    script.add_argument("--resource-pattern-type", type=_member_of(PatternType), default=PatternType.LITERAL)
    script.add_list("--operation", type=_member_of(AclOperation))
    for flag in ("--allow-principal", "--deny-principal", "--principal"):
        script.add_list(flag, type=_principal, metavar="User:NAME")
    for flag in ("--allow-host", "--deny-host"):
        script.add_list(flag, type=str.strip, metavar="ADDRESS")
    script.add_flags("--producer", "--consumer", "--idempotent", "--force")
    options = script.parse()
    options.zookeeper = options.zookeeper or dict(options.authorizer_properties).get("zookeeper.connect")
    resources = _resources(options)
    _check_options(options, {resource.type for resource in resources})
    wanted = {resource: _entries(resource, options) for resource in resources}
    with connect(options) as client:
        if options.list:
            _list(client, resources or [_ANY_RESOURCE], options.principal)
        for resource, entries in wanted.items():
            if options.add:
                _add(client, resource, entries)
            elif options.remove and (options.force or _confirm(resource, entries)):
                filters = [DeleteAclsFilter(*(*resource, *entry)) for entry in entries or [_ANY_ENTRY]]
                for result in client.send(DeleteAclsRequest(filters)).filter_results:
                    check_all([result, *result.matching_acls])


def _member_of[E: IntEnum](kind: type[E]) -> Callable[[str], E]:
    """Returns a converter that accepts DescribeConfigs as well as DESCRIBE_CONFIGS."""
    members = {member.name.replace("_", ""): member for member in kind if member.name != "UNKNOWN"}

    def convert(text: str) -> E:
        if (member := members.get(text.strip().replace("_", "").upper())) is None:
            raise ArgumentTypeError(f"{text!r} is not one of {', '.join(known.name for known in members.values())}")
        return member

    return convert


def _principal(text: str) -> str:
    if ":" not in text:
        raise ArgumentTypeError(f"expected a string in format principalType:principalName but got {text}")
    return text.strip()


def _resources(options: Namespace) -> list[Resource]:
    named = [
        Resource(kind, name, options.resource_pattern_type)
        for kind in _NAMED_RESOURCES.values()
        for name in getattr(options, kind.name)
    ]
    return [*named, _CLUSTER] if options.cluster or options.idempotent else named


def _check_options(options: Namespace, types: set[ResourceType]) -> None:
    has_principal, has_role = options.allow_principal or options.deny_principal, options.producer or options.consumer
    if options.list:
        if has_principal or has_role or options.allow_host or options.deny_host:
            raise Failure("--list takes only resources and --principal")
        return
    if not types:
        raise Failure("You must provide at least one resource: --topic, --cluster, --group or --transactional-id")
    if options.principal:
        raise Failure("--principal can only be used with --list: use --allow-principal or --deny-principal")
    if options.add and not has_principal:
        raise Failure("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
    if options.add and options.resource_pattern_type not in (PatternType.LITERAL, PatternType.PREFIXED):
        raise Failure("--add needs the --resource-pattern-type literal or prefixed")
    if has_role and (options.operation or options.deny_principal or options.deny_host):
        raise Failure("--producer and --consumer cannot be used with --operation, --deny-principal or --deny-host")
    if options.idempotent and not options.producer:
        raise Failure("The --idempotent option is only available if --producer is set")
    if options.producer and ResourceType.TOPIC not in types:
        raise Failure("With --producer you must specify a --topic")
    if options.consumer and not types >= _CONSUMER.keys():
        raise Failure("With --consumer you must specify a --topic and a --group")
    if options.consumer and not options.producer and types - _CONSUMER.keys():
        raise Failure("With --consumer alone, no --cluster or --transactional-id option should be specified")


def _entries(resource: Resource, options: Namespace) -> list[Entry]:
    operations = set(options.operation or [AclOperation.ALL])
    if options.producer or options.consumer:
        roles = [role for role, is_given in ((_PRODUCER, options.producer), (_CONSUMER, options.consumer)) if is_given]
        operations = {operation for role in roles for operation in role.get(resource.type, ())}
        if resource == _CLUSTER and options.idempotent:
            operations = {AclOperation.IDEMPOTENT_WRITE}
    supported = {*ACL_SUPPORTED_OPERATIONS[resource.type], AclOperation.ALL}
    if operations - supported:
        names = ", ".join(operation.name for operation in sorted(supported))
        raise Failure(f"ResourceType {resource.type.name} only supports operations [{names}]")
    allowed = product(options.allow_principal, options.allow_host or ["*"], operations, [AclPermissionType.ALLOW])
    denied = product(options.deny_principal, options.deny_host or ["*"], operations, [AclPermissionType.DENY])
    entries = sorted({Entry(*fields) for fields in (*allowed, *denied)})
    if options.remove and not operations:  # without entries, all ACLs of the resource would be removed
        raise Failure(f"--producer and --consumer have no ACLs on {resource.type.name}: leave that resource out")
    return entries


def _find(client: Client, resources: Iterable[Resource]) -> dict[Resource, set[Entry]]:
    acls = defaultdict(set)
    for resource in resources:
        response = client.send(DescribeAclsRequest(*(*resource, *_ANY_ENTRY)))
        check_all([response])
        for match in response.resources:
            key = Resource(ResourceType(match.resource_type), match.resource_name, PatternType(match.pattern_type))
            for acl in match.acls:
                access = AclOperation(acl.operation), AclPermissionType(acl.permission_type)
                acls[key].add(Entry(acl.principal, acl.host, *access))
    return acls


def _lines(entries: Iterable[Entry]) -> str:
    return "".join(f"\t{entry}\n" for entry in sorted(entries))


def _list(client: Client, resources: list[Resource], principals: list[str]) -> None:
    acls = _find(client, resources)
    for principal in principals or [""]:
        if principal:
            print(f"ACLs for principal `{principal}`")
        for resource, entries in sorted(acls.items()):
            if shown := [entry for entry in entries if principal in ("", entry.principal)]:
                print(f"Current ACLs for resource `{resource}`:\n{_lines(shown)}")


def _add(client: Client, resource: Resource, entries: list[Entry]) -> None:
    existing = _find(client, [resource])[resource]
    for entry in sorted(existing.intersection(entries)):
        print(f"Acl (pattern={resource}, entry={entry}) already exists.")
    if new := [entry for entry in entries if entry not in existing]:
        print(f"Adding ACLs for resource `{resource}`: \n {_lines(new)}")
        creations = [
            AclCreation(
                resource.type, resource.name or "", resource.pattern, user or "", host or "", operation, permission
            )
            for user, host, operation, permission in new
        ]
        check_all(client.send(CreateAclsRequest(creations)).results)


def _confirm(resource: Resource, entries: list[Entry]) -> bool:
    if not terminal.is_input_typed():
        raise Failure("--remove asks for confirmation, but there is no terminal: add --force")
    what = f"remove ACLs: \n{_lines(entries)} from" if entries else "delete all ACLs for"
    print(f"Are you sure you want to {what} resource filter `{resource}`? (y/n)", flush=True)
    return sys.stdin.readline().strip().lower() == "y"
