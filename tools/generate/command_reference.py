"""Generates the manual's reference of the commands from their argument parsers.

argparse's own formatter is not used, because its output depends on the Python version and the terminal.
"""

import io
from argparse import SUPPRESS, Action, ArgumentParser
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout, suppress
from unittest.mock import patch

from pykbroker.cli import commands as program
from pykbroker.cli.common.parser import Parser
from pykbroker.cli.serve.directories import default_directory, shown

PAGE = "pykbroker/manual/reference-commands.md"
_INTRODUCTION = """\
<!-- Generated from the argument parsers by `python3 tools/dev.py generate`; do not edit. -->
# Command reference

Every command with its arguments and options, as its `--help` describes them.

Kafka's scripts, such as `pykbroker kafka-topics.sh`, are [listed separately](tutorials.md#the-scripts).

For a guide, see the [contents](contents.md). Default directories are shown as on Linux.

`-c` is a file for `serve`, a topic config for `topics`, and a count for `consume`. For `produce`, `-k` is the key
itself, and `--key` is the field that holds it."""
# A table that would repeat at least this many rows of earlier commands links to those commands instead.
_MIN_SHARED_ROWS = 2


def generate() -> dict[str, str]:
    printed: dict[str, set[str]] = {}
    paragraphs = [_INTRODUCTION, *(paragraph for name in program.NAMES for paragraph in _command(name, printed))]
    text = "\n\n".join(filter(None, paragraphs)) + "\n"
    for name in ("pykbroker-cluster", "pykbroker"):
        text = text.replace(shown(default_directory(name)), f"~/.local/share/{name}")
    return {PAGE: text}


def help_of(main: Callable[..., object], *arguments: object) -> ArgumentParser | str:
    """Calls a command with `--help` among its arguments. Returns its parser, or the text it prints if it has none."""
    printed = io.StringIO()
    with (
        patch.object(Parser, "print_help", autospec=True) as print_help,
        redirect_stdout(printed),
        suppress(SystemExit),
    ):
        main(*arguments)
    return print_help.call_args.args[0] if print_help.called else printed.getvalue()


def _command(name: str, printed: dict[str, set[str]]) -> Iterator[str]:
    """Yields the command's paragraphs. `printed` has the headings and rows of earlier commands, and gets this one's."""
    yield f"## {name}"
    printed[name] = set()
    parser = help_of(program.run, [name, "--help"])
    if isinstance(parser, str):
        yield _block(parser)
        return
    yield f"`{_usage(parser)}`"
    description = parser.description or ""
    yield _block(description) if "\n " in description else description
    for number, group in enumerate(parser._action_groups):
        if actions := list(filter(_is_listed, group._group_actions)):
            # The first two groups are argparse's own, and their titles may be translated.
            title = ("argument", "option")[number] if number < 2 else "option"
            yield from _table(name, f"**{group.title}**" if number >= 2 else "", title, actions, printed)
    for exclusive in parser._mutually_exclusive_groups:
        if printed[name].isdisjoint(map(_row, exclusive._group_actions)):
            continue  # the command that describes these options has the sentence
        options = [f"`{action.option_strings[0]}`" for action in exclusive._group_actions]
        yield f"Only one of {', '.join(options[:-1])} and {options[-1]} may be given."
    yield _block(parser.epilog or "")


def _table(name: str, heading: str, title: str, actions: list[Action], printed: dict[str, set[str]]) -> Iterator[str]:
    """Yields a table of the actions. Those that an earlier command describes in the same words are only named."""
    rows = {_row(action): action for action in actions}
    sources = {line: command for command, lines in reversed(printed.items()) for line in lines}
    shared = [row for row in rows if row in sources]
    if len(shared) < _MIN_SHARED_ROWS:
        shared = []
    own = [row for row in rows if row not in shared]
    printed[name].update([heading, *own])
    if own or heading not in sources:
        yield heading
    if own:
        yield "\n".join([f"| {title} | description |", "|---|---|", *own])
    options = defaultdict(list)
    for row in shared:
        options[sources[row]].append(f"`{'/'.join(rows[row].option_strings)}`")
    yield " ".join(f"As for [`{source}`](#{source}): {', '.join(names)}." for source, names in options.items())


def _is_listed(action: Action) -> bool:
    return action.help != SUPPRESS and "--help" not in action.option_strings


def _usage(parser: ArgumentParser) -> str:
    if parser.usage:
        return parser.usage % {"prog": parser.prog}
    actions = list(filter(_is_listed, parser._actions))
    words = [f"{action.option_strings[0]} {_value(action)}" for action in actions if _is_required_option(action)]
    for action in actions:
        if not action.option_strings:
            form = {"?": "[{}]", "*": "[{} ...]", "+": "{} ..."}.get(str(action.nargs), "{}")
            words.append(form.format(_value(action)))
    if any(action.option_strings and not action.required for action in actions):
        words.append("[options]")
    return " ".join([parser.prog, *words])


def _is_required_option(action: Action) -> bool:
    return bool(action.option_strings) and action.required


def _value(action: Action) -> str:
    """Returns the placeholder for the action's value."""
    if action.metavar:
        return str(action.metavar)
    return "{" + ",".join(map(str, action.choices)) + "}" if action.choices else action.dest.upper()


def _row(action: Action) -> str:
    value = "" if action.nargs == 0 else _value(action)
    if action.option_strings and action.nargs == "?":
        value = f"[{value}]"
    name = f"{', '.join(action.option_strings)} {value}".strip()
    description = " ".join(((action.help or "") % vars(action)).split())
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in (f"`{name}`", description)) + " |"


def _block(text: str) -> str:
    return f"```text\n{text.rstrip()}\n```" if text else ""
