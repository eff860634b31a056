"""Generates the manual's reference of the mishaps from their classes and docstrings."""

import inspect
import sys
import textwrap

from pykbroker.workbench.shake.mishaps import NAMES, is_on_by_default
from pykbroker.workbench.shake.mishaps.text import kind_of

PAGE = "pykbroker/manual/reference-mishaps.md"
_INTRODUCTION = """\
<!-- Generated from pykbroker/workbench/shake/mishaps/ by `python3 tools/dev.py generate`; do not edit. -->
# Mishap reference

Every mishap, in the order in which [shaking](shake.md) tries them.

The text of a mishap is its name with options, such as `evict-before-commit group=mailer nth=1`. `nth` counts a
topic's records, or a group's commits that advance an offset. `topic=#2` is the second topic in the order of first use,
for names that differ in each run. `broker=2` is the second broker that the test starts. Under `pykbroker run`,
`test=NAME` selects a test. Put a name with spaces or commas in quotes, as in a shell.

If the service is declared:

- Positions count only its groups and, for the write mishaps, the topics that it writes.
- Records are held back only from its consumers. Without `groups`, those are the consumers that use `assign()` on a
  topic that the service does not write.
- A Fetch request names no group. If the test reads the service's input too, give that consumer its own `client.id`.
- Mishaps that change a topic for all consumers are left out if another consumer reads it. To find a wrong key with
  such a consumer, add `--kafka-shake-also more-partitions`.
- A glob in `writes` must not match a topic that only the test writes.

If the test reads a topic's offsets with `committed()` or `describe_topic()`, the mishaps that would change those
offsets are left out. Kafka always delivers a batch whole. But if a client has written all records of a topic in one
batch, the mishaps that hold records back split that batch."""
# By whether the mishap is on without a declaration, and with one.
_DEFAULTS = {
    (True, True): "by default",
    (True, False): "on request if the service is declared, and otherwise by default",
    (False, True): "by default if the service is declared, and otherwise on request",
    (False, False): "on request",
}


def generate() -> dict[str, str]:
    return {PAGE: "\n\n".join([_INTRODUCTION, *map(_section, NAMES)]) + "\n"}


def _section(name: str) -> str:
    kind = kind_of(name)
    what = (sys.modules[kind.__module__].__doc__ or "").removeprefix(f"{name}: ")
    text = f"{what[0].upper()}{what[1:]} {kind.WHY} {inspect.cleandoc(kind.__doc__ or '')}"
    default = _DEFAULTS[is_on_by_default(name, is_declared=False), is_on_by_default(name, is_declared=True)]
    options = ", ".join(f"`{option}=`" for option in kind.OPTIONS)
    paragraphs = [f"## {name}", text, f"Fix: {kind.REMEDY}", f"It runs {default}. Options: {options}."]
    return "\n\n".join(textwrap.fill(" ".join(each.split()), 120, break_on_hyphens=False) for each in paragraphs)
