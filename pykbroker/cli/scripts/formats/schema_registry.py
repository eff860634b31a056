"""The registry of Confluent's console tools, and the properties that their producers and consumers share."""

import re
from argparse import Namespace
from collections.abc import Collection, Mapping
from typing import Any

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas import location, rest
from pykbroker.cli.schemas.sources import SchemaReader
from pykbroker.cli.scripts.environment import CONNECT_TIMEOUT_SECONDS, Environment
from pykbroker.workbench.discovery.projects import broker_processes
from pykbroker.workbench.discovery.running import running
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF

URL, VALIDATES = "schema.registry.url", "json.fail.invalid.schema"
SHARED_DEFAULTS = {URL: "http://localhost:8081", VALIDATES: "true"}
SCRIPT_PREFIXES = {AVRO: "kafka-avro", JSON: "kafka-json-schema", PROTOBUF: "kafka-protobuf"}
JAVA_NAMES = {AVRO: "Avro", JSON: "JsonSchema", PROTOBUF: "Protobuf"}
_CONNECTION = re.compile(r"(schema\.registry\.)?(basic|bearer)\.auth\.|schema\.registry\.ssl\.|sasl\.")
# The families of settings with which Confluent's serializers change data, select schemas or reach the registry.
_HAS_EFFECT = re.compile(
    r"(avro|json|specific|derive|use|rule|validation|context|reference|propagate|skip|wrapper|proxy)\."
    r"|schema\.(format|reflection|registry\.proxy)|config\.providers|.*\.encoding$"
    r"|(key|value)\.(metadata|rule|schema\.(id\.|guid))"
)


def line_properties(properties: Mapping[str, str], own: Collection[str]) -> dict[str, str]:
    """Returns the properties for the plain reader or formatter, which warns of unknown ones. Raises Failure."""
    others = {name: value for name, value in properties.items() if name not in own and not _CONNECTION.match(name)}
    for name, value in others.items():
        if _HAS_EFFECT.match(name) and value.strip().lower() != "false":
            raise Failure(f"--property {name} is not supported. Remove it, or use Confluent's own script")
    return others


class _Client(rest.Client):
    URL_OPTION, SETTINGS_OPTION = f"--property {URL}", "--property"
    CREDENTIALS = "--property basic.auth.user.info=NAME:PASSWORD"


class Registry(SchemaReader):
    """Connects at the first request. Raises RegistryError if a schema or subject is at fault, and otherwise Failure."""

    def __init__(self, properties: dict[str, str], environment: Environment) -> None:
        super().__init__()
        address = location.find(Namespace(registry=None, bootstrap=None, config=None), properties)
        # Like Java, the scripts ignore the proxy variables.
        self._client = _Client(address._replace(proxy=None), CONNECT_TIMEOUT_SECONDS, is_named=True)
        self._environment = environment

    def close(self) -> None:
        self._client.close()

    def get(self, path: str, **query: bool | str) -> Any:
        return self.call("GET", path, **query)

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        try:
            return self._client.call(method, path, body, **query)
        except rest.Unreachable as error:
            raise Failure(f"{error}. {_advice(self._environment)}") from None


def _advice(environment: Environment) -> str:
    """Names the URLs of the running registries. Advises --registry-port only if no broker has that option."""
    urls, has_own_port, is_of_up = [], False, True
    processes = {tuple(process.addresses): process for process in broker_processes()}
    for broker in running():
        if broker.page:
            urls.append(f"{broker.page}/registry")
        if process := processes.get(tuple(broker.addresses)):
            is_of_up &= process.is_owned
            # The registry's port follows those of the brokers and the page, and has the page's host.
            for port in process.ports[len(broker.addresses) + bool(broker.page) :]:
                urls.append(f"{broker.page.rpartition(':')[0] if broker.page else 'http://localhost'}:{port}")
                has_own_port = True
    if not (urls or environment.has_up):
        return "To use the registry of a pykbroker in another container, see `pykbroker help containers`"
    restart = "start the broker with --registry-port 8081"
    if environment.has_up and is_of_up:
        restart = "run `pykbroker down` and `pykbroker up --registry-port 8081`"
    if not urls:
        return f"To use pykbroker's registry, {restart}, and give --property {URL}={SHARED_DEFAULTS[URL]}"
    advice = f"To use pykbroker's registry, give --property {URL}={' or '.join(sorted(urls))}"
    return advice if has_own_port else f"{advice}. To serve it at {SHARED_DEFAULTS[URL]} too, {restart}"
