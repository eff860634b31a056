"""Runs the registry of the image as a process, and calls it over HTTP."""

import json
import os
import signal
import subprocess
import sys
from contextlib import closing
from http.client import HTTPConnection

from tests.support.brokers import ROOT

STARTED = "Server started, listening for requests"
MAIN = "import os, sys; from pykbroker.image.schema_registry import server; sys.exit(server.main(os.environ))"
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "price", "type": "int"}]}


def prefixed(**variables: str) -> dict[str, str]:
    return {f"SCHEMA_REGISTRY_{name}": value for name, value in variables.items()}


class Caller:
    """A client of the registry on a loopback port."""

    host = "localhost"

    def __init__(self, port: int) -> None:
        self.port = port

    def call(self, method: str, path: str, body: object = None, **headers: str) -> tuple[int, object]:
        """Keeps the response's headers in `headers`."""
        sent = {"Host": self.host, "Content-Type": "application/json"}
        sent |= {name.replace("_", "-"): value for name, value in headers.items()}
        with closing(HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), sent)
            response = connection.getresponse()
            self.headers = response.headers
            return response.status, json.loads(response.read() or "null")

    def register(self, subject: str, schema: object) -> tuple[int, dict]:
        return self.call("POST", f"/subjects/{subject}/versions", {"schema": json.dumps(schema)})


class Service(Caller):
    host = "schema-registry:8081"

    def __init__(self, **variables: str) -> None:
        super().__init__(0)  # wait_for() reads the port from the log
        own = prefixed(**{"LISTENERS": "http://127.0.0.1:0", **variables})
        self.log = ""
        self.process = subprocess.Popen(
            [sys.executable, "-c", MAIN],
            cwd=ROOT,
            env={**os.environ, **own},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def wait_for(self, text: str = STARTED) -> Service:
        """Reads the log up to the next line with `text`."""
        while True:
            self.log += (line := self.process.stdout.readline())
            assert line, f"the registry has ended without {text!r}:\n{self.log}"
            if line.startswith("pykbroker registry: "):
                self.port = int(line.rpartition(":")[2])
            if text in line:
                return self

    def wait(self) -> int:
        self.log += self.process.stdout.read()
        assert "Traceback" not in self.log, self.log
        return self.process.wait()

    def stop(self) -> int:
        self.process.send_signal(signal.SIGTERM)
        return self.wait()

    def close(self) -> None:
        with self.process:
            self.process.kill()


def fixed(size: int) -> dict:
    return {"type": "fixed", "name": "F", "size": size}
