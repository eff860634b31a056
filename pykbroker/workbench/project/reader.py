"""Reads pykbroker.toml, and checks it against the tables in keys.py. All front ends use read_project()."""

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER, TOPIC
from pykbroker.broker.config.sources.setting import escaped
from pykbroker.broker.metadata import topic_names
from pykbroker.text.near_names import closest
from pykbroker.workbench.project import configs, document
from pykbroker.workbench.project.document import Float, Mistake, Place, Table, spelled
from pykbroker.workbench.project.keys import PROJECT_KEYS, RECORDS_KEYS, ROW_KEYS, SERVICE_KEYS, TOPIC_KEYS, Key
from pykbroker.workbench.project.model import DeclaredTopic, Generation, Project, RecordsFile
from pykbroker.workbench.project.model import ProjectError as ProjectError
from pykbroker.workbench.project.notices import notices_in
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.serde.data_types import DataType, TopicTypes, parse_type

_RESERVED_TOPICS = {
    *topic_names.INTERNAL_TOPICS,
    topic_names.CLUSTER_METADATA_TOPIC,
    topic_names.SCHEMAS_TOPIC,
    topic_names.PROJECT_TOPIC,
}
_PORT_OPTIONS = {"port": "kafka", "http_port": "http", "registry_port": "registry"}
_STREAMS_ENDINGS = ("-changelog", "-repartition")
_NOT_FOR_INPUT = {"lines": ROW_KEYS, "binary": (*ROW_KEYS, "key_separator"), "records": (*ROW_KEYS, "key_separator")}
_CONFIG_HEADER = r"(?m)^[ \t]*\[ *topics *\. *([\w-]+) *\. *config *\]"


def read_project(path: str | os.PathLike[str], *, only_types: bool = False) -> Project:
    """Reads a project file, and checks that the files that it names exist. Raises ProjectError.

    With `only_types`, the other keys of its topics are ignored.
    """
    file = Path(path).absolute()
    with _naming(file):
        return _project(file, only_types)


def read_project_service(path: str) -> Service | None:
    """Reads only the file's [service], for a broker that does not start from the file. Raises ProjectError."""
    with _naming(file := Path(path)):
        content = document.parse(document.read_text(file))
        # The unknown keys stay, so that a misspelt [service] is rejected.
        own = {name: value for name, value in content.items() if name == "service" or name not in PROJECT_KEYS}
        values = _table(own, PROJECT_KEYS, (), file.parent)
        return _service(values["service"]) if values else None


def read_schema_keys(file: Path) -> Project:
    """Reads only the keys for schemas, because another release may have written the file. Raises ProjectError.

    The folders of `proto_path` need not exist. A subject whose file is missing is left out, as it may be generated.
    """
    with _naming(file):
        content, folder = document.parse(document.read_text(file)), file.parent
        _drop_missing_subjects(content, folder)
        keys = {name: PROJECT_KEYS[name] for name in ("schemas", "subjects", "compatibility")}
        keys["proto_path"] = PROJECT_KEYS["proto_path"]._replace(kind="list")
        values = _table({name: content[name] for name in keys if name in content}, keys, (), folder)
        included = [document.with_slashes(text, ("proto_path",)) for text in values.get("proto_path", ())]
    return Project(file, None, values.get("schemas"), {}, {})._replace(
        compatibility=values.get("compatibility", "").upper() or None,
        proto_path=tuple(folder / os.path.expanduser(text) for text in included),
        subjects=values.get("subjects", {}),
    )


def _drop_missing_subjects(content: dict[str, Any], folder: Path) -> None:
    if isinstance(content.get("subjects"), dict):
        mapped = ((name, str(text).replace("\\", "/")) for name, text in document.flattened(content["subjects"]))
        content["subjects"] = {name: text for name, text in mapped if os.path.lexists(folder / text)}


def read_service(table: Mapping[str, Any], base: Service | None = None) -> Service:
    """Checks a declaration that is written in Python. Its keys override those of `base`. Raises ValueError."""
    merged = {**{name: getattr(base, name) for name in SERVICE_KEYS if base}, **table}
    values = {str(name): list(each) if isinstance(each, tuple | set) else each for name, each in merged.items()}
    try:
        return _service(_table(values, SERVICE_KEYS, ("service",), Path()))
    except Mistake as mistake:
        raise ValueError(str(mistake)) from None


@contextmanager
def _naming(file: Path) -> Iterator[None]:
    try:
        yield
    except Mistake as mistake:
        raise ProjectError(escaped(f"{file}: {mistake}")) from None
    except RecursionError:
        raise ProjectError(f"{file}: its tables or lists are nested too deeply") from None


def _project(path: Path, only_types: bool) -> Project:
    text = document.read_text(path)
    content = document.parse(text)
    if isinstance(content.get("topics"), dict):
        _reject_unquoted_topics(content["topics"], text)
        for name, table in content["topics"].items():
            if only_types and isinstance(table, dict):
                content["topics"][name] = {key: table[key] for key in ("key_type", "value_type") if key in table}
    if only_types:  # a fresh clone lacks the generated files
        _drop_missing_subjects(content, path.parent)
        if isinstance(folders := content.get("proto_path"), list):
            content["proto_path"] = [text for text in folders if (path.parent / str(text)).expanduser().is_dir()]
    values = _table(content, PROJECT_KEYS, (), path.parent)
    version, tables = values.get("kafka_version"), values.get("topics", {})
    settings, broker = configs.read_settings(values.get("settings", {}), version, path.parent)
    _check_topic_names(tables)
    topics = {name: _topic(table, ("topics", name), broker, path) for name, table in tables.items()}
    service = _service(values["service"]) if "service" in values else None
    notices = tuple(escaped(f"{path}: {notice}") for notice in notices_in(content))
    level, ports = values.get("compatibility", "").upper() or None, _ports(values.get("ports", {}), settings)
    schemas, proto_path, subjects = values.get("schemas"), values.get("proto_path", ()), values.get("subjects", {})
    return Project(path, version, schemas, settings, topics, service, notices, level, ports, proto_path, subjects)


def _ports(ports: dict[str, int], settings: Mapping[str, str]) -> dict[str, int]:
    if "kafka" in ports and "listeners" in settings:
        raise Mistake(("ports", "kafka"), "cannot be combined with the setting listeners")
    names: dict[int, str] = {}
    for name, port in ports.items():
        if port and names.setdefault(port, name) != name:
            raise Mistake(("ports", name), f"is the same as {names[port]}: give each its own port")
    return ports


def _service(values: Table) -> Service:
    if values.keys().isdisjoint(("groups", "writes")):
        raise Mistake(("service",), 'needs groups or writes, because mishaps apply only to those; "*" matches any name')
    return Service(**values)


# Any table


def _table(table: Any, keys: Mapping[str, Key], place: Place, folder: Path) -> Table:
    """Returns the converted values. Leaves out a key that is false or an empty list."""
    if not isinstance(table, dict):
        raise Mistake(place, f"must be a table: write [{spelled(place)}], and its keys in the lines below")
    for name, value in table.items():
        if name not in keys or isinstance(value, dict):
            _reject_misplaced_config(next(document.flattened({name: value}))[0], keys, place)
        if name not in keys:
            raise _unknown_key(name, value, keys, place)
    values = {name: _value(value, keys[name], (*place, name), folder) for name, value in table.items()}
    values = {name: value for name, value in values.items() if value is not False and value != ()}
    for name in values:
        if rivals := [other for other in keys[name].excludes if other in values]:
            raise Mistake((*place, name), f"cannot be combined with {rivals[0]}")
        if keys[name].needs and values.keys().isdisjoint(keys[name].needs):
            raise Mistake((*place, name), f"needs {' or '.join(keys[name].needs)}{_plural_advice(name, keys)}")
    return values


def _plural_advice(name: str, keys: Mapping[str, Key]) -> str:
    return f"; did you mean {name}s?" if f"{name}s" in keys else ""


def _value(value: Any, key: Key, place: Place, folder: Path) -> Any:
    match key.kind, value:
        case "string", str() if key.choices:
            if value.lower() in key.choices:
                return value.lower()
        case "string", str() if value:
            return value
        case "integer", int() if not isinstance(value, bool) and key.limits[0] <= value <= key.limits[1]:
            return value
        case ("boolean", bool()) | ("broker" | "topic", dict()):
            return value
        case "list", str():
            return (value,)
        case "list", list() if all(isinstance(entry, str) for entry in value):
            return tuple(value)
        case "path", str() if value:
            return _path(value, place, folder)
        case "folders", str() if value:
            return (_folder(value, place, folder),)
        case "folders", list() if all(entry and isinstance(entry, str) for entry in value):
            return tuple(_folder(entry, place, folder) for entry in value)
        case "files", dict():
            return _files(value, key, place, folder)
        case "rules", dict():
            return _rules(value, place)
        case ("version", str(text)) | ("version", Float(text)):
            return _version(text, place)
        case "table", _:
            return _table(value, key.keys or {}, place, folder)
        case "tables", dict():
            return {name: _table(table, key.keys or {}, (*place, name), folder) for name, table in value.items()}
        case "tables", _:
            raise Mistake(place, f"must have a table for each name: write [{spelled(place)}.NAME]")
    raise Mistake(place, f"must be {_expected(key)}, as in {place[-1]} = {key.example}")


def _expected(key: Key) -> str:
    if key.choices:
        return f"one of {', '.join(key.choices)}"
    return {
        "string": "a string that is not empty",
        "list": "a list of strings",
        "integer": f"a whole number from {key.limits[0]} to {key.limits[1]} without quotes",
        "boolean": "true or false without quotes",
        "path": "one path",
        "folders": "a list of folders",
        "version": "a Kafka release",
    }.get(key.kind, "a table")


def _version(text: str, place: Place) -> str:
    from pykbroker.protocol.releases.release import release_of

    try:
        return str(release_of(text))
    except ValueError as error:
        raise Mistake(place, f"{text!r:.40}: {error}") from None


def _path(text: str, place: Place, folder: Path) -> Path:
    """Returns the path of a file or folder that exists."""
    path = folder / os.path.expanduser(document.with_slashes(text, place))
    try:
        path.stat()
    except FileNotFoundError:
        similar = closest(path.name, os.listdir(path.parent)) if os.access(path.parent, os.R_OK) else []
        advice = f"did you mean {similar[0]}?" if similar else "paths are relative to the project file"
        raise Mistake(place, f"{path} does not exist; {advice}") from None
    except OSError as error:
        raise Mistake(place, f"cannot read {path}: {error.strerror}") from None
    return path


def _folder(text: str, place: Place, folder: Path) -> Path:
    if not (path := _path(text, place, folder)).is_dir():
        raise Mistake(place, f"{path} is not a folder")
    return path


def _files(table: Table, key: Key, place: Place, folder: Path) -> dict[str, Path]:
    files: dict[str, Path] = {}
    for name, text in document.flattened(table):
        own = (*place, name)
        if name in files:
            raise Mistake(own, "is given twice: remove one")
        if name in PROJECT_KEYS and not os.path.isfile(folder / str(text)):
            raise Mistake(own, f"it is a key of the project; {configs.MOVE_UP}")
        if not (isinstance(text, str) and (path := _path(text, own, folder)).is_file()):
            raise Mistake(own, f"must be the path of one file, as in {place[-1]} = {key.example}")
        files[name] = path
    return files


def _rules(table: Table, place: Place) -> dict[str, str]:
    rules: dict[str, str] = {}
    for name, value in document.flattened(table):
        if name in rules:
            raise Mistake((*place, name), "is given twice: remove one")
        match value:
            case str():
                rules[name] = value
            case int():
                rules[name] = str(value).lower()
            case Float(text) if text[-1].isdigit():
                rules[name] = text.removeprefix("+")
            case _:
                raise Mistake((*place, name), 'must be a number, true, false or a rule in quotes, such as "DE,FR"')
    return rules


def _reject_misplaced_config(name: str, keys: Mapping[str, Key], place: Place) -> None:
    config = configs.dotted(name)
    if "config" in keys and config in TOPIC:
        raise Mistake((*place, name), f'it is a topic config: write config = {{ "{config}" = ... }}')
    if "settings" in keys and config in BROKER:
        raise Mistake((*place, name), f'it is a broker setting: write "{config}" below [settings]')


def _unknown_key(name: str, value: Any, keys: Mapping[str, Key], place: Place) -> Mistake:
    similar = closest(name, keys) or [key for key in keys if key[:4] == name[:4].lower()]
    if keys is TOPIC_KEYS and isinstance(value, dict):
        advice = f"did you mean config? Or, {_quoting_advice((place[-1], name))}"
    elif name in _PORT_OPTIONS:
        advice = f"write {_PORT_OPTIONS[name]} below [ports]"
    elif name in SERVICE_KEYS:
        advice = "move it below [service]"
    elif name in PROJECT_KEYS and not PROJECT_KEYS[name].keys:
        advice = configs.MOVE_UP + (f", or write {similar[0]}" if similar else "")
    elif similar:
        advice = f"did you mean {similar[0]}?"
    elif name in TOPIC_KEYS:
        advice = "move it below [topics.NAME]"
    else:
        advice = f"the valid keys are {', '.join(keys)}"
    return Mistake((*place, name), f"unknown key; {advice}")


# Topics


def _reject_unquoted_topics(topics: Table, text: str) -> None:
    """Rejects [topics.shop.orders]. A guess could be wrong, because TOML also makes a table `shop` of it."""
    with_config_header = set(re.findall(_CONFIG_HEADER, text))
    for name, table in topics.items():
        for key, value in table.items() if isinstance(table, dict) else ():
            is_empty_config = key == "config" and value == {}
            if key == "generate" or (is_empty_config and name not in with_config_header):
                continue
            if parts := _nested_topic(value, (name, key)):
                advice = _quoting_advice(parts)
                if is_empty_config:
                    advice += "; otherwise remove the empty table"
                elif parts[1:] == ("config",):
                    own = next(inner for inner in value if _is_topic_key(inner, value[inner]))
                    advice += f"; otherwise move {own} up to [{spelled(('topics', name))}]"
                raise Mistake(("topics", *parts), advice)


def _quoting_advice(parts: Place) -> str:
    return f"for a topic with a dot in its name, write [{spelled(('topics', '.'.join(parts)))}]"


def _nested_topic(table: Any, parts: Place) -> Place | None:
    """Returns the place of the first table that is empty or has a key of a topic."""
    if not isinstance(table, dict):
        return None
    if not table or any(_is_topic_key(name, value) for name, value in table.items()):
        return parts
    return next(filter(None, (_nested_topic(value, (*parts, name)) for name, value in table.items())), None)


def _is_topic_key(name: str, value: Any) -> bool:
    # The options of a records file do not count, because `compression` also begins the names of configs.
    is_table = name in ("config", "generate")
    return name in TOPIC_KEYS and name not in RECORDS_KEYS and isinstance(value, dict) == is_table


def _check_topic_names(names: Iterable[str]) -> None:
    unified: dict[str, str] = {}
    for name in names:
        place = ("topics", name)
        if reason := topic_names.why_invalid(name[: topic_names.MAX_NAME_LENGTH + 1]):
            raise Mistake(place, reason)
        if name in _RESERVED_TOPICS:
            raise Mistake(place, "the broker creates this topic itself, so leave it out")
        if (other := unified.setdefault(topic_names.unify_collision_characters(name), name)) != name:
            raise Mistake(place, f"collides with {other}, because Kafka treats . and _ alike")


def _topic(values: Table, place: Place, broker: BrokerConfig, path: Path) -> DeclaredTopic:
    folder = path.parent
    config = configs.read_topic_config(values.get("config", {}), (*place, "config"), broker)
    types = TopicTypes(*(_type(values.get(name), (*place, name), folder) for name in ("key_type", "value_type")))
    records = _records_file(values, place, types, path) if values.keys() & {"records", "generate"} else None
    partitions, replicas = values.get("partitions"), values.get("replication_factor")
    plain = tuple(role for role in ("key", "value") if values.get(f"{role}_type", "").lower() == "none")
    has_only_types = bool(any(types) or plain) and not (partitions or replicas or config or records)
    is_left = has_only_types and place[-1].endswith(_STREAMS_ENDINGS)
    return DeclaredTopic(partitions, replicas, config, records, types, values.get("partitioner"), plain, is_left)


def _type(text: str | None, place: Place, folder: Path) -> DataType | None:
    try:
        declared = parse_type(text or "none", is_key=place[-1] == "key_type")
    except ValueError as error:
        raise Mistake(place, str(error)) from None
    if declared is None or declared.kind != "file":
        return declared
    return declared._replace(name=str(_path(declared.name, place, folder)))


def _records_file(values: Table, place: Place, types: TopicTypes, project: Path) -> RecordsFile:
    from pykbroker.workbench.project.read_options import read_options

    options = {name: values[name] for name in values.keys() & RECORDS_KEYS.keys()}
    if "generate" in values:  # its rules are checked with the schemas
        options["generate"] = Generation(values["generate"], values["count"])
    file = RecordsFile(values.get("records", project), place[-1], types=types, **options)
    if file.generate:
        return file
    if not file.path.is_file():
        raise Mistake((*place, "records"), f"{file.path} is not a regular file")
    if file.key_schema and not file.has_keys:
        raise Mistake((*place, "key_schema"), "needs key or fixed_key or key_separator")
    for name in _NOT_FOR_INPUT.get(file.input, ("key_separator",)) if file.input else ():
        if name in values:
            raise Mistake((*place, name), f'cannot be combined with input = "{file.input}"')
    if not all(name.strip() and sign for name, sign, _ in (entry.partition("=") for entry in file.header)):
        raise Mistake((*place, "header"), "each entry must be NAME=VALUE")
    if file.partition is not None and "partitions" in values and file.partition >= values["partitions"]:
        raise Mistake((*place, "partition"), f"the topic's last partition is {values['partitions'] - 1}")
    try:
        read_options(file)
    except ValueError as error:
        raise Mistake(place, str(error)) from None
    return file
