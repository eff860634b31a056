"""A command behaves under `pykbroker run` as it does without it, and pykbroker's commands use the run's broker."""

import os
import resource
import signal
import subprocess
import sys

import pytest

from pykbroker.cli import why
from pykbroker.cli.client import client_config
from pykbroker.workbench.discovery import running
from pykbroker.workbench.discovery.running import RunningBroker
from tests.cli.test_run import CALL, RUN, started
from tests.support.print_signals import PRINT_SIGNALS

STOPS = [signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("send", "options", "prelude"),
    [(os.kill, [], ""), (os.killpg, ["--acls"], ""), (os.killpg, [], "import os; os.setpgid(0, 0)")],
    ids=["process", "group", "group that the command has left"],
)
def test_each_signal_reaches_the_command_once(tmp_path, send, options, prelude):
    nohup = lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN)  # noqa: E731  # used once
    with started(tmp_path, *options, sys.executable, "-c", prelude + PRINT_SIGNALS, preexec_fn=nohup) as process:
        process.stdout.readline()
        for number in [*STOPS, signal.SIGUSR1, signal.SIGTSTP, signal.SIGCONT]:
            send(process.pid, number)
            assert int(process.stdout.readline()) == number
        process.send_signal(signal.SIGUSR2)
        assert process.stdout.read() == ""
    assert process.returncode == 0


@pytest.mark.slow
def test_the_broker_serves_a_child_that_cleans_up_after_its_shell_has_died(tmp_path):
    script = f"""{CALL}
import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
shell = os.getppid()
print(flush=True)
signal.sigwait([signal.SIGTERM])
while os.getppid() == shell:
    os.sched_yield()
print([call("topics") for _ in range(20)][-1])
"""
    with started(tmp_path, "--topic", "a", "sh", "-c", '"$@"; :', "sh", sys.executable, "-c", script) as process:
        process.stdout.readline()
        os.killpg(process.pid, signal.SIGTERM)
        assert process.stdout.read() == "['a']\n"
    assert process.returncode == 128 + signal.SIGTERM


@pytest.mark.slow
@pytest.mark.linux
def test_the_command_inherits_what_it_would_without_run(tmp_path):
    script = """
import os, resource, signal, sys
names = {entry.partition("=")[0] for entry in open("/proc/self/environ").read().split("\\0")}
print(sorted(name for name in names if not name.startswith(("KAFKA_", "SCHEMA_", "PYKBROKER_", "TMPDIR"))))
print(signal.getsignal(signal.SIGHUP), signal.pthread_sigmask(signal.SIG_BLOCK, []), os.listdir("/proc/self/fd"))
print(resource.getrlimit(resource.RLIMIT_NOFILE))
sys.exit(130)
"""

    def prepare():
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])

    with open(os.devnull) as inherited:
        env = {"PYKBROKER_RUNTIME_DIR": str(tmp_path)}
        popen = {"env": env, "preexec_fn": prepare, "pass_fds": [inherited.fileno()], "capture_output": True}
        plain, wrapped = (subprocess.run([*run, sys.executable, "-c", script], **popen) for run in ([], RUN))
    assert (wrapped.returncode, wrapped.stdout) == (130, plain.stdout)


@pytest.mark.slow
def test_commands_use_the_broker_of_the_innermost_run(tmp_path):
    (schemas := tmp_path / "schemas").mkdir()
    (schemas / "inner-value.avsc").write_text('"string"')
    script = "from pykbroker.cli.main import main\nfor name in 'topics', 'schemas', 'why': assert main([name]) == 0"
    inner = [*RUN, "--topic", "inner-topic", "--schemas", str(schemas), sys.executable, "-c", script]
    with started(tmp_path, "--topic", "outer-topic", *inner) as process:
        output, errors = process.communicate()
    assert process.returncode == 0, errors
    assert ("inner-topic" in output, "inner-value" in output, "outer-topic" in output) == (True, True, False)


def test_an_explicit_address_wins_and_generic_variables_are_ignored(monkeypatch):
    monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", "127.0.0.1:3")
    monkeypatch.delenv("PYKBROKER_RUN", raising=False)
    other = RunningBroker("http://127.0.0.1:4", "token", ["127.0.0.1:9092"])
    for module in (why, running):
        monkeypatch.setattr(module, "running", lambda: [other])
    assert (client_config.addresses(None, {}), why.find_broker(None)) == (other.addresses, other)
    monkeypatch.setenv("PYKBROKER_RUN", "http://127.0.0.1:5 127.0.0.1:1,127.0.0.1:2")
    assert client_config.addresses(None, {}) == ["127.0.0.1:1", "127.0.0.1:2"]
    assert why.find_broker(None).page == "http://127.0.0.1:5"
    assert client_config.addresses("9092", {}) == ["localhost:9092"]
    assert client_config.addresses(None, {"bootstrap.servers": "127.0.0.1:9092"}) == other.addresses
    assert why.find_broker(("localhost", 9092)) == other
