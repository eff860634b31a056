"""The parser of every command: a mistake is told in one line, with what was probably meant."""

import os
from argparse import ArgumentParser, Namespace, RawDescriptionHelpFormatter
from typing import Any, NoReturn

from pykbroker.cli.main import COMPLETING

MISUSED = 2
_UNKNOWN = "unrecognized arguments: "


class Parser(ArgumentParser):
    """`prog`: what people type before the arguments."""

    def __init__(self, prog: str, description: str, epilog: str | None = None) -> None:
        super().__init__(prog=prog, description=description, epilog=epilog, formatter_class=RawDescriptionHelpFormatter)

    def parse_in_any_order(self, arguments: list[str]) -> Namespace:
        """Options may stand between plain words. For that argparse hides the words a while, also from completion."""
        return self.parse_args(arguments) if COMPLETING in os.environ else self.parse_intermixed_args(arguments)

    def print_help(self, file: Any = None) -> None:
        """Completion reaches a command's parser by --help, which runs nothing."""
        if COMPLETING in os.environ:
            from pykbroker.cli.daily.completion import complete

            complete(self)
        super().print_help(file)

    def error(self, message: str) -> NoReturn:
        if message.startswith(_UNKNOWN):
            from pykbroker.cli.words import about_arguments

            options = [option for action in self._actions for option in action.option_strings]
            hint = about_arguments(message.removeprefix(_UNKNOWN), options)
            message = f"{message}; {hint}" if hint else message
        self.exit(MISUSED, f"{self.prog.removesuffix(' serve')}: {message} ({self.prog} --help tells all options)\n")
