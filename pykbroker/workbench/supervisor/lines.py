"""Splits a broker's output into lines, and marks them with the broker's id."""

from collections.abc import AsyncIterable, Callable

READY = "pykbroker ready: "
HAS_SUPERVISOR = "PYKBROKER_HAS_CONSOLE"  # environment variable of a broker that a supervisor has started
IS_LOADING = "loading"  # its value if the broker must delay clients until the supervisor admits them
IS_RESTORING = "restoring"  # the same with a time limit, while the supervisor injects the faults again
# Longer lines are split, to limit memory use.
MAX_LINE = 64 * 1024


class Lines:
    """Splits a stream of bytes into lines."""

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, data: bytes) -> list[str]:
        *whole, self._rest = (self._rest + data).split(b"\n")
        if len(self._rest) > MAX_LINE:
            whole.append(self._rest)
            self._rest = b""
        return [_text(line) for line in whole]

    def end(self) -> list[str]:
        """Returns the unterminated last line, if any. Call it at the end of the stream."""
        rest, self._rest = self._rest, b""
        return [_text(rest)] if rest else []


async def read_lines(stream: AsyncIterable[bytes | bytearray], take: Callable[[str], None]) -> None:
    lines = Lines()
    async for data in stream:
        for line in lines.feed(bytes(data)):
            take(line)
    for line in lines.end():
        take(line)


def _text(line: bytes) -> str:
    return line.decode("utf-8", "replace").rstrip("\r")


def marked(line: str, number: int, *, as_json: bool) -> str:
    """Adds the broker id to the line: as a field of a JSON object, otherwise as a prefix."""
    if as_json and line.startswith("{"):
        return f'{{"broker": {number}, {line[1:]}'
    return f"[{number}] {line}"


def ready_address(line: str) -> str | None:
    """Returns HOST:PORT from a broker's "pykbroker ready:" line, or None for any other line."""
    return line.removeprefix(READY).strip() if line.startswith(READY) else None
