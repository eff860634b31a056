"""The checks of Confluent's cub, dub and ub that wait for a service. `cub zk-ready` is in the package zookeeper."""

import base64
import os
import socket
import time
from argparse import Namespace
from collections.abc import Callable
from urllib.parse import urlsplit

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.command import Script, connect, number, read_settings
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.client import ClientError

_POLL_SECONDS = 0.2
# Maps a check of an HTTP service to the path that it requests, and to the text that the response must contain.
_SERVICES = {
    "sr-ready": ("/config", "compatibilityLevel"),
    "kr-ready": ("/topics", ""),
    "connect-ready": ("/", "version"),
    "ksql-server-ready": ("/info", "Ksql"),
    "control-center-ready": ("/", "Control Center"),
}
_MODES = {"writable": os.W_OK, "readable": os.R_OK, "executable": os.X_OK, "exists": os.F_OK, "existence": os.F_OK}
_port, _seconds = number(1, 2**16 - 1), number(0)


def main(script: Script) -> None:
    checks = {
        "kafka-ready": _kafka_ready,
        **dict.fromkeys(_SERVICES, _service_ready),
        "wait": _wait,
        "http-ready": _http_ready,
        "ensure": _ensure,
        "ensure-atleast-one": _ensure,
        "path": _path,
        "path-wait": _path_wait,
    }
    script.add_argument("check", choices=checks)
    if script.arguments[:1] in (["template"], ["render-template"], ["render-properties"]):
        raise Failure(
            f"{script.arguments[0]!r} is not supported, because this image has no templates. "
            "The services read their variables themselves, so remove this step, or write the file with the shell"
        )
    if (check := checks.get(next(iter(script.arguments), ""))) is None:
        script.parse()  # prints the help or fails, unless an option precedes the name
        script.error("the name of the check must come first")
    check(script)


def _poll(seconds: float, problem: Callable[[], str | None]) -> None:
    """Calls `problem` until it returns None. Raises Failure with the last problem after `seconds`."""
    deadline = time.monotonic() + seconds
    while text := problem():
        if time.monotonic() >= deadline:
            raise Failure(text)
        time.sleep(_POLL_SECONDS)


def _kafka_ready(script: Script) -> None:
    script.add_argument("brokers", type=number(0), help="wait for at least this many brokers")
    script.add_argument("timeout", type=_seconds, metavar="SECONDS")
    script.add_argument("-b", "--bootstrap_broker_list", "--bootstrap-servers", dest="bootstrap_server")
    script.add_argument("-z", "--zookeeper_connect", "--zookeeper-connect", dest="zookeeper")
    script.add_argument("-c", "--config", dest="command_config", metavar="FILE")
    script.add_argument("-s", "--security-protocol", "--security")
    options = script.parse()
    settings = read_settings(options) | {"request.timeout.ms": str(max(options.timeout, 1) * 1000)}
    if options.security_protocol:
        settings.setdefault("security.protocol", options.security_protocol)
    options.zookeeper_timeout, began = options.timeout, time.monotonic()
    with connect(options, settings) as client:

        def problem() -> str | None:
            expected = f"Expected {options.brokers} brokers but found only"
            try:
                count = len(client.fetch_metadata([]).brokers)
            except ClientError as error:
                if not error.is_retriable:
                    raise
                return f"{expected} 0: {error}"
            return f"{expected} {count}." if count < options.brokers else None

        _poll(options.timeout - (time.monotonic() - began), problem)


def _add_address(script: Script) -> None:
    script.add_argument("host")
    script.add_argument("port", type=_port)
    script.add_argument("timeout", type=_seconds, metavar="SECONDS")


def _wait(script: Script) -> None:
    _add_address(script)
    options = script.parse()

    def problem() -> str | None:
        try:
            socket.create_connection((options.host, options.port), max(options.timeout, 1)).close()
        except (OSError, UnicodeError) as error:
            return f"{options.host} cannot be reached on port {options.port}: {error}"
        return None

    _poll(options.timeout, problem)


def _service_ready(script: Script) -> None:
    _add_address(script)
    script.add_flags("--secure")
    script.add_argument("--ignore_cert", "--ignore-cert", action="store_true")
    script.add_argument("--username", default="")
    script.add_argument("--password", default="")
    options = script.parse()
    path, expected = _SERVICES[options.check]
    url = f"{'https' if options.secure else 'http'}://{host_and_port(options.host, options.port)}{path}"
    _poll(options.timeout, lambda: _http_problem(url, expected, options))


def _http_ready(script: Script) -> None:
    script.add_argument("url")
    script.add_argument("timeout", type=_seconds, metavar="SECONDS")
    script.set_defaults(ignore_cert=False, username="")
    options = script.parse()
    _poll(options.timeout, lambda: _http_problem(options.url, "", options))


def _http_problem(url: str, expected: str, options: Namespace) -> str | None:
    import ssl
    from http.client import HTTPException
    from urllib.request import Request, urlopen

    context = None
    if options.ignore_cert:
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        if urlsplit(url).scheme not in ("http", "https"):
            raise Failure(f"{url} is not a URL that starts with http:// or https://")
        request = Request(url)
        if options.username:
            credentials = base64.b64encode(f"{options.username}:{options.password}".encode()).decode()
            request.add_unredirected_header("Authorization", f"Basic {credentials}")
        with urlopen(request, timeout=max(options.timeout, 1), context=context) as response:
            body = response.read().decode(errors="replace")
    except (OSError, HTTPException) as error:
        return f"{url} is not ready: {error}"
    except ValueError as error:
        raise Failure(f"{url} is not a valid URL: {error}") from None
    return None if expected in body else f"Unexpected response from {url}: it does not contain {expected!r}"


def _ensure(script: Script) -> None:
    script.add_argument("names", nargs="+" if script.arguments[0] == "ensure-atleast-one" else 1, metavar="VARIABLE")
    names = script.parse().names
    if not any(map(os.environ.get, names)):
        raise Failure(f"{' or '.join(names)} is required.")


def _path(script: Script) -> None:
    script.add_argument("path")
    script.add_argument("mode", choices=_MODES)
    options = script.parse()
    if not os.access(options.path, _MODES[options.mode]):
        raise Failure(f"{options.path} " + (f"is not {options.mode}" if os.path.exists(options.path) else "is missing"))


def _path_wait(script: Script) -> None:
    script.add_argument("path")
    script.add_argument("timeout", type=_seconds, metavar="SECONDS")
    options = script.parse()
    _poll(options.timeout, lambda: None if os.path.exists(options.path) else f"{options.path} does not exist")
