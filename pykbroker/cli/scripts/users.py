"""The quotas and SCRAM credentials of kafka-configs."""

import re

from pykbroker.broker.config.types import java_double
from pykbroker.broker.security.scram import DEFAULT_ITERATIONS, MECHANISMS, random_salt
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.entity import DEFAULT, Entity
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import alter_client_quotas as quotas
from pykbroker.protocol.messages import alter_user_scram_credentials as scram
from pykbroker.protocol.messages.describe_client_quotas import ComponentData, DescribeClientQuotasRequest, EntryData
from pykbroker.protocol.messages.describe_user_scram_credentials import DescribeUserScramCredentialsRequest, UserName
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.errors import check_all

_WIRE_TYPES = {"users": "user", "clients": "client-id", "ips": "ip"}
_LABELS = {"user": "user-principal", "client-id": "client-id", "ip": "ip"}
_MATCH_NAME, _MATCH_DEFAULT, _MATCH_ANY = range(3)


def alter(client: Client, entity: Entity, changes: dict[str, str | None]) -> None:
    if changes.keys().isdisjoint(MECHANISMS):
        _alter_quotas(client, entity, changes)
    elif not changes.keys() <= MECHANISMS.keys():
        raise Failure("quotas and SCRAM credentials cannot be altered together: use two commands")
    elif len(entity) > 1 or not (user := entity.get("users")):
        raise Failure("a SCRAM credential belongs to one user: give --entity-type users --entity-name NAME")
    else:
        deletions = [
            scram.ScramCredentialDeletion(user, MECHANISMS[name].type) for name, text in changes.items() if text is None
        ]
        upsertions = [_credential(user, name, text) for name, text in changes.items() if text is not None]
        # A request may name a user only once. With ZooKeeper, one command could set both mechanisms.
        for deletion in deletions:
            check_all(client.send(scram.AlterUserScramCredentialsRequest([deletion], [])).results)
        for upsertion in upsertions:
            check_all(client.send(scram.AlterUserScramCredentialsRequest([], [upsertion])).results)


def _credential(user: str, name: str, text: str) -> scram.ScramCredentialUpsertion:
    mechanism, salt = MECHANISMS[name], random_salt()
    fields = re.fullmatch(r"(?:iterations=([0-9]{1,9}),)?password=(.+)", text)
    if fields is None:
        raise Failure(f"write the credential as {name}=[password=SECRET] or {name}=[iterations=4096,password=SECRET]")
    iterations = int(fields[1] or DEFAULT_ITERATIONS)
    if not mechanism.min_iterations <= iterations <= mechanism.max_iterations:
        raise Failure(f"{name} needs from {mechanism.min_iterations} to {mechanism.max_iterations} iterations")
    salted = mechanism.salted_password(fields[2], salt, iterations)
    return scram.ScramCredentialUpsertion(user, mechanism.type, iterations, salt, salted)


def _alter_quotas(client: Client, entity: Entity, changes: dict[str, str | None]) -> None:
    if deleted := {name for name, text in changes.items() if text is None}:
        existing = {value.key for entry in find_quotas(client, entity) for value in entry.values}
        if unset := deleted - existing:
            raise Failure(f"Invalid config(s): {','.join(sorted(unset))}")
    operations = []
    for name, text in changes.items():
        try:
            operations.append(quotas.OpData(name, 0.0 if text is None else float(text), remove=text is None))
        except ValueError:
            raise Failure(f"{name} is not a quota with a number as its value, and not a SCRAM mechanism") from None
    parts = [quotas.EntityData(_WIRE_TYPES[kind], name or None) for kind, name in entity.items()]
    check_all(client.send(quotas.AlterClientQuotasRequest([quotas.EntryData(parts, operations)])).entries)


def find_quotas(client: Client, entity: Entity) -> list[EntryData]:
    components = [
        ComponentData(
            _WIRE_TYPES[kind], {None: _MATCH_ANY, DEFAULT: _MATCH_DEFAULT}.get(name, _MATCH_NAME), name or None
        )
        for kind, name in entity.items()
    ]
    response = client.send(DescribeClientQuotasRequest(components, strict=True))
    check_all([response])
    return list(response.entries or ())


def describe(client: Client, entity: Entity) -> None:
    for entry in find_quotas(client, entity):
        names = {part.entity_type: part.entity_name for part in entry.entity}
        owner = ", ".join(
            f"the default {label}" if names[kind] is None else f"{label} '{names[kind]}'"
            for kind, label in _LABELS.items()
            if kind in names
        )
        values = ", ".join(sorted(f"{value.key}={java_double(value.value)}" for value in entry.values))
        print(f"Quota configs for {owner} are {values}")
    if entity.keys() == {"users"} and (user := entity["users"]) != DEFAULT:
        response = client.send(DescribeUserScramCredentialsRequest(None if user is None else [UserName(user)]))
        results = [result for result in response.results if result.error_code != ErrorCode.RESOURCE_NOT_FOUND]
        check_all([response, *results])
        mechanisms = {mechanism.type: name for name, mechanism in MECHANISMS.items()}
        for result in results:
            values = ", ".join(
                sorted(f"{mechanisms[info.mechanism]}=iterations={info.iterations}" for info in result.credential_infos)
            )
            print(f"SCRAM credential configs for user-principal '{result.user}' are {values}")
