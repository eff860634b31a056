"""A Docker engine that has the image of this checkout: a private one, or the one that the user names."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from docker import DockerClient

from tools.environment import ROOT
from tools.image.trial import build, programs
from tools.namespaces import Namespace

_API_SECONDS = 300
_START_SECONDS = 120


class EngineError(Exception):
    """The private engine did not start."""


@dataclass(frozen=True)
class Engine:
    client: DockerClient
    image: str
    folder: Path  # for temporary files
    variables: dict[str, str]  # the whole environment for a program that uses the engine
    prefix: tuple[str, ...] = ()  # runs a program on the engine's host
    # Moves this thread to the network of the engine's host, where the published ports are.
    on_host: Callable[[], AbstractContextManager[None]] = nullcontext

    def run(self, *command: str | Path, timeout: float | None = _API_SECONDS) -> subprocess.CompletedProcess[str]:
        """Runs a program that uses the engine, and captures its output."""
        words = [*self.prefix, *command]
        return subprocess.run(words, env=self.variables, input="", capture_output=True, text=True, timeout=timeout)


@contextmanager
def named(host: str, image: str | None = None) -> Iterator[Engine]:
    """Uses a running engine on this machine. Unless `image` is given, the image is built there, and stays."""
    with closing(DockerClient(host, timeout=_API_SECONDS)) as client, tempfile.TemporaryDirectory() as folder:
        settings = os.environ.get("DOCKER_CONFIG") or str(Path.home() / ".docker")  # Compose may be installed there
        variables = _variables(host, Path(folder)) | {"DOCKER_CONFIG": settings}
        yield Engine(client, image or _build_image(client, variables), Path(folder), variables)


def _build_image(client: DockerClient, variables: dict[str, str]) -> str:
    with build.context() as (context, image):
        if not client.images.list(image):
            command = ["docker", "build", "--tag", image, "--file", str(build.DOCKERFILE), str(context)]
            subprocess.run(command, env=variables, check=True)
    return image


@contextmanager
def private() -> Iterator[Engine]:
    """Starts an engine that has no route out, and removes it with all its containers. Raises EngineError."""
    with ExitStack() as stack:
        image, archive = stack.enter_context(build.archive())
        network = stack.enter_context(closing(Namespace()))
        folder = Path(tempfile.mkdtemp(prefix="pykbroker-trial-"))
        command, pipe = [sys.executable, "-m", "tools.image.trial.daemon", str(folder)], subprocess.PIPE
        with network.entered(), (folder / "log").open("w") as log:
            daemon = subprocess.Popen(command, cwd=ROOT, stdin=pipe, stdout=pipe, stderr=log, start_new_session=True)
        stack.enter_context(daemon)
        assert daemon.stdout is not None
        pid = daemon.stdout.readline().decode().strip()
        _await_start(pid, folder / "log")
        host = f"unix://{folder}/docker.sock"
        client = stack.enter_context(closing(DockerClient(host, timeout=_API_SECONDS)))
        client.images.load(archive)[0].tag(image)
        (folder / "cli-plugins").mkdir()
        (folder / "cli-plugins" / "docker-compose").symlink_to(programs.COMPOSE)
        variables = _variables(host, folder) | {
            "PATH": f"{programs.ENGINE}/usr/bin:{os.environ['PATH']}",
            "DOCKER_CONFIG": str(folder),
            "DOCKER_BUILDKIT": "0",  # BuildKit's steps would run outside the caller's cgroup
        }
        prefix = ("nsenter", f"--target={pid}", "--net", "--mount", "--pid", "env", f"--chdir={Path.cwd()}")
        yield Engine(client, image, folder, variables, prefix, network.entered)


def _await_start(pid: str, log: Path) -> None:
    deadline = time.monotonic() + _START_SECONDS
    while "API listen on" not in log.read_text():
        if not pid or not Path("/proc", pid).exists() or time.monotonic() > deadline:
            raise EngineError(f"The private Docker engine did not start:\n{log.read_text()}")
        time.sleep(0.1)


def _variables(host: str, folder: Path) -> dict[str, str]:
    return {
        "PATH": os.environ["PATH"],
        "HOME": str(folder),
        "DOCKER_HOST": host,
        "PYKBROKER_RUNTIME_DIR": str(folder / "runtime"),
        # Testcontainers would otherwise pull images of its own.
        "TESTCONTAINERS_RYUK_DISABLED": "true",
        "TESTCONTAINERS_CHECKS_DISABLE": "true",
        "TESTCONTAINERS_HOST_OVERRIDE": "localhost",
        "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
    }
