"""Finds the errors that a command reports in its output. Some commands do that and still exit with 0."""

import re

_ERROR = re.compile(r"(error|exception)s?\b|\b(traceback|fatal|fail(s|ed|ures?)?|[0-9]+ skipped)\b", re.IGNORECASE)
# A server's warnings do not count, because a busy machine causes some. Apache Kafka's log has another form.
_LOGGED = re.compile(r"^(?:\[\d+\] )?[0-9-]+ [0-9:.]+ ERROR .*|^Traceback .*", re.MULTILINE)
_WAITING = re.compile(r"^(?:\r\x1b\[K)?Waiting for .*\n", re.MULTILINE)


def in_output(output: str, command: str = "") -> list[str]:
    """Returns the lines that name an error, or begin with `PROGRAM: ` as the diagnostics of Unix programs do."""
    programs = {"bash", *re.findall(r"(?:^|[|;&(])\s*([\w.-]+)", command)}
    prefixes = tuple(f"{program}: " for program in programs)
    lines = (line.removeprefix("\x1b[K") for line in output.splitlines())
    return [line for line in lines if _ERROR.search(line) or line.startswith(prefixes)]


def in_log(log: str) -> list[str]:
    return _LOGGED.findall(log)


def without_waits(output: str) -> str:
    """Removes the lines that our commands print only if the machine is slow."""
    return _WAITING.sub("", output)
