"""Tab completion for bash, zsh and fish. The shell script runs pykbroker again, and argcomplete prints the matches."""

import os
import re
from argparse import ArgumentParser, Namespace
from collections.abc import Iterable
from functools import partial
from typing import Any

from pykbroker.cli import commands
from pykbroker.cli.client.arguments.common import VERBS
from pykbroker.cli.common.parser import Parser

_SETUP = """\
bash, in ~/.bashrc:                    eval "$(pykbroker completion bash)"
zsh, in ~/.zshrc after compinit:       eval "$(pykbroker completion zsh)"
fish, in ~/.config/fish/config.fish:   pykbroker completion fish | source"""
_MAX_NAMES = 10


def main(arguments: list[str]) -> int:
    parser = Parser("pykbroker completion", "Prints the script that completes commands, options and names.", _SETUP)
    parser.add_argument(
        "shell", type=str.lower, choices=("bash", "zsh", "fish"), help="print the script for this shell"
    )
    shell = parser.parse_args(arguments).shell
    from argcomplete.shell_integration import shellcode

    print(shellcode(["pykbroker"], shell=shell))
    return 0


def complete_line() -> int:
    """Completes the shell's command line, using the parser of the command on that line."""
    from argcomplete.lexers import split_line

    _, begun, _, words, _ = split_line(os.environ["COMP_LINE"], int(os.environ["COMP_POINT"]))
    first = int(os.environ[commands.COMPLETING])  # the number of the first word that argcomplete parses
    if [*words[first:], begun][0].startswith("-"):
        return commands.run(["serve", "--help"])
    if len(words) <= first:
        return _offer(commands.summaries())
    os.environ[commands.COMPLETING] = str(first + 1)
    if words[first] == "help":
        from pykbroker.cli.help import read_pages

        return _offer(dict.fromkeys(commands.NAMES, "") | {page.name: page.title for page in read_pages()})
    if words[first] == "wire":
        return _offer(["decode", "encode", "show"], "--version")
    return commands.run([words[first], "--help"])  # Parser.print_help raises ParserReached


def _offer(words: Iterable[str], *options: str) -> int:
    parser = ArgumentParser()
    action: Any = parser.add_argument("word")
    action.completer = lambda **_: words
    for option in options:
        parser.add_argument(option)
    complete(parser)
    return 0


def complete(parser: ArgumentParser) -> None:
    """Prints the completions for the shell and exits the process."""
    from argcomplete import autocomplete

    command = parser.prog.removeprefix("pykbroker ")
    if parser.get_default("is_client"):
        actions: list[Any] = parser._actions
        if command in VERBS:
            for _ in range(_MAX_NAMES):
                parser.add_argument("names", action="append")
        for action in actions:
            if not action.option_strings and action.nargs in ("?", "*"):
                action.nargs = 1  # otherwise argparse stops matching positional arguments at the first option
            if action.dest not in ("file", "directory", "config") and not action.choices:
                action.completer = partial(_values, command, action.dest)
    autocomplete(parser, always_complete_options=False)


def _values(command: str, option: str, parsed_args: Namespace, prefix: str = "", **_: Any) -> dict[str, str]:
    words: list[str] = []
    if option in ("topic", "group"):
        words = _names(f"{option}s", parsed_args)
    elif option == "topics":
        words = _names(option, parsed_args)
    elif option in ("schema", "key_schema", "subject"):
        words = _names("schemas", parsed_args)
    elif option in ("offset", "to"):
        words = ["start", "end"]
    elif option in ("set", "unset"):
        from pykbroker.broker.config.definitions import TOPIC

        words = [f"{name}=" if option == "set" else name for name in TOPIC]
    elif option == "names":
        match parsed_args.names or []:
            case []:
                words = [*VERBS[command], *_names(command, parsed_args)]
            case ["reset", _, *_]:
                words = _names("topics", parsed_args)
            case ["register" | "check", *_] | ["diff", _, *_]:
                from argcomplete.completers import FilesCompleter

                words = list(FilesCompleter()(prefix))
            case ["describe" | "alter" | "delete" | "purge" | "reset" | "show" | "diff", *_]:
                words = _names(command, parsed_args)
    return dict.fromkeys(words, "")


def _names(kind: str, options: Namespace) -> list[str]:
    """Returns the topics, groups or subjects to complete, or an empty list if no broker responds."""
    from pykbroker.cli.client.screen import Failure

    try:
        names = _fetch_names(kind, options)
    except (Failure, OSError):
        return []
    # Any client can name a group, so names that could mean something to a shell are not offered.
    return [name for name in names if re.fullmatch(r"[\w.][\w .:@/+-]*", name)]


def _fetch_names(kind: str, options: Namespace) -> list[str]:
    if kind == "schemas":
        from pykbroker.cli.schemas.command import subject_names

        return subject_names(options)
    from pykbroker.cli.client import connection, group_facts, topic_facts

    with connection.connected(options) as kafka:
        return list(topic_facts.find(kafka) if kind == "topics" else group_facts.listed(kafka))
