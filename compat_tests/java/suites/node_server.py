"""Starts a node for each connection to a socket: `python -m compat_tests.java.suites.node_server SOCKET [JAVA...]`.

Kafka's tests start about ten thousand nodes. Imports take most of a node's CPU time, so this process does them once and
forks. With a Java command, each node is Apache Kafka instead. The server exits when its standard input ends.
"""

import gc
import importlib
import os
import pkgutil
import select
import signal
import socket
import sys
from pathlib import Path
from typing import NoReturn

import pykbroker
from compat_tests.java.suites import probe, stand_ins
from pykbroker.broker.config.properties import parse_properties
from pykbroker.cli.main import entry_point

NOT_FOR_NODES = ("__main__", "testing", "kit_server", "image", "demo", "sdk", "shake", "web", "client", "schemas")
OPTIONS = (
    "--stop-with-stdin",
    "--kafka-timing",
    "--set=pykbroker.kafka.strict=true",
    "--set=pykbroker.kafka.producer.ids=true",
    "--no-project",
    "--http-port",
    "off",
)


def import_modules(package: str, path: list[str]) -> None:
    for module in pkgutil.iter_modules(path):
        if module.name not in NOT_FOR_NODES and "windows" not in module.name:
            imported = importlib.import_module(f"{package}.{module.name}")
            if module.ispkg:
                import_modules(imported.__name__, list(imported.__path__))


def java_options(jaas: str, settings: dict[str, str]) -> str:
    """Returns the system properties that a test sets in its JVM for the servers. It allows its own mock's JWKS URL."""
    urls = ",".join(value for name, value in settings.items() if name.endswith("jwks.endpoint.url"))
    properties = {"java.security.auth.login.config": jaas, "org.apache.kafka.sasl.oauthbearer.allowed.urls": urls}
    return " ".join(f"-D{name}={value}" for name, value in properties.items() if value)


def run_node(connection: socket.socket, sockets: Path, java: list[str]) -> NoReturn:
    """Runs a node whose standard input and output are the connection. The first line of output is its process id."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    with connection, connection.makefile() as request:
        file, log, jaas, working_directory = request.readline().removesuffix("\n").split("\t")
        os.dup2(connection.fileno(), 0)
        os.dup2(connection.fileno(), 1)
    with open(log, "ab") as errors:
        os.dup2(errors.fileno(), 2)
    print(os.getpid(), flush=True)
    os.chdir(working_directory)  # some tests have relative log directories
    settings = {entry.name: entry.value for entry in parse_properties(Path(file).read_text(encoding="latin-1"))}
    if options := java_options(jaas, settings):
        os.environ["JDK_JAVA_OPTIONS"] = options
    if java:
        os.execvp(java[0], [*java, file])
    probe.install(settings, sockets)
    overrides = stand_ins.install(settings, Path(log).parent)
    sys.argv[1:] = ["serve", "--config", file, *OPTIONS, *(f"--set={name}={text}" for name, text in overrides.items())]
    entry_point()


def serve(path: str, java: list[str]) -> None:
    if not java:
        import_modules("pykbroker", list(pykbroker.__path__))
        gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel then reaps the nodes
    with socket.create_server(path, family=socket.AF_UNIX) as listener:
        print("listening", flush=True)
        while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
            connection, _ = listener.accept()
            if os.fork() == 0:
                listener.close()
                run_node(connection, Path(path).parent, java)
            connection.close()


if __name__ == "__main__":
    serve(sys.argv[1], sys.argv[2:])
