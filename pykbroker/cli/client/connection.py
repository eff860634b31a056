"""Creates the kafka-python clients of a command, and turns their errors into readable messages."""

import re
import socket
import ssl
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from kafka import KafkaAdminClient, errors
from kafka.net.sasl.scram import ScramClient

from pykbroker.cli.client import client_config, kafka_python_patches
from pykbroker.cli.client.screen import Failure

_RETRY_SECONDS = 0.1
_MIN_STALL_TIMEOUT = 30


class Kafka(NamedTuple):
    """A connection to a cluster. `arguments` configures a producer or consumer. `settings` comes from --config."""

    admin: Any
    arguments: dict[str, Any]
    settings: dict[str, str]
    timeout: float

    @property
    def patience(self) -> float:
        """Returns the seconds that reading or writing may stall. This is long enough for a leader failover."""
        return max(self.timeout, _MIN_STALL_TIMEOUT)

    def ask(self, question: Callable[..., Any], *arguments: Any) -> Any:
        """Calls `question` and retries retriable errors until the timeout, because the admin client does not retry
        them.
        """
        deadline = time.monotonic() + self.timeout
        while True:
            try:
                return question(*arguments)
            except errors.KafkaError as error:
                if not error.retriable or time.monotonic() > deadline:
                    raise
            time.sleep(_RETRY_SECONDS)


@contextmanager
def connected(options: Namespace) -> Iterator[Kafka]:
    """Connects to the cluster. Raises Failure if that fails, or if kafka-python raises an error in the block."""
    settings, addresses = client_config.load(options.config, options.bootstrap)
    arguments = client_config.security(settings)
    user = arguments.get("sasl_plain_username", "")
    if arguments.get("sasl_mechanism", "").startswith("SCRAM"):
        arguments["sasl_plain_username"] = _scram_name(user)
    arguments |= {
        "bootstrap_servers": _reachable(addresses, arguments.get("ssl_context"), options.timeout),
        "bootstrap_timeout_ms": options.timeout * 1000,
        "client_id": settings.get("client.id", "pykbroker-cli"),
        "reconnect_backoff_max_ms": 1000,
    }
    kafka_python_patches.add_snappy()
    kafka_python_patches.add_lz4()
    with _admin(arguments, user) as admin:
        try:
            yield Kafka(admin, arguments, settings, options.timeout)
        except (errors.KafkaConnectionError, errors.NodeNotReadyError):
            brokers = ", ".join(kafka_python_patches.advertised(admin).values())
            raise Failure(
                f"cannot reach one of the advertised brokers ({brokers}): "
                "it has stopped, or its advertised.listeners cannot be reached from here"
            ) from None
        except errors.KafkaError as error:
            raise Failure(told(error)) from None


def _scram_name(user: str) -> str:
    """Escapes "=" and "," as SCRAM requires, unless kafka-python does so. Its release 3.0.12 does not."""
    if b"=2C" in ScramClient(",", "", "SCRAM-SHA-256").first_message():
        return user
    return user.replace("=", "=3D").replace(",", "=2C")


def _reachable(addresses: list[str], context: ssl.SSLContext | None, timeout: float) -> str:
    """Returns the first address that accepts a connection. kafka-python would keep retrying and hide the cause."""
    causes = []
    for address in addresses:
        host, _, port = address.rpartition(":")
        advice = "start a broker with `pykbroker`, or give another address with --bootstrap"
        try:
            with socket.create_connection((host.strip("[]"), int(port)), timeout) as connection:
                if context:
                    advice = "TLS failed: check security.protocol and the trusted certificates in --config"
                    context.wrap_socket(connection, server_hostname=host.strip("[]")).close()
                return address
        except (OSError, UnicodeError) as error:
            cause = getattr(error, "verify_message", None) or getattr(error, "strerror", None) or error
            causes.append(f"{address} ({cause})")
    raise Failure(f"cannot connect to {', '.join(causes)}; {advice}")


def _admin(arguments: dict[str, Any], user: str) -> Any:
    try:
        return KafkaAdminClient(**arguments, kafka_client=kafka_python_patches.network_client)
    except (errors.KafkaError, OSError) as error:
        raise Failure(f"{arguments['bootstrap_servers']} {_refusal(arguments, user, error)}") from None


def _refusal(arguments: dict[str, Any], user: str, error: Exception) -> str:
    protocol = arguments["security_protocol"]
    if isinstance(error, (errors.KafkaTimeoutError, errors.RequestTimedOutError)):
        return "accepts connections but does not respond in time: check that it is a broker's port, or raise --timeout"
    if isinstance(error, errors.IncompatibleBrokerVersion):
        return f"may be a controller's port, or may not support SASL: {error}"
    # kafka-python often loses the broker's last response, so a wrong password looks like any closed connection.
    if "SASL" in protocol:
        login = f"{user} with {arguments['sasl_mechanism']} over {protocol}"
        return f"did not authenticate {login}: check name and password, then sasl.mechanism and security.protocol"
    return f"does not respond to Kafka requests over {protocol}: check the port; set TLS and SASL with --config FILE"


def told(error: Any) -> str:
    if isinstance(error, errors.AuthorizationError):
        return f"the broker's ACLs do not allow this user to do that ({error.message})"
    if isinstance(error, errors.BrokerResponseError):
        detail = error.args[0] if error.args and error.args[0] else error.description
        return f"{detail} ({error.message})"
    return str(error)


def check(name: str, code: int, message: str | None = None) -> None:
    """Raises Failure if `code`, from a response about the topic or group `name`, is an error."""
    if code:
        raise Failure(f"{name}: {told(errors.for_code(code)(message))}")


def check_text(name: str, outcome: str | None) -> None:
    """Raises Failure if `outcome`, a result that kafka-python has formatted as text, is an error."""
    if outcome not in (None, "OK"):
        raise Failure(f"{name}: " + re.sub(r"^\[Error -?\d+\] (\w+: (?!None$|$))?", "", str(outcome)))
