"""Parses and dispatches the commands that the user types."""

import re
from collections.abc import Collection

from pykbroker.cli.client.screen import Failure
from pykbroker.text import words
from pykbroker.text.near_names import similar
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.demo import puzzles, shop, tour
from pykbroker.workbench.demo.cluster import BROKERS, DemoError
from pykbroker.workbench.demo.programs import Program
from pykbroker.workbench.demo.stage import Stage
from pykbroker.workbench.demo.tour import Answer

SUGGESTIONS = """\
Type one of these, and watch the page:
  `stop shipping`    its lag grows, while the others go on
  `start shipping`   it catches up
  `replay`           a new service reads all orders from the first one
  `kill broker`      one of three dies while orders go on; then `start broker`
  `twice`            send an order twice
  `puzzle 1`         a consumer gets nothing: find out why. Also 2 and 3
  `status`, `code`, `help`, `quit`""".splitlines()
ENDINGS = (["quit"], ["exit"], ["q"])
_FILLERS = frozenset(("a", "an", "the", "all", "it", "again", "send", "order", "orders"))
_KNOWN = (*re.findall(r"`(.+?)`", "".join(SUGGESTIONS)), "mend 1")


def split(line: str) -> list[str]:
    """Splits a line into words, ignoring case, punctuation and filler words. "Send an order twice!" gives ["twice"]."""
    found = re.findall(r"[^\W\d_]+|\d+|^\?", line.lower())
    return [word for word in found if word not in _FILLERS] or found


def answer(stage: Stage, typed: list[str]) -> Answer:
    """Runs a command and yields its output in paragraphs. Raises DemoError."""
    try:
        yield from _answer(stage, typed)
        stage.tell_failure()
    except (ClientError, Failure, OSError) as error:
        raise DemoError(
            f"That failed: {words.ended(error)} Is a fault active, or a broker down? {stage.link('now')}"
        ) from error
    finally:
        stage.admin.close()  # the next command connects again


def _answer(stage: Stage, typed: list[str]) -> Answer:
    match typed:
        case ["help" | "h" | "?"]:
            return iter(SUGGESTIONS)
        case ["status"]:
            return tour.status(stage)
        case ["code"]:
            return iter([f"The shop's producer and consumers are in this file: {shop.__file__}"])
        case ["replay"]:
            return tour.replay(stage)
        case ["twice"]:
            return tour.twice(stage)
        case ["kill" | "stop" as verb, "broker", *rest] | ["kill" as verb, *rest]:
            return tour.kill(stage, _number(rest, BROKERS, f"{verb} broker") if rest else None, verb)
        case ["start", "broker" | "brokers", *rest]:
            return tour.revive(stage, _number(rest, BROKERS, "start broker") if rest else None)
        case ["stop", *name]:
            return tour.stop(stage, _program(stage, name))
        case ["start", *name]:
            return tour.start(stage, _program(stage, name))
        case ["puzzle", *rest]:
            return puzzles.plant(stage, _number(rest, puzzles.PUZZLES, "puzzle"))
        case ["mend" | "fix" | "solve", "puzzle", *rest] | ["mend" | "fix" | "solve", *rest]:
            return puzzles.mend(stage, _number(rest, puzzles.PUZZLES, "mend"))
    near = similar(" ".join(typed)[:100], _KNOWN, 1)
    raise DemoError(f"Unknown command. {f'Did you mean `{near[0]}`?' if near else '`help` lists them.'}")


def _number(typed: list[str], choices: Collection[int], command: str) -> int:
    if typed not in [[str(choice)] for choice in choices]:
        raise DemoError(f"Which one? Type {' or '.join(f'`{command} {choice}`' for choice in choices)}.")
    return int(typed[0])


def _program(stage: Stage, name: list[str]) -> Program:
    if (found := stage.programs.get("".join(name))) is None:
        raise DemoError(f"Which one? There are {', '.join(stage.programs)} and broker.")
    return found
