"""Replacements for the Kafka scripts that health checks and init steps call. Other scripts print an alternative."""

import sys
from argparse import Namespace
from collections.abc import Iterator

from kafka.admin import KafkaAdminClient
from kafka.errors import KafkaError, KafkaTimeoutError

from pykbroker.cli import main as cli
from pykbroker.cli.client import client_config
from pykbroker.cli.client.connection import told
from pykbroker.cli.client.screen import Failure, UsageError
from pykbroker.cli.output import run_quietly
from pykbroker.cli.parser import Parser
from pykbroker.protocol.apis import API_TABLE

from . import topics

_INSTEAD = {
    "kafka-console-consumer.sh": "`pykbroker consume`",
    "kafka-console-producer.sh": "`pykbroker produce`",
    "kafka-consumer-groups.sh": "`pykbroker groups`",
    "kafka-dump-log.sh": "`pykbroker dump-log`",
    "kafka-get-offsets.sh": "`pykbroker topics`",
    "kafka-server-start.sh": "`pykbroker --config FILE`",
}


def _cluster_id(admin: KafkaAdminClient, _: Namespace) -> Iterator[str]:
    yield f"Cluster ID: {admin.describe_cluster()['cluster_id']}"


def _api_versions(admin: KafkaAdminClient, _: Namespace) -> Iterator[str]:
    for broker in admin.describe_cluster()["brokers"]:
        if broker.get("is_fenced"):
            continue
        number, rack = broker["broker_id"], broker["rack"] or "null"
        served = admin.get_broker_version_data(number).api_versions
        yield f"{broker['host']}:{broker['port']} (id: {number} rack: {rack} isFenced: false) -> ("
        yield ",\n".join(_versions(key, *served[key]) for key in sorted(served) if key in API_TABLE)
        yield ")"


def _versions(key: int, lowest: int, highest: int) -> str:
    api = API_TABLE[key]
    span = lowest if lowest == highest else f"{lowest} to {highest}"
    return f"\t{api.name}({key}): {span} [usable: {min(highest, api.latest_version)}]"


_SCRIPTS = {
    "kafka-topics.sh": topics.run,
    "kafka-cluster.sh": _cluster_id,
    "kafka-broker-api-versions.sh": _api_versions,
}


def main(script: str, arguments: list[str]) -> int:
    if script == "kafka-storage.sh" and arguments[:1] in (["format"], ["info"], ["random-uuid"]):
        return cli.main(arguments)
    try:
        return run_quietly(lambda: _run(script, arguments))
    except (Failure, OSError, KafkaError) as error:
        print(f"{script}: {told(error)}", file=sys.stderr)
        return 1


def _run(script: str, arguments: list[str]) -> int:
    if script not in _SCRIPTS:
        instead = _INSTEAD.get(script, "the script from an apache/kafka container")
        raise UsageError(f"this is pykbroker's image, which has no Java: use {instead}")
    options = _parser(script).parse_args(arguments)
    with _connect(options) as admin:
        for line in _SCRIPTS[script](admin, options):
            print(line)
    return 0


def _parser(script: str) -> Parser:
    parser = Parser(script, "pykbroker's stand-in for Kafka's script. It has only these options.")
    config_flags = ["--command-config"]
    if script == "kafka-cluster.sh":
        parser.add_argument("command", choices=["cluster-id"])
        config_flags += ["--config", "-c"]
    elif script == "kafka-topics.sh":
        topics.add_options(parser)
    parser.add_argument("--bootstrap-server", "-b", required=True, metavar="HOST:PORT")
    parser.add_argument(*config_flags, metavar="FILE", help="a client's properties, for TLS and a login")
    return parser


def _connect(options: Namespace) -> KafkaAdminClient:
    """Connects, retrying for as long as Kafka's tools do, because an init step often starts before its broker."""
    settings = client_config.read(options.command_config)
    patience = settings.get("default.api.timeout.ms", "60000")
    if not patience.isdecimal():
        raise UsageError(f"default.api.timeout.ms={patience} is not a number of milliseconds")
    try:
        return KafkaAdminClient(
            bootstrap_servers=client_config.addresses(options.bootstrap_server, settings),
            bootstrap_timeout_ms=int(patience),
            client_id=settings.get("client.id", "pykbroker-cli"),
            reconnect_backoff_max_ms=1000,
            **client_config.security(settings),
        )
    except KafkaTimeoutError:
        advice = "check the address, and give TLS settings and a login by --command-config"
        raise Failure(f"no broker answers at {options.bootstrap_server}: {advice}") from None
