"""Measures a consumer's time to its first record in Compose, on a private Docker engine with this checkout's image."""

from contextlib import closing
from pathlib import Path

from compat_tests.image.application.stack import BOOTSTRAP, Stack, await_line
from tools.image.trial import engine


def first_and_restarted(folder: Path) -> tuple[float, float]:
    """Returns the seconds from the consumer's creation, at its first start and after `docker compose restart`."""
    with engine.private() as docker, closing(Stack(docker, folder)) as stack:
        stack.start()
        for service in ("warm-up", "app"):  # the first one creates the offsets topic
            stack.add(service, "reader", service, BOOTSTRAP)
            stack.compose("up", "--detach", service)
            first = _first_record(stack, service)
        stack.compose("restart", "app")
        return first, _first_record(stack, "app")


def _first_record(stack: Stack, service: str) -> float:
    return float(await_line(stack.containers(service)[0], r"read after (\S+)")[1])
