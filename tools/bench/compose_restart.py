"""Measures what `docker compose restart` adds to a consumer's time to its first record, on a private Docker engine."""

import tempfile
from contextlib import closing
from pathlib import Path
from typing import Final

from compat_tests.image.application.stack import BOOTSTRAP, Stack, await_line
from tools.image.trial import engine, programs

FIGURE: Final = "docker compose restart adds, s"


def measure() -> dict[str, float]:
    """Runs the image of this checkout. Returns no figure unless `tools/dev.py image --prepare` has been run."""
    if not programs.are_there():
        return {}
    with (
        engine.private() as docker,
        tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder,
        closing(Stack(docker, Path(folder))) as stack,
    ):
        stack.start()
        for service in ("warm-up", "app"):  # the first one creates the offsets topic
            stack.add(service, "reader", service, BOOTSTRAP)
            stack.compose("up", "--detach", service)
            first = _first_record(stack, service)
        stack.compose("restart", "app")
        return {FIGURE: _first_record(stack, "app") - first}


def _first_record(stack: Stack, service: str) -> float:
    return float(await_line(stack.containers(service)[0], r"read after (\S+)")[1])
