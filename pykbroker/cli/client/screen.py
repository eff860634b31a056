"""Output and prompts of the commands. Results go to standard output, notices and prompts to standard error.

JSON output always escapes control characters and Unicode direction marks.
"""

import re
import sys
from argparse import Namespace
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from pykbroker.broker.config.redaction import redact_text
from pykbroker.cli.common.output import as_json
from pykbroker.system import terminal
from pykbroker.text import words
from pykbroker.text.advice import directed
from pykbroker.text.escaping import one_line
from pykbroker.text.table import align

if TYPE_CHECKING:
    from pykbroker.protocol.error_codes import ErrorCode
    from pykbroker.workbench.state.model import Count


class Failure(Exception):
    """Ends the command. Its text is printed as the error message.

    `code` is the error code of the response about a topic or a group that the text rewords.
    """

    exit_code = 1

    def __init__(self, message: str, *, code: ErrorCode | None = None) -> None:
        super().__init__(message)
        self.code = code


class UsageError(Failure):
    exit_code = 2


def missing(kind: str, name: str, known: Iterable[str]) -> Failure:
    """Returns the error for an unknown name, with a suggestion. `kind` is "topic", "group" or "subject"."""
    from pykbroker.text.near_names import most_similar

    folded = {candidate.lower(): candidate for candidate in known}
    near = most_similar(name.lower(), folded)
    command = "schemas" if kind == "subject" else f"{kind}s"
    advice = f"did you mean {words.name(folded[near])}?" if near else f"`pykbroker {command}` lists them"
    return Failure(f"there is no {kind} {words.name(name)}; {advice}")


def remark(text: str, *, flushes_output: bool = True) -> None:
    if flushes_output:
        with suppress(OSError):  # the flush can fail, because `text` may report that standard output has failed
            sys.stdout.flush()
    over_bar = "\r\x1b[K" if terminal.enable_ansi_escapes(sys.stderr) else ""
    print(over_bar + one_line(redact_text(directed(text))), file=sys.stderr, flush=True)


def warn(warning: str) -> None:
    remark(f"Warning: {words.ended(warning)}")


def result(options: Namespace, text: str, **fields: Any) -> None:
    print(as_json(fields) if options.json else one_line(text))


def figure(number: int | None) -> str:
    return "-" if number is None else f"{number:,}"


def as_cell(count: Count) -> Count:
    """Returns the count as a table shows it. Scripts read a pipe, so there it is a bare number, without "up to".

    The caller must pass the same count to remark_on_cells().
    """
    return count if sys.stdout.isatty() else count._replace(is_exact=True, held_back=0)


def remark_on_cells(counts: Iterable[tuple[str, Count]]) -> None:
    """Prints what as_cell() leaves out to standard error. Each count comes with the name of its topic or group."""
    changed = [(name, count) for name, count in counts if as_cell(count) != count]
    if inexact := [name for name, count in changed if not count.is_exact]:
        remark(f"Not all records could be counted, so the numbers for {words.names(inexact)} may be too high.")
    if held := {name: count.held_back for name, count in changed if count.held_back}:
        records = words.count(sum(held.values()), "more record")
        remark(f"Open transactions hold back up to {records} of {words.names(held)}.")


def table(rows: Iterable[Sequence[str]], *, figures: Sequence[int] = ()) -> None:
    """Prints aligned columns on a terminal, else tab-separated ones. `figures` are the numeric columns."""
    cells = [[one_line(cell) for cell in row] for row in rows]
    if not sys.stdout.isatty():
        sys.stdout.writelines("\t".join(row) + "\n" for row in cells)
        return
    sys.stdout.writelines(line + "\n" for line in align(cells, gap=3, numeric=figures))


def confirm(options: Namespace, question: str) -> None:
    """Asks the user for confirmation unless --yes was given. Raises Failure if it is not confirmed."""
    if options.yes:
        return
    if not (terminal.is_input_typed() and sys.stderr.isatty()):
        raise UsageError(f"{question} Add --yes to do so. Nothing was changed.")
    sys.stdout.flush()
    print(f"{one_line(question)} [y/N] ", end="", file=sys.stderr, flush=True)
    if not re.fullmatch(r"y|yes", sys.stdin.readline().strip().lower()):
        raise Failure("Nothing was changed.")
