"""Runs the steps of failure_steps.py, and keeps their results, their exceptions' names and their exit codes."""

import re
from collections.abc import Callable
from pathlib import Path

from compat_tests.scripts.failure_steps import SETUP, STATES
from compat_tests.scripts.transcript import VARYING, Run, run_steps
from pykbroker.workbench.client import Client
from tests.support.waiting import eventually

SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "offsets.topic.num.partitions": "2",
    "offsets.topic.replication.factor": "1",  # otherwise pykbroker adds replicas, and no group loses its coordinator
}
SHORT = "default.api.timeout.ms=1000\nrequest.timeout.ms=1000\ndelivery.timeout.ms=1000\nlinger.ms=0\n"
EXCEPTION = re.compile(r"org\.apache\.kafka\.common\.errors\.(\w+Exception)")
# The wording of these lines differs, so only the names of their exceptions are compared.
MESSAGE = re.compile(
    r"\t(at |\.\.\.)|Caused by|java\.|org\.apache|.*ERROR |WARN|Warning|Waiting|Error|Skip|pykbroker |.*KIP-848"
)


def prepare(run: Run, address: str, stop_second_broker: Callable[[], object]) -> None:
    with Client([address], {}) as client:
        eventually(lambda: len(client.metadata([]).brokers) == 2)
        run_steps(run, address, SETUP, "NAME")
        # run_steps() needs the rights that this ACL takes away.
        words = "--add --allow-principal User:* --operation ClusterAction --cluster --bootstrap-server"
        assert run("acls", [*words.split(), address], "")[0] == 0
        stop_second_broker()
        eventually(lambda: len(client.metadata([]).brokers) == 1)


def transcript(run: Run, address: str, state: str, folder: Path, *, is_kafka: bool = False) -> list[str]:
    (folder / "short.properties").write_text(SHORT, encoding="utf-8")
    lines = []
    for step in STATES[state].strip().splitlines():
        command, _, text = step.lstrip("! ").partition(" <<< ")
        script, *words = command.split()
        if words[-1] == "SHORT":
            words[-1:] = ["--command-config", str(folder / "short.properties")]
        server = ["--bootstrap-server", address]
        code, output = run(script, [*words, *server] if script == "cluster" else [*server, *words], text)
        if step.startswith("!") and not is_kafka:
            assert code == 1, f"{step}\n{output}"
            code = 0
        names = set(EXCEPTION.findall(re.sub(r"Caused by: \S+DisconnectException", "", output)))
        results = [] if code else [_result(line) for line in output.splitlines() if line and not MESSAGE.match(line)]
        lines += [f"$ {step}", *sorted(results), *sorted(names), f"exit {code}"]
    return lines


def _result(line: str) -> str:
    without_error = re.sub(r"(Error|due to): .*", r"\1", VARYING.sub("*", line))
    return " ".join(re.sub(r"(?<=127\.0\.0\.1 )[0-9]+", "PORT", without_error).split())
