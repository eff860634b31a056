"""Loads Kafka's recorded responses from the `answers.json.gz` in the directory of each dialogue module."""

import gzip
import json
from pathlib import Path
from types import ModuleType
from typing import Any

from tests.broker.coordinator.group import dialogues as classic_dialogues
from tests.broker.coordinator.group.consumer import dialogues as consumer_dialogues
from tests.broker.coordinator.group.dialogues import DIALOGUES
from tests.broker.coordinator.group.streams import dialogues as streams_dialogues

DIALOGUE_MODULES: tuple[ModuleType, ...] = (classic_dialogues, consumer_dialogues, streams_dialogues)

Lines = list[dict[str, Any]]


def answers_file(module: ModuleType) -> Path:
    return Path(str(module.__file__)).with_name("answers.json.gz")


def names_in(module: ModuleType) -> list[str]:
    return [name for name, function in DIALOGUES.items() if function.__module__ == module.__name__]


def read_answers(module: ModuleType) -> dict[str, Lines]:
    """Returns the recorded responses by dialogue name."""
    answers: dict[str, Lines] = json.loads(gzip.decompress(answers_file(module).read_bytes()))
    return answers


ANSWERS: dict[str, Lines] = {name: lines for module in DIALOGUE_MODULES for name, lines in read_answers(module).items()}
