"""A Compose project with brokers, to which a test adds the services of its application."""

import json
import re
import shutil
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from docker.models.containers import Container

from compat_tests.image.containers import RUNNING, unique_name
from tests.support.waiting import eventually
from tools.environment import ROOT
from tools.image.trial.engine import Engine
from tools.image.trial.project import log_of

PORT, RELAYED_PORT = 19092, 29092
BOOTSTRAP = f"kafka1:{PORT}"
START_SECONDS = 180
_PROGRAMS = ("python", "-m", "compat_tests.image.application.programs")
_SOURCES = ("compat_tests/image/application/programs.py", "compat_tests/ended_members/member.py", "tests/support")


def await_line(container: Container, pattern: str) -> re.Match[str]:
    """Returns the first match in the output since the container's latest start."""

    def search() -> re.Match[str] | None:
        return re.search(pattern, log_of(container).rpartition("<started>")[2])

    match = eventually(search, seconds=START_SECONDS)
    assert match is not None
    return match


class Stack:
    """Call start() first, and close() in any case."""

    def __init__(self, engine: Engine, folder: Path, brokers: int = 1, **variables: str) -> None:
        self.engine, self.folder, self.name = engine, folder, unique_name()
        self.brokers = [f"kafka{number}" for number in range(1, brokers + 1)]
        self.networks: dict[str, Any] = {}  # besides the default one
        self._copy_sources()
        self.services = {name: self._broker(name, variables) for name in self.brokers}

    def start(self) -> None:
        self.compose("up", "--detach")
        for name in self.brokers:
            (broker,) = self.containers(name)
            await_line(broker, RUNNING)
            code, output = broker.exec_run([*_PROGRAMS, "name_server"], user="root", workdir="/app")
            assert code == 0, output

    def close(self) -> None:
        self.compose("down", "--volumes", "--remove-orphans", "--rmi=local", "--timeout=0")

    def add(self, service: str, *arguments: str, **entry: Any) -> None:
        """Adds a service that runs a function of programs.py."""
        command = ["sh", "-c", 'echo "<started>"; exec "$$@"', "sh", *_PROGRAMS, *arguments]
        self.services[service] = self._service() | {"entrypoint": command, "working_dir": "/app"} | entry
        if "build" in entry:
            del self.services[service]["image"], self.services[service]["pull_policy"]

    def compose(self, *arguments: str) -> None:
        file = self.folder / "compose.json"
        document = {"name": self.name, "services": self.services, "networks": self.networks}
        file.write_text(json.dumps(document), encoding="utf-8")
        done = self.engine.run("docker", "compose", f"--file={file}", *arguments)
        assert done.returncode == 0, done.stdout + done.stderr

    def containers(self, service: str) -> list[Container]:
        labels = [f"com.docker.compose.project={self.name}", f"com.docker.compose.service={service}"]
        return list(self.engine.client.containers.list(filters={"label": labels}))

    def address(self, container: Container) -> str:
        return str(container.attrs["NetworkSettings"]["Networks"][f"{self.name}_default"]["IPAddress"])

    def _copy_sources(self) -> None:
        """The containers' user may be unable to read the checkout."""
        target, stock_client = self.folder / "app", find_spec("kafka")
        assert stock_client is not None
        assert stock_client.origin is not None
        ignore = shutil.ignore_patterns("__pycache__")
        shutil.copytree(Path(stock_client.origin).parent, target / "kafka", ignore=ignore)
        for source in _SOURCES:
            (target / source).parent.mkdir(parents=True, exist_ok=True)
            if (ROOT / source).is_dir():
                shutil.copytree(ROOT / source, target / source, ignore=ignore)
            else:
                shutil.copy(ROOT / source, target / source)
        for path in (target, *target.rglob("*")):
            path.chmod(0o777 if path.is_dir() else 0o644)

    def _service(self) -> dict[str, Any]:
        return {"image": self.engine.image, "pull_policy": "never", "volumes": [f"{self.folder / 'app'}:/app"]}

    def _broker(self, name: str, variables: dict[str, str]) -> dict[str, Any]:
        environment = {
            "KAFKA_NODE_ID": name.removeprefix("kafka"),
            "KAFKA_PROCESS_ROLES": "broker,controller",
            "KAFKA_LISTENERS": f"SERVICES://:{PORT},RELAYED://:{RELAYED_PORT},CONTROLLER://:9093",
            "KAFKA_ADVERTISED_LISTENERS": f"SERVICES://{name}:{PORT},RELAYED://relay:{RELAYED_PORT}",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "SERVICES:PLAINTEXT,RELAYED:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "KAFKA_INTER_BROKER_LISTENER_NAME": "SERVICES",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": ",".join(f"{n}@{each}:9093" for n, each in enumerate(self.brokers, 1)),
            "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
        }
        # Docker passes unknown names on to this address inside the container, where name_server() runs.
        return self._service() | {"environment": environment | variables, "dns": "127.0.0.1"}
