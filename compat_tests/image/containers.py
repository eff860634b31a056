"""Containers of the image on a Docker network of their own."""

import io
import ipaddress
import tarfile
import uuid
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager

from docker.types import IPAMConfig, IPAMPool

from tools.image.trial.engine import Engine
from tools.image.trial.project import log_of

RUNNING = "Transitioning from RECOVERY to RUNNING"
HOSTS = ("kafka", "kafka2", "kafka3", "zookeeper", "other")


def unique_name() -> str:
    return f"pykbroker-{uuid.uuid4().hex[:12]}"


@contextmanager
def own_network(engine: Engine) -> Iterator:
    """Docker allows fixed addresses only in a subnet that was asked for, so a first network finds a free one."""
    first = engine.client.networks.create(unique_name())
    first.remove()
    pool = IPAMPool(first.attrs["IPAM"]["Config"][0]["Subnet"])
    network = engine.client.networks.create(unique_name(), ipam=IPAMConfig(pool_configs=[pool]))
    try:
        yield network
    finally:
        network.remove()


class Container:
    """One of the HOSTS. Each start() creates a new container with its user, ports, volumes and files."""

    def __init__(self, engine: Engine, network, host: str) -> None:
        subnet = ipaddress.ip_network(network.attrs["IPAM"]["Config"][0]["Subnet"])
        self.address = str(subnet[100 + HOSTS.index(host)])
        self.user = ""
        self.is_read_only = False
        self.ports: dict[int, int] = {}  # the host's port for each published port
        self.docker = None
        self._engine, self._network, self._host = engine, network, host
        self._volumes: list[str] = []
        self._files: dict[str, bytes] = {}

    def write(self, path: str, content: str | bytes) -> None:
        """Adds an executable file to the next container."""
        self._files[path] = content.encode() if isinstance(content, str) else content

    def mount(self, source, path: str) -> None:
        self._volumes.append(f"{source}:{path}")

    def start(self, *command: str, **environment: str) -> None:
        self.close()
        endpoint = self._engine.client.api.create_endpoint_config(aliases=[self._host], ipv4_address=self.address)
        ports = {inner: ("127.0.0.1", outer) for inner, outer in self.ports.items()}
        self.docker = self._create(command, environment, ports=ports, networking_config={self._network.name: endpoint})
        self.docker.start()

    @property
    def log(self) -> str:
        return log_of(self.docker)

    def wait_for(self, text: str = RUNNING) -> None:
        seen = b""
        with closing(self.docker.logs(stream=True)) as chunks:
            for chunk in chunks:
                seen += chunk
                if text.encode() in seen:
                    return
        assert text in self.log, f"the container has ended without {text!r}:\n{self.log}"

    def is_running(self) -> bool:
        if self.docker is None:
            return False
        self.docker.reload()
        return self.docker.status == "running"

    def stop(self) -> int:
        self.docker.stop(timeout=100)
        return self.wait()

    def wait(self) -> int:
        """Waits for the container to exit, and returns its exit code."""
        return self.docker.wait()["StatusCode"]

    def close(self) -> None:
        if self.docker is not None:
            log = self.log
            self.docker.remove(force=True, v=True)
            self.docker = None
            print(f"The log of {self._host}:\n{log}")
            assert "Traceback" not in log, f"The log of {self._host} has a traceback"

    def run(self, line: str, expect: int = 0, **environment: str) -> str:
        """Runs a shell command in the running container, or else in a temporary one. Returns all its output."""
        command = ["sh", "-c", f"exec 2>&1; {line}"]  # Docker keeps no order between the two streams
        if self.is_running():
            code, printed = self.docker.exec_run(command, environment=environment)
            output = printed.decode()
        else:
            temporary = self._create(command, environment)
            try:
                temporary.start()
                code, output = temporary.wait()["StatusCode"], log_of(temporary)
            finally:
                temporary.remove(force=True, v=True)
        assert code == expect, output
        assert "Traceback" not in output, output
        return output

    def _create(self, command: Sequence[str], environment: dict[str, str], **options):
        options |= {"hostname": self._host, "user": self.user, "volumes": self._volumes, "network": self._network.name}
        options["read_only"] = self.is_read_only
        made = self._engine.client.containers.create(
            self._engine.image, list(command), environment=environment, use_config_proxy=False, **options
        )
        if self._files:
            made.put_archive("/", _archive(self._files))
        return made


def _archive(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()
