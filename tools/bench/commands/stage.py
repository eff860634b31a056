"""Starts the brokers of the suite `commands`, fills their topics, and measures one run of a row. Needs Linux."""

import json
import os
import resource
import shlex
import subprocess
import sys
import uuid
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from functools import cached_property
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AdminClient

from tools.bench import loads
from tools.bench.commands import inputs, scripts
from tools.bench.commands.inputs import FEW, Input
from tools.bench.commands.rows import COMMAND, KIT, PAGE, Row
from tools.bench.commands.scripts import PARTITIONS
from tools.bench.processes import ROOT, SETTINGS, Pykbroker

_TIMEOUT = 600  # seconds for one run
_PIPE = " <| "  # in a row's command line, precedes the file that arrives through a pipe
_SETTINGS = {**SETTINGS, "log.segment.delete.delay.ms": "0", "log.retention.ms": "-1"}
_UNSET = ("PYTHONUNBUFFERED", "PYTHONDONTWRITEBYTECODE", "PYKBROKER_VERIFY")
_FILES = {"jsonl": "values.jsonl", "csv": "values.csv", "windows": "windows.jsonl", "counts": "counts.csv"}
_SAVED_EXTRA_LINES = 2  # a saved topic has a first and a last line that are not records
# Prints the CPU seconds of a statement, or else of the start, and the number of records.
_KIT = """
import sys, time
from pykbroker.testing import KafkaBroker

KafkaBroker().start().close()
started = time.process_time()
with KafkaBroker(project=sys.argv[1]) as kafka:
    if sys.argv[2]:
        started = time.process_time()
    result = eval(sys.argv[2] or "None")
    seconds = time.process_time() - started
    stored = sum(end for _, end in kafka.describe_topic("t").offsets.values())
print(seconds, len(result) if isinstance(result, list) else stored)
"""


class RunFailed(RuntimeError):
    """A program has failed, or has not done the whole job."""


class Server(Pykbroker):
    """A broker with its HTTP API. `sources` has the topic for each script that has filled one."""

    def __init__(self, folder: Path, root: Path) -> None:
        super().__init__(folder, "--http-port", "0", settings=_SETTINGS, root=root)
        assert self.process.stdout is not None
        self._http_address = self.process.stdout.readline().split()[-1].removeprefix("http://").rstrip("/")
        self.sources: dict[str, str] = {}
        self.schema_ids: dict[str, int] = {}

    @contextmanager
    def http(self) -> Iterator[HTTPConnection]:
        with closing(HTTPConnection(self._http_address, timeout=_TIMEOUT)) as connection:
            yield connection

    def register(self, file: Path) -> None:
        kind = "PROTOBUF" if file.suffix == ".proto" else "AVRO"
        body = {"schemaType": kind, "schema": file.read_text(encoding="utf-8")}
        with self.http() as connection:
            self.schema_ids[file.stem] = _post(connection, f"/registry/subjects/{file.stem}/versions", body)["id"]

    def ends(self, topic: str) -> list[int]:
        return loads.end_offsets(self.address, topic, range(PARTITIONS))

    def delete(self, topic: str) -> None:
        admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 3})
        admin.delete_topics([topic])[topic].result()


class Stage:
    """The files and brokers that all runs share. Each is made when a run first needs it."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder = folder
        self._stack = stack
        self._servers: dict[tuple[Path, bool], Server] = {}
        inputs.write_schemas(folder)

    def server(self, root: Path, has_schemas: bool) -> Server:
        if (root, has_schemas) not in self._servers:
            server = self._servers[root, has_schemas] = Server(self.folder / f"broker-{len(self._servers)}", root)
            self._stack.callback(server.stop)
            for file in sorted(self.folder.glob("schemas/*")) if has_schemas else ():
                server.register(file)
        return self._servers[root, has_schemas]

    def file(self, source: Input, name: str) -> Path:
        path = self.folder / f"{source.shape}-{source.records}" / name
        if not path.exists():
            path.parent.mkdir(exist_ok=True)
            inputs.write_records(path, source)
        return path


class Run:
    """One run of a row, with the package in `root`. Each of ours(), script() and kcat() returns CPU seconds.

    All commands use the checkout's broker, so that only the client differs. Their figures leave the broker out.
    The kit and the page work inside a broker, so in their rows the figures of the rivals include the broker.
    """

    def __init__(self, stage: Stage, row: Row, source: Input, root: Path = ROOT) -> None:
        self._stage, self._row, self._input, self._root = stage, row, source, root
        self._server = stage.server(root if row.front == PAGE else ROOT, row.has_schemas)
        self._name = f"bench-{uuid.uuid4().hex[:8]}"
        self._output = stage.folder / "output"

    def ours(self) -> float:
        if self._row.front == KIT:
            return self._kit()
        if self._row.front == PAGE:
            Run(self._stage, self._row, FEW, self._root)._page()  # the broker imports modules on first use
            return self._page()
        line, _, piped = self._row.ours.partition(_PIPE)
        given = Path(piped.format_map(self)).read_bytes() if piped else b""
        return self._measure(self._command(line), given, creates_topic=line.startswith("load "))

    def script(self) -> float:
        is_reading = not self._row.writes or self._row.script.startswith("resend")
        return self._measure(self._script(self._row.script, self["source" if is_reading else "target"]))

    def kcat(self) -> float:
        return self._measure(["kcat", "-q", "-b", self._server.bootstrap, *self._words(self._row.kcat)])

    def __getitem__(self, name: str) -> str:
        """Returns the value of a {name} in a row."""
        if name in _FILES:
            return str(self._stage.file(self._input, _FILES[name]))
        if name == "source":
            return self._source
        if name == "saved":
            if not (path := self._stage.folder / f"{self._source}.kafka").exists():
                self._execute(self._command("save {source}", ROOT))
            return str(path)
        shape, ids = self._input.shape, self._server.schema_ids
        values = {
            "count": self._input.records,
            "target": self._name,
            "group": self._name,
            "output": self._output,
            "shape": shape,
            "avsc": f"schemas/{shape}.avsc",
            "message": inputs.SHAPES[shape].message,
            "avro_id": ids.get(shape),
            "protobuf_id": ids.get("shop"),
            "text_id": ids.get("text"),
        }
        return str(values[name])

    @cached_property
    def _source(self) -> str:
        key = self._row.source.format_map(self)
        if key not in self._server.sources:
            topic = f"{self._name}-source"
            loads.create_empty_topic(self._server.address, topic, PARTITIONS)
            self._execute(self._script(self._row.source, topic))
            self._server.sources[key] = topic
        return self._server.sources[key]

    def _words(self, line: str) -> list[str]:
        return [word.format_map(self) for word in shlex.split(line)]

    def _command(self, line: str, root: Path | None = None) -> list[str]:
        python = ["env", f"PYTHONPATH={root or self._root}", sys.executable]
        return [*python, "-m", "pykbroker", *self._words(line), "--bootstrap-server", self._server.bootstrap]

    def _script(self, line: str, topic: str) -> list[str]:
        name, *arguments = self._words(line)
        return [sys.executable, scripts.__file__, name, self._server.bootstrap, topic, *arguments]

    def _execute(self, command: list[str], given: bytes = b"", variables: Mapping[str, str] | None = None) -> float:
        """Returns the CPU seconds of a program, whose output goes to the file `_output`."""
        environment = {name: value for name, value in os.environ.items() if name not in _UNSET}
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        with self._output.open("wb") as output:
            done = subprocess.run(
                command,
                input=given,
                stdout=output,
                stderr=subprocess.PIPE,
                cwd=self._stage.folder,
                env={**environment, **(variables or {})},
                timeout=_TIMEOUT,
                check=False,
            )
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        if done.returncode:
            raise RunFailed(f"{self._row.title} has failed: {done.stderr.decode(errors='replace')[-1000:]}")
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def _measure(self, command: list[str], given: bytes = b"", *, creates_topic: bool = False) -> float:
        with self._target(creates_topic=creates_topic):
            before = self._server.cpu_seconds()
            seconds = self._execute(command, given, {"PYTHONUNBUFFERED": "1"} if self._row.is_unbuffered else {})
            if self._row.front != COMMAND:
                seconds += self._server.cpu_seconds() - before
        if not self._row.writes:
            printed = self._output.read_bytes().decode(errors="replace")
            self._check(printed.count("\n") - (_SAVED_EXTRA_LINES if "save" in command else 0), printed)
        return seconds

    @contextmanager
    def _target(self, *, creates_topic: bool = False) -> Iterator[None]:
        """Provides the topic of a row that writes, and checks afterwards that it has all records."""
        if self._row.writes and not creates_topic:
            loads.create_empty_topic(self._server.address, self._name, PARTITIONS)
        if self._row.front != COMMAND:
            self._server.await_idle()
        yield
        if self._row.writes:
            self._check(sum(self._server.ends(self._name)))
            self._server.delete(self._name)

    def _check(self, count: int, output: str | None = None) -> None:
        if count != (expected := 1 if self._row.finds_one else self._input.records):
            raise RunFailed(f"{self._row.title} has handled {count} records instead of {expected}")
        if output is not None and self._row.shows.replace(" ", "") not in output[:100_000].replace(" ", ""):
            raise RunFailed(f"the output of {self._row.title} lacks {self._row.shows}: {output[:300]}")

    def _kit(self) -> float:
        (home := self._stage.folder / self._name).mkdir(0o700)  # a new one, so that no checks of a project are cached
        project = home / "pykbroker.toml"
        schemas = "schemas = '../schemas'\n" if self._row.has_schemas else ""
        project.write_text(f"{schemas}[topics.t]\npartitions = {PARTITIONS}\n{self._row.project.format_map(self)}\n")
        variables = dict.fromkeys(("HOME", "XDG_DATA_HOME", "PYKBROKER_RUNTIME_DIR"), str(home))
        command = [sys.executable, "-c", _KIT, str(project), self._row.ours.format_map(self)]
        self._execute(command, variables=variables | {"PYTHONPATH": str(self._root)})
        seconds, count = self._output.read_text().split()
        self._check(int(count))
        return float(seconds)

    def _page(self) -> float:
        """Sends the requests that the page would send."""
        name, *pairs = self._words(self._row.ours)
        body: dict[str, Any] = dict(pair.split("=", 1) for pair in pairs)
        path = f"/api/records/{name}"
        with self._target(), self._server.http() as connection:
            before = self._server.cpu_seconds()
            if name == "produce_file":
                _post(connection, path, body | {"content": Path(body["name"]).read_text(encoding="utf-8")})
            elif name == "resend":
                for partition, end in enumerate(self._server.ends(body["topic"])):
                    for offset in range(end):
                        _post(connection, path, body | {"partition": partition, "offset": offset})
            elif name == "save":
                self._check(sum(step["records"] for step in _steps(connection, path, body, low="low", high="high")))
            else:
                steps = _steps(connection, path, body, high="low")
                records = [record for step in steps for record in step["records"]]
                self._check(len(records), json.dumps(records[-1:]))
            return self._server.cpu_seconds() - before


def _steps(connection: HTTPConnection, path: str, body: dict[str, Any], **passed_on: str) -> Iterator[dict[str, Any]]:
    """Yields the responses of a search. `passed_on` names the field of a response for each argument of the next."""
    yield (step := _post(connection, path, body))
    while step["left"]:
        yield (step := _post(connection, path, body | {name: step[field] for name, field in passed_on.items()}))


def _post(connection: HTTPConnection, path: str, body: Mapping[str, Any]) -> Any:
    connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    if response.status != 200:
        raise RunFailed(f"{path} has failed: {response.read()!r}")
    return json.load(response)
