"""Formats a project as the text of pykbroker.toml."""

import json
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from textwrap import TextWrapper

from pykbroker.text.escaping import one_line
from pykbroker.workbench.project.model import Project

_COMMENT = TextWrapper(120, "# ", "#   ", break_long_words=False, break_on_hyphens=False)


def format_project(project: Project, comments: Iterable[str] = ()) -> str:
    """Returns the file's text, which starts with `comments`. Of a records file, only the path is written."""

    def relative(path: Path | None) -> str | None:
        return None if path is None else path.relative_to(project.path.parent).as_posix()

    blocks = [
        [_COMMENT.fill(one_line(comment)) for comment in comments],
        _pairs({"kafka_version": project.kafka_version, "schemas": relative(project.schemas)}),
        ["[settings]", *_configs(project.settings)] if project.settings else [],
    ]
    for name, topic in project.topics.items():
        records = relative(topic.records.path if topic.records else None)
        own = _pairs({"partitions": topic.partitions, "replication_factor": topic.replication_factor})
        config = [f"config = {{ {', '.join(_configs(topic.config))} }}"] if topic.config else []
        blocks.append([f"[topics.{_key(name)}]", *own, *config, *_pairs({"records": records})])
    return "\n\n".join("\n".join(block) for block in blocks if block) + "\n"


def _pairs(values: Mapping[str, str | int | None]) -> list[str]:
    return [f"{key} = {_literal(value)}" for key, value in values.items() if value is not None]


def _configs(texts: Mapping[str, str]) -> list[str]:
    """Leaves out the quotes of a value only if TOML reads it back as the same text."""
    return [
        f"{_key(name)} = {text if re.fullmatch(r'true|false|0|-?[1-9][0-9]{0,17}', text) else _literal(text)}"
        for name, text in sorted(texts.items())
    ]


def _key(name: str) -> str:
    return name if re.fullmatch(r"[A-Za-z0-9_-]+", name) else _literal(name)


def _literal(value: str | int) -> str:
    # TOML has JSON's escapes, but also forbids a plain DEL character.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", r"\u007f")
