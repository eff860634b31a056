"""A distributed Kafka Connect worker copies a file through a topic, and resumes from its offsets after a restart."""

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest

from tests.support.waiting import TIMEOUT_SECONDS, eventually
from tools.oracle.cluster import HOST, free_ports, write_properties
from tools.oracle.jars import jars, java

STRINGS = "org.apache.kafka.connect.storage.StringConverter"


class Worker:
    """A Connect worker. Its connectors, offsets and status are stored only in the broker."""

    def __init__(self, bootstrap: str, group: str, folder: Path) -> None:
        [self.port] = free_ports(1)
        self.log, self.properties = folder / "worker.log", folder / "worker.properties"
        settings = {
            "bootstrap.servers": bootstrap,
            "group.id": group,
            "listeners": f"http://{HOST}:{self.port}",
            "key.converter": STRINGS,
            "value.converter": STRINGS,
            "offset.flush.interval.ms": "200",
            "offset.storage.partitions": "2",
            "status.storage.partitions": "2",
            "plugin.discovery": "service_load",  # scanning all of Kafka's jars would double the startup time
        }
        for store in ("config", "offset", "status"):
            settings[f"{store}.storage.topic"] = f"{group}-{store}"
            settings[f"{store}.storage.replication.factor"] = "1"
        write_properties(self.properties, settings)

    @contextmanager
    def running(self) -> Iterator[None]:
        command = java("org.apache.kafka.connect.cli.ConnectDistributed", str(self.properties))
        # The file connectors are those of 4.3.1 (see pom.xml). They get their version from a class that 4.4 has moved.
        [old_clients] = jars("4.3.1").glob("kafka-clients-4.3.1.jar")
        command[command.index("-cp") + 1] += f"{os.pathsep}{old_clients}"
        with self.log.open("a") as log, subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT) as process:
            try:
                self.wait_for(lambda: self.call("GET", "/health")[0], 200)
                yield
                process.terminate()
                process.wait(TIMEOUT_SECONDS)
            finally:
                process.kill()

    def call(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        with closing(HTTPConnection(HOST, self.port, timeout=TIMEOUT_SECONDS)) as connection:
            content = None if body is None else json.dumps(body)
            connection.request(method, path, content, {"Content-Type": "application/json"})
            response = connection.getresponse()
            is_json = response.headers.get_content_type() == "application/json"
            return response.status, json.load(response) if is_json else response.read()

    def add_connector(self, name: str, config: dict[str, str]) -> None:
        # The worker responds with 409 during a rebalance.
        self.wait_for(lambda: self.call("PUT", f"/connectors/{name}/config", config)[0], 201)

    def stored_offsets(self, connector: str) -> list[dict[str, int]]:
        _, result = self.call("GET", f"/connectors/{connector}/offsets")
        return [entry["offset"] for entry in result.get("offsets", [])]

    def wait_for(self, read: Callable[[], object], expected: object) -> None:
        eventually(
            read,
            lambda value: value == expected,
            retry_on=(ConnectionRefusedError, FileNotFoundError),
            describe=lambda: f"Expected: {expected!r}\n{self.log.read_text()[-4000:]}",
        )


@pytest.mark.java
def test_a_restarted_worker_copies_each_line_once(bootstrap: str, group: str, topic: str, tmp_path: Path) -> None:
    source, sink = tmp_path / "source.txt", tmp_path / "sink.txt"
    source_name, sink_name = f"{group}-source", f"{group}-sink"
    worker = Worker(bootstrap, group, tmp_path)

    def wait_until_copied(text: str) -> None:
        worker.wait_for(sink.read_text, text)
        worker.wait_for(lambda: worker.stored_offsets(source_name), [{"position": len(text)}])
        worker.wait_for(lambda: worker.stored_offsets(sink_name), [{"kafka_offset": text.count("\n")}])

    source.write_text("one\ntwo\nthree\n")
    with worker.running():
        worker.add_connector(source_name, {"connector.class": "FileStreamSource", "file": str(source), "topic": topic})
        worker.add_connector(sink_name, {"connector.class": "FileStreamSink", "file": str(sink), "topics": topic})
        wait_until_copied("one\ntwo\nthree\n")

    # The sink appends, so a connector that lost its offset would repeat the first three lines.
    with source.open("a") as file:
        file.write("four\nfive\n")
    with worker.running():
        wait_until_copied("one\ntwo\nthree\nfour\nfive\n")
