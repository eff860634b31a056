"""pykbroker [COMMAND] …: runs the command, or completes a command line for the shell.

Exit codes: 0 success, 1 failure, 2 usage error, 130 interrupted by Ctrl-C.
"""

import atexit
import gc
import os
import sys
from collections.abc import Sequence
from typing import NoReturn

from pykbroker.cli.commands import COMMANDS, COMPLETING, SERVING, run
from pykbroker.system import terminal
from pykbroker.system.exit_codes import INTERRUPTED, exit_with

_GC_THRESHOLD = 50_000  # imports, a poll or a batch keep thousands of objects alive, which are not garbage


def entry_point() -> NoReturn:
    """Runs the command as the whole process, which dies of the signal that has stopped the command."""
    if sys.argv[1:] and sys.argv[1] in COMMANDS.keys() - SERVING:
        _tune_for_a_short_run()
    exit_with(main)


def _tune_for_a_short_run() -> None:
    """Makes garbage collections rare, and on Python 3.15 makes imports lazy. Child processes inherit neither."""
    # Python skips frozen objects when it collects garbage at exit, which saves a tenth of a small command's time.
    atexit.register(gc.freeze)
    gc.set_threshold(_GC_THRESHOLD)
    if sys.version_info >= (3, 15):
        sys.set_lazy_imports_filter(_may_import_lazily)
        sys.set_lazy_imports("all")


def _may_import_lazily(importer: str | None, *_: object) -> bool:
    """Returns false for other libraries, because they may rely on the side effects or the errors of their imports."""
    package = (importer or "").partition(".")[0]
    return package == "pykbroker" or package in sys.stdlib_module_names


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs the command; returns the exit code of the process."""
    terminal.choose_encodings()
    try:
        if COMPLETING in os.environ:
            return _complete()
        return run(list(sys.argv[1:] if arguments is None else arguments))
    except KeyboardInterrupt:  # Ctrl-C came before the broker's signal handlers, or the command needs no cleanup
        return INTERRUPTED


def _complete() -> int:
    from pykbroker.cli.common.parser import ParserReached
    from pykbroker.cli.completion import complete, complete_line

    try:
        return complete_line()
    except ParserReached as reached:
        complete(reached.parser)
    return 0
