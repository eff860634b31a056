"""kafka-configs. Kafka: ConfigCommand."""

import re
from argparse import Namespace
from collections.abc import Callable, Mapping
from typing import Any

from pykbroker.broker.config.known_names import REMOVED
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.scripts.command import Script, connect, read_properties
from pykbroker.cli.scripts.entity import DEFAULT, Entity
from pykbroker.protocol.enums import ConfigResourceType, ConfigSource
from pykbroker.protocol.messages.describe_configs import (
    DescribeConfigsResourceResult,
)
from pykbroker.protocol.messages.list_config_resources import ListConfigResourcesRequest
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import BrokerError, check_all

# Maps an entity type to its resource type, and to the source of the configs that are set for one entity.
_RESOURCES = {
    "topics": (ConfigResourceType.TOPIC, ConfigSource.TOPIC_CONFIG),
    "brokers": (ConfigResourceType.BROKER, ConfigSource.DYNAMIC_BROKER_CONFIG),
    "groups": (ConfigResourceType.GROUP, ConfigSource.GROUP_CONFIG),
}
_QUOTA_TYPES = ("users", "clients", "ips")
_TYPES = (*_RESOURCES, *_QUOTA_TYPES)
_JAVA_SOURCES = {ConfigSource.TOPIC_CONFIG: "DYNAMIC_TOPIC_CONFIG", ConfigSource.GROUP_CONFIG: "DYNAMIC_GROUP_CONFIG"}
_OLD_SEGMENT_BYTES = range(14, 2**20)


def main(script: Script) -> None:
    script.add_connection(zookeeper=True)
    script.add_actions("--describe", "--alter")
    script.add_list("--entity-type", choices=_TYPES)
    script.add_list("--entity-name", dest="names", metavar="NAME")
    script.add_argument("--entity-default", dest="names", action="append_const", const=DEFAULT)
    for kind in _TYPES:
        script.add_argument(f"--{kind[:-1]}", dest=kind, metavar="NAME")
        if kind not in ("topics", "groups"):
            script.add_argument(f"--{kind[:-1]}-defaults", dest=kind, action="store_const", const=DEFAULT)
    script.add_argument("--add-config", metavar="NAME=VALUE,NAME=[VALUE,VALUE]")
    script.add_argument("--add-config-file", metavar="FILE")
    script.add_list("--delete-config", metavar="NAME,NAME")
    script.add_flags("--all", "--force")
    options = script.parse()
    entity, changes = _entity(options), _changes(options)
    kind, name = next(iter(entity.items()))
    if options.alter and None in entity.values():
        raise Failure("--alter needs --entity-name or --entity-default for each --entity-type")
    if options.alter != bool(changes):
        raise Failure("--alter needs --add-config, --add-config-file or --delete-config, and --describe takes none")
    with connect(options) as client:
        if kind in _QUOTA_TYPES:
            from pykbroker.cli.scripts import users

            if options.alter:
                users.alter(client, entity, changes)
            else:
                users.describe(client, entity)
        elif options.describe:
            _describe(client, kind, name, with_defaults=options.all)
        elif not (kind == "brokers" and name and script.environment.readvertise(client, name, changes)):
            resource = _RESOURCES[kind][0]
            with_old_configs(changes, lambda sent: admin.alter_configs(client, resource, name or DEFAULT, sent))
    if options.alter:
        changed = f"config for {kind[:-1]} {name}" if name else f"default config for {kind} in the cluster"
        print(f"Completed updating {changed}.")


def _entity(options: Namespace) -> Entity:
    entity: Entity = {kind: name for kind in _TYPES if (name := getattr(options, kind)) is not None}
    if entity and (options.entity_type or options.names):
        raise Failure("--entity-type and --entity-name cannot be used with options such as --topic or --user")
    if len(options.names) > len(set(options.entity_type)):
        raise Failure("each --entity-name or --entity-default needs its own --entity-type")
    entity |= dict.fromkeys(options.entity_type) | dict(zip(options.entity_type, options.names, strict=False))
    if not entity:
        raise Failure("At least one entity type must be specified")
    if len(entity) > 1 and entity.keys() != {"users", "clients"}:
        raise Failure("Only 'users' and 'clients' entity types may be specified together")
    if DEFAULT in (entity.get("topics"), entity.get("groups")):
        raise Failure("topics and groups have no default entity: give a name")
    if (broker := entity.get("brokers")) and not re.fullmatch(r"[0-9]{1,9}", broker):
        raise Failure(f"The entity name for brokers must be a valid integer broker id, but it is: {broker}")
    return entity


def _changes(options: Namespace) -> dict[str, str | None]:
    """Returns the new value of each config, or None for a config to delete."""
    changes: dict[str, str | None] = dict(read_properties(options.add_config_file))
    for entry in filter(str.strip, re.split(r",(?![^\[]*\])", options.add_config or "")):
        name, equals, value = map(str.strip, entry.partition("="))
        if not (name and equals):
            raise Failure('--add-config takes "name=value,name=value". Put a value that has commas in [brackets]')
        changes[name] = value.removeprefix("[").removesuffix("]") if value.startswith("[") else value
    for name in filter(None, map(str.strip, ",".join(options.delete_config).split(","))):
        if changes.get(name) is not None:
            raise Failure(f"{name} cannot be both added and deleted")
        changes[name] = None
    return changes


def with_old_configs(configs: Mapping[str, str | None], send: Callable[[Any], object]) -> None:
    """Sends the configs. If the broker rejects one that Kafka 3 accepted, warns and sends them again, corrected."""
    remaining = dict(configs)
    while True:
        try:
            send(remaining)
        except BrokerError as error:
            if not _correct_old_config(remaining, error.detail or ""):
                raise
        else:
            return


def _correct_old_config(configs: dict[str, str | None], rejection: str) -> bool:
    """Removes or replaces the config that `rejection` names. Returns False if Kafka 3 rejected it too."""
    for name, value in configs.items():
        if f"log.{name}" in REMOVED and rejection.endswith(f"Unknown topic config name: {name}"):
            remark(f"Warning: Kafka 4 no longer has the topic config {name}; ignoring it")
            del configs[name]
            return True
        is_size = name in ("segment.bytes", "log.segment.bytes") and f"configuration {name}:" in rejection
        if is_size and value and re.fullmatch("[0-9]{1,9}", value) and int(value) in _OLD_SEGMENT_BYTES:
            remark(f"Warning: Kafka 4 no longer accepts {name}={value}; using {_OLD_SEGMENT_BYTES.stop}")
            configs[name] = str(_OLD_SEGMENT_BYTES.stop)
            return True
    return False


def describe_configs(client: Client, kind: ConfigResourceType, name: str) -> list[DescribeConfigsResourceResult]:
    result = client.retry(lambda: admin.describe_configs(client, kind, name, with_synonyms=True))
    check_all([result])
    return list(result.configs)


def _existing(client: Client, kind: str) -> list[str]:
    if kind == "topics":
        return sorted(topic.name or "" for topic in client.metadata().topics)
    if kind == "brokers":
        return [*(str(broker.node_id) for broker in client.metadata([]).brokers), DEFAULT]
    from pykbroker.cli.client import group_facts

    response = client.send(ListConfigResourcesRequest([ConfigResourceType.GROUP]))
    check_all([response])
    return sorted({*group_facts.listed(client), *(resource.resource_name for resource in response.config_resources)})


def _describe(client: Client, kind: str, wanted: str | None, *, with_defaults: bool) -> None:
    resource_type, own_source = _RESOURCES[kind]
    existing = _existing(client, kind)
    if wanted is not None and wanted not in existing:
        print(f"The {kind[:-1]} '{wanted}' doesn't exist and doesn't have dynamic config.")
        return
    for name in existing if wanted is None else [wanted]:
        entries = describe_configs(client, resource_type, name)
        if name == DEFAULT:
            print(f"Default configs for {kind} in the cluster are:")
        else:
            print(f"{'All' if with_defaults else 'Dynamic'} configs for {kind[:-1]} {name} are:")
        for entry in sorted(entries, key=lambda entry: entry.name):
            if with_defaults or name == DEFAULT or entry.config_source == own_source:
                synonyms = ", ".join(f"{_source(other.source)}:{_setting(other)}" for other in entry.synonyms)
                print(f"  {_setting(entry)} sensitive={str(entry.is_sensitive).lower()} synonyms={{{synonyms}}}")


def _setting(entry: Any) -> str:
    return f"{entry.name}={'null' if entry.value is None else entry.value}"


def _source(code: int) -> str:
    return _JAVA_SOURCES.get(ConfigSource(code), ConfigSource(code).name)
