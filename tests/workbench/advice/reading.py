"""Takes the alternatives from a printed message. It knows all spellings, so it also finds another front end's."""

import ast
import re
import shlex
import tomllib
from typing import Any, NamedTuple

_CONFIG = r"(?P<config>[a-z]+(?:\.[a-z]+)+)"
_FORMS = (
    rf'(?:`")?{_CONFIG}(?:=|" = )(?P<to>-?\w+)(?:` (?:to the topic\'s|in the) `config`)?',
    r"`pykbroker (?P<command>[^`]+)`",
    r"project's `(?P<project>\w+)`",
    r"`(?P<text>[^`]+)` in `(?P<field>\w+)`",
    r"`(?P<key>\w+ = [^`]+)`",
    r"`(?P<argument>\w+)=(?P<literal>[^`]+)`",
    r"`(?!consume`)(?P<name>\w+)`",
    r"(?P<empty>empty the topic first)",
    r"(?P<method>\w+\(\))",
    r"(?<![^\s(])(?<!consume )(?P<flag>--[a-z][a-z-]+|-[A-Za-z]\b)",
)
_MENTION = re.compile("|".join(_FORMS))
_TOGETHER = re.compile(r" and (set )?| without |.*(, with|, and use|if you also set) ")
_OF_COMMAND = re.compile(r" with |.* if you give ")


class Mention(NamedTuple):
    """`kind` is "option", "config", "command", "project" or "empty". An option has the value True if none is printed.

    A command's value is the list of its words."""

    kind: str
    name: str
    value: Any


def alternatives(said, spelled):
    """Returns lists of mentions that belong together. `spelled` shows whether the word after a flag is its value."""
    found, last, end = [], [], 0
    while match := _MENTION.search(said, end):
        before, (mention, end) = said[end : match.start()], _mention(match, spelled)
        if before.endswith("dump the topic again with "):
            mention = Mention("command", "consume", [mention.name])
        elif last and (command := last[0][0]).kind == "command" and _OF_COMMAND.fullmatch(before):
            command.value.append(mention.name)
            continue
        elif before.endswith("leave out ") or before == " without ":
            mention = mention._replace(value=None)
        choices = [mention]
        if values := re.match(r" to (\w+(?: or \w+)+)", said[end:]):
            choices = [mention._replace(value=value) for value in values[1].split(" or ")]
        if not (last and _TOGETHER.fullmatch(before)):
            found, last = found + last, [[]]
        last = [[*mentions, choice] for mentions in last for choice in choices]
    return found + last


def _mention(match, spelled):
    """Returns the mention and its end."""
    if match["flag"]:
        text = max([match[0], *(text for text, _ in spelled if match.string.startswith(text, match.start()))], key=len)
        value = shlex.split(text[len(match[0]) + 1 :]) or [True]
        return Mention("option", match["flag"], value[0]), match.start() + len(text)
    if match["config"]:
        mention = Mention("config", match["config"], match["to"])
    elif match["command"]:
        name, *words = shlex.split(match["command"])
        mention = Mention("command", name, words)
    elif match["method"]:
        mention = Mention("command", match["method"], [])
    elif match["project"]:
        mention = Mention("project", match["project"], None)
    elif match["empty"]:
        mention = Mention("empty", "", None)
    elif match["field"]:
        mention = Mention("option", match["field"], match["text"])
    elif match["key"]:
        mention = Mention("option", *tomllib.loads(match["key"]).popitem())
    elif match["argument"]:
        mention = Mention("option", match["argument"], ast.literal_eval(match["literal"]))
    else:
        mention = Mention("option", match["name"], True)
    return mention, match.end()
