"""Generates protocol/enums.py from enums.spec: enums, the attributes of their members, and sets."""

import json
import re
from pathlib import Path
from typing import NamedTuple

from tools.generate.messages import header
from tools.generate.notation import SpecError

Scalar = str | int | bool
NUMBERS = ("code", "id", "value", "type")
WORD = re.compile(r'"(?:[^"\\]|\\.)*"|\S+')
# Columns that are not generated because they are redundant, such as the UNKNOWN flag or the name in lower case.
SILENT = frozenset(
    (
        "isUnknown", "controlRecordKeySize", "toLowerCaseString", "rate", "highestSupportedVersion",
        "lowestSupportedVersion",
    )
)  # fmt: skip

# Only the enums that the code uses are generated, because creating the others would delay a broker's first request.
USED = frozenset(
    (
        "AclOperation", "AclPermissionType", "AlterConfigOp", "ConfigResourceType", "ConfigSource", "ConfigType",
        "CoordinatorType", "ElectionType", "PatternType", "ResourceType", "ScramMechanism", "TransactionState",
        "UpgradeType",
    )
)  # fmt: skip


class Enum(NamedTuple):
    kafka_name: str
    name: str  # the name in Python
    columns: list[str]
    members: list[tuple[str, dict[str, Scalar]]]

    @property
    def number(self) -> str | None:
        """The column that is the member's number, if it has one."""
        return next((column for column in self.columns if column in NUMBERS), None)


class Table(NamedTuple):
    """A `sets` section (member → words) or a `constants` section (name → scalar) of enums.spec."""

    kafka_name: str
    name: str
    rows: dict[str, list[Scalar]]


class EnumSpecs(NamedTuple):
    enums: list[Enum]
    sets: list[Table]
    constants: list[Table]


def scalar(word: str) -> Scalar:
    try:
        value = json.loads(word)
    except ValueError:
        return word
    if isinstance(value, str | int | bool):
        return value
    raise SpecError(f"{word} is no scalar")


def parse_enums(text: str) -> EnumSpecs:
    specs = EnumSpecs([], [], [])
    kind = ""
    for line in text.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        words = WORD.findall(line)
        if line.startswith(" "):
            add_row(specs, kind, words)
            continue
        kind, kafka_name = words[:2]
        name = words[3] if words[2:3] == ["as"] else kafka_name
        if kind == "enum":
            specs.enums.append(Enum(kafka_name, name, words[words.index(":") + 1 :], []))
        elif kind in ("sets", "constants"):
            (specs.sets if kind == "sets" else specs.constants).append(Table(kafka_name, name, {}))
        else:
            raise SpecError(f"enums.spec: {line}")
    return specs


def add_row(specs: EnumSpecs, kind: str, words: list[str]) -> None:
    if kind == "enum":
        enum = specs.enums[-1]
        cells = zip(enum.columns, words[1:], strict=True)
        enum.members.append((words[0], {column: scalar(word) for column, word in cells if word != "-"}))
    else:
        table = specs.sets[-1] if kind == "sets" else specs.constants[-1]
        table.rows[words[0]] = [scalar(word) for word in words[1:]]


def generate(specs: Path) -> dict[str, str]:
    parsed = parse_enums((specs / "enums.spec").read_text(encoding="utf-8"))
    lines = [
        header("protocol_specs/enums.spec").rstrip(),
        '"""Kafka\'s enums under Kafka\'s names. To get another one of the spec, add it to USED in the generator."""',
        "",
        "from enum import IntEnum",
        "from typing import Final",
    ]
    for enum in parsed.enums:
        if enum.name in USED:
            lines += emit_enum(enum)
    for table in parsed.sets:
        lines += ["", "", f"{table.name.upper()}: Final = {{"]
        for name, words in table.rows.items():
            lines += [f"    ResourceType.{name}: frozenset(", "        {"]
            lines += [f"            AclOperation.{word}," for word in words]
            lines += ["        }", "    ),"]
        lines.append("}")
    return {"pykbroker/protocol/enums.py": "\n".join(lines) + "\n"}


def emit_enum(enum: Enum) -> list[str]:
    number = enum.number
    if number is None:
        raise SpecError(f"enums.spec: {enum.name} cannot be generated, because its members have no numbers")
    lines = ["", "", f"class {enum.name}(IntEnum):"]
    if enum.kafka_name != enum.name:
        lines += [f'    """{enum.kafka_name} in Kafka."""', ""]
    lines += [f"    {name} = {literal(values[number])}" for name, values in enum.members]
    for column in enum.columns:
        if column in (number, *SILENT):
            continue
        rows = [(name, values[column]) for name, values in enum.members if column in values]
        lines += ["", "", f"{constant(enum.name)}_{constant(column)}: Final = {{"]
        lines += [f"    {enum.name}.{name}: {literal(value)}," for name, value in rows]
        lines.append("}")
    return lines


def constant(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).upper()


def literal(value: Scalar) -> str:
    return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)
