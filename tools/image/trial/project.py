"""Runs a compose file with Docker Compose on our image, and waits until its services are ready."""

import ipaddress
import json
import os
import re
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from docker.errors import APIError
from docker.models.containers import Container

from tools.image.trial import compose_file
from tools.image.trial.compose_file import ComposeError, Document, Service
from tools.image.trial.engine import Engine

_POLL_SECONDS = 0.5
_WEB_PORT = 9080
_STARTED = "Kafka Server started"
_IDLE = re.compile(r"(/\S+/)?(tail -[fF] /dev/null|sleep (infinity|inf\b|\d{4,}))")
_STEP = re.compile(r"(/\S+/)?(sleep \d{1,2}s?$|python .*-m pykbroker\.image\.scripts)")
# A health check is repeated until it passes, so that the result does not depend on the machine's speed.
_PATIENT = {"interval": "3s", "retries": 1000}


class Failure(Exception):
    """A service does not work. The message has the end of its output."""

    def __init__(self, summary: str, output: str) -> None:
        super().__init__("\n    ".join([summary, *output.splitlines()[-12:]]))


@contextmanager
def running(path: Path, engine: Engine, scratch: Path, timeout: float) -> Iterator[Project]:
    """Yields the project once all its services are ready. Raises Failure or ComposeError. Leaves a log in `scratch`."""
    project = Project(path.resolve(), engine, scratch, timeout)
    try:
        project.up()
        yield project
    finally:
        (scratch / "log").write_text(project.compose("logs"))
        project.remove()


def log_of(container: Container) -> str:
    return str(container.logs().decode(errors="replace"))


class Project:
    """The services of one compose file. After a change to `services`, up() recreates their containers."""

    def __init__(self, path: Path, engine: Engine, scratch: Path, timeout: float) -> None:
        self.engine = engine
        self.ports: dict[str, list[int]] = {}  # the ports on which each ready service listens
        self._volumes: set[str] = set()
        self._name, self._file = f"pykbroker-{uuid.uuid4().hex[:12]}", scratch / "trial.json"
        self._deadline = time.monotonic() + timeout
        self._command = ("docker", "compose", f"--project-name={self._name}", f"--file={self._file}")
        self._file.write_text(json.dumps(compose_file.read(path)))
        variables = compose_file.file_in(path.parent, ".env") or os.devnull
        options = (f"--project-directory={path.parent}", f"--env-file={variables}")
        read = engine.run("env", f"PWD={path.parent}", *self._command, *options, "config", "--format=json")
        if read.returncode:
            raise ComposeError(read.stderr.strip())
        self._document = json.loads(read.stdout)
        self.services = [Service(name, entry) for name, entry in self._document["services"].items()]
        compose_file.mount_copies(self.services, path.parent, scratch)
        bridge = engine.client.networks.get("bridge").attrs["IPAM"]["Config"][0]
        self.host_address = bridge.get("Gateway") or str(ipaddress.ip_network(bridge["Subnet"])[1])
        self._replace_authors_address()

    def compose(self, *arguments: str) -> str:
        """Runs `docker compose`, and returns its output. Raises Failure."""
        done = self.engine.run(*self._command, *arguments)
        if done.returncode:
            raise Failure(f"docker compose {' '.join(arguments)} failed", done.stdout + done.stderr)
        return done.stdout

    def up(self) -> None:
        """Runs `docker compose up`, and waits until all services are ready. Raises Failure."""
        services = {service.name: self._on_our_image(service.entry) for service in self.services}
        self._file.write_text(json.dumps(self._document | {"services": services}))
        self.ports = {}
        seconds = f"{max(1, self._deadline - time.monotonic()):.0f}"
        done = self.engine.run("timeout", seconds, *self._command, "up", "--detach", timeout=None)
        if done.returncode == 0 and self.wait(lambda: not self._late()):
            return
        for service in self._late():
            container = self.container(service.name)
            if container is not None and container.status == "running":
                checks = container.attrs["State"].get("Health", {}).get("Log") or [{"Output": ""}]
                raise Failure(f"{service.name} did not become ready", log_of(container) + checks[-1]["Output"])
        raise Failure("docker compose up failed", done.stderr)

    def remove(self) -> None:
        """Compose leaves the anonymous volumes of a container that it has recreated, so those are removed here."""
        self.compose("down", "--volumes", "--timeout=0")
        for volume in self.engine.client.volumes.list():
            if volume.name in self._volumes:
                volume.remove()

    def container(self, name: str) -> Container:
        """Returns a service's container, or None if Compose has not created it."""
        labels = [f"com.docker.compose.project={self._name}", f"com.docker.compose.service={name}"]
        return next(iter(self.engine.client.containers.list(all=True, filters={"label": labels})), None)

    def execute(self, name: str, script: str) -> str:
        """Runs a shell script in a service, and returns its output. Raises Failure."""
        return self.compose("exec", "-T", name, "bash", "-ec", script)

    def wait(self, condition: Callable[[], bool]) -> bool:
        """Returns False if the deadline passes first."""
        while not condition():
            if time.monotonic() > self._deadline:
                return False
            time.sleep(_POLL_SECONDS)
        return True

    def check_exit(self, service: Service) -> Container:
        """Returns the service's container. Raises Failure if that has failed."""
        container = self.container(service.name)
        if container is not None and container.status == "exited":
            code = container.attrs["State"]["ExitCode"]
            if code or not service.has_own_command:
                raise Failure(f"{service.name} exited with code {code}", log_of(container))
        return container

    def _late(self) -> list[Service]:
        for service in self.services:
            container = self.check_exit(service)
            if container is None or service.name in self.ports:
                continue
            self._volumes.update(mount["Name"] for mount in container.attrs["Mounts"] if mount["Type"] == "volume")
            if (ports := _ports_if_ready(service, container)) is not None:
                self.ports[service.name] = ports
        return [service for service in self.services if service.name not in self.ports]

    def _on_our_image(self, entry: Document) -> Document:
        # Other machines must not reach the ports.
        hosts = ("127.0.0.1", self.host_address)
        ports = [port | {"host_ip": host} for port in entry.get("ports", ()) for host in hosts]
        changed: Document = entry | {"image": self.engine.image, "pull_policy": "never", "ports": ports}
        if "healthcheck" in entry:
            changed["healthcheck"] = entry["healthcheck"] | _PATIENT
            changed["healthcheck"].pop("start_interval", None)  # Docker has this only from version 25 on
        return changed

    def _replace_authors_address(self) -> None:
        """An advertised IP address that no container has is the address of the author's machine."""
        kept = {"127.0.0.1", "0.0.0.0", *(name for service in self.services for name in service.names)}
        pattern = re.compile(r"\b\d+(?:\.\d+){3}\b")
        variables = [(service, *variable) for service in self.services for variable in service.environment.items()]
        found = {host for _, name, value in variables if "ADVERTISED" in name for host in pattern.findall(value)}
        new = dict.fromkeys(found - kept, self.host_address)
        for service, name, value in variables:
            service.entry["environment"][name] = pattern.sub(lambda host: new.get(host[0], host[0]), value)


def _ports_if_ready(service: Service, container: Container) -> list[int] | None:
    """Returns None unless it is a healthy server, a completed init step, or an idle container for `docker exec`."""
    if container.status != "running":
        return [] if container.status == "exited" else None
    has_started = service.kind != "kafka" or _STARTED in log_of(container)  # a node opens its ports one by one
    if container.health not in ("healthy", "unknown") or not (has_started or service.has_own_command):
        return None
    try:
        output = container.exec_run(["dash", "-c", "ss -Hltnp; ps -ewwo args"]).output.decode(errors="replace")
    except APIError:  # the container has just exited, which the next call reports
        return None
    # ss names a socket's process only if that is in this container.
    ports = sorted(set(map(int, re.findall(r"^LISTEN .*?:(\d+) .*users:", output, re.MULTILINE))) - {_WEB_PORT})
    commands = output.splitlines() if service.has_own_command else []
    if not ports:
        return [] if any(map(_IDLE.match, commands)) else None
    # A command may start the server in the background, and continue with its steps.
    return ports if has_started and not any(map(_STEP.match, commands)) else None
