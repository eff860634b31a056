"""Confluent's serializers for Python and Node, and pykbroker's commands, read each other's records."""

import base64
import json
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient

from compat_tests.node.programs import install
from compat_tests.registry import orders
from compat_tests.registry.conftest import RegistryBroker
from compat_tests.registry.orders import FORMATS, ORDER, PLACES

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(400)]
HERE = Path(__file__).resolve().parent


class Case(NamedTuple):
    library: str  # the library that writes the record
    kind: str
    place: str

    @property
    def topic(self) -> str:
        return "-".join(self)

    def job(self, library: str) -> dict[str, str]:
        return {**self._asdict(), "topic": self.topic, "library": library}

    def is_for_kafkajs(self) -> bool:
        """@kafkajs/confluent-schema-registry supports neither headers nor Protobuf's message indexes."""
        return self.place == "prefix" and self.kind != "PROTOBUF"


BY_PYTHON = [Case("python", kind, place) for kind in FORMATS for place in PLACES]
BY_NODE = [case._replace(library="confluent") for case in BY_PYTHON]
BY_NODE += [case._replace(library="kafkajs") for case in BY_PYTHON if case.is_for_kafkajs()]
BY_COMMAND = [Case("command", kind, "prefix") for kind in FORMATS]
ALL = BY_PYTHON + BY_COMMAND + BY_NODE


def each(cases: list[Case]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("case", cases, ids=lambda case: case.topic)


def run(*command: str | Path, given: str = "") -> str:
    done = subprocess.run(command, input=given, capture_output=True, encoding="utf-8", timeout=200, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def command(broker: RegistryBroker, *arguments: str, given: str = "") -> str:
    where = ("-b", broker.bootstrap, "--registry", broker.url)
    return run(sys.executable, "-m", "pykbroker", *arguments, *where, given=given)


@pytest.fixture(scope="module")
def written(broker: RegistryBroker) -> RegistryBroker:
    """Returns the broker after Python's serializers and `pykbroker produce` have written their records."""
    for case in BY_PYTHON:
        orders.write(broker.bootstrap, broker.url, case.topic, case.kind, case.place)
    with SchemaRegistryClient({"url": broker.url}) as client:
        for case in BY_COMMAND:
            # Protobuf is registered as text here, and the stock deserializers request it as a descriptor.
            client.register_schema(f"{case.topic}-value", orders.schema_of(client, case.kind))
            message = ("--message", "shop.Basket.Order") if case.kind == "PROTOBUF" else ()
            command(broker, "produce", case.topic, "--schema", f"{case.topic}-value", *message, given=json.dumps(ORDER))
    return broker


@pytest.fixture(scope="module")
def read_by_node(written: RegistryBroker, tmp_path_factory: pytest.TempPathFactory) -> Any:
    """Runs program.js, which writes its records and then reads all. Returns the orders by library and topic."""
    task = {
        "bootstrap": written.bootstrap,
        "url": written.url,
        "order": ORDER,
        "texts": orders.TEXTS,
        "descriptors": base64.b64encode(orders.DESCRIPTORS.SerializeToString()).decode(),
        "write": [case.job(case.library) for case in BY_NODE],
        "read": [case.job("confluent") for case in ALL]
        + [case.job("kafkajs") for case in ALL if case.is_for_kafkajs()],
    }
    program = install(tmp_path_factory.mktemp("node"), HERE / "program.js", packages=HERE)
    return json.loads(run("node", program, given=json.dumps(task)))


@each(BY_PYTHON + BY_COMMAND)
def test_python_reads_what_python_and_the_command_wrote(written: RegistryBroker, case: Case) -> None:
    assert orders.read(written.bootstrap, written.url, case.topic, case.kind, case.place) == ORDER


def assert_consume_decodes(broker: RegistryBroker, cases: list[Case]) -> None:
    topics = [case.topic for case in cases]
    lines = command(broker, "consume", *topics, "--exit", "--decode", "--format", r"%t %v\n").splitlines()
    decoded = {topic: json.loads(value) for topic, value in (line.split(" ", 1) for line in lines)}
    assert decoded == dict.fromkeys(topics, ORDER)


def test_consume_decodes_what_python_wrote(written: RegistryBroker) -> None:
    assert_consume_decodes(written, BY_PYTHON)


@pytest.mark.full
@pytest.mark.node
@pytest.mark.usefixtures("read_by_node")
def test_consume_decodes_what_node_wrote(broker: RegistryBroker) -> None:
    assert_consume_decodes(broker, BY_NODE)


@pytest.mark.node
@pytest.mark.usefixtures("read_by_node")
@each(BY_NODE)
def test_python_reads_what_node_wrote(broker: RegistryBroker, case: Case) -> None:
    assert orders.read(broker.bootstrap, broker.url, case.topic, case.kind, case.place) == ORDER


@pytest.mark.node
@each(ALL)
def test_node_reads_what_every_library_wrote(read_by_node: Any, case: Case) -> None:
    assert read_by_node["confluent"][case.topic] == ORDER
    if case.is_for_kafkajs():
        assert read_by_node["kafkajs"][case.topic] == ORDER
