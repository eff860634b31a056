"""pykbroker run --shake and --mishap, with real commands."""

import json
import shlex
import signal
import sys

import pytest

from pykbroker.cli.main import main
from pykbroker.system import foreground
from pykbroker.system.process_tree import tree
from pykbroker.workbench.shake.mishaps import NAMES
from tests.cli.test_run import started

pytestmark = pytest.mark.slow

ONE_MISHAP = ["--topic", "bills", "--shake", "--shake-except", ",".join(set(NAMES) - {"write-unconfirmed"})]
# Sends one record without retries, so a single failed Produce request shows in the output.
WRITE = """
import os, sys
from confluent_kafka import Producer
errors = []
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "retries": 0, "linger.ms": 0})
producer.produce("bills", b"1", on_delivery=lambda error, _: errors.append(error))
producer.flush()
print("lost" if errors[0] else "written", flush=True)
"""
STRICT = [sys.executable, "-c", f"{WRITE}sys.exit(7 if errors[0] else 0)"]


def run(tmp_path_factory, *arguments: str) -> tuple[int, str, str]:
    with started(tmp_path_factory.mktemp("run"), *arguments) as process:
        output, errors = process.communicate()
    return process.returncode, output, errors


def test_a_finding_is_confirmed_and_its_option_replays_it(tmp_path_factory):
    code, output, errors = run(tmp_path_factory, *ONE_MISHAP, "--", *STRICT)
    assert (code, output) == (1, "written\n"), errors
    assert "The output under the mishap:\nlost\nPasses on a healthy Kafka, but failed 3 of 3 times" in errors
    assert errors.endswith("1 test, 5 runs, 1 broke, 0 unstable, 0 mishaps not reached, 0 tests not shaken\n")

    option = shlex.split(errors.partition("To replay it:")[2].splitlines()[0])
    code, output, errors = run(tmp_path_factory, "--topic", "bills", *option, "--", *STRICT)
    assert (code, output) == (7, "lost\n")
    assert errors.startswith("Failed under this mishap:")


def test_a_replay_fails_if_its_mishap_is_not_reached(tmp_path_factory):
    code, _, errors = run(tmp_path_factory, "--mishap", "write-outage", "--", sys.executable, "-c", "")
    assert code == 1
    assert "write-outage: The mishap was not reached" in errors


def test_a_command_that_fails_anyway_keeps_its_exit_code_and_gets_a_report(tmp_path_factory, tmp_path):
    report = tmp_path / "report.json"
    options = "--shake", f"--shake-report={report}"
    code, _, errors = run(tmp_path_factory, *options, "--", sys.executable, "-c", "exit(3)")
    assert code == 3
    assert [test["verdict"] for test in json.loads(report.read_bytes())["tests"]] == ["not-shaken"]
    assert "not shaken: it does not pass on a healthy Kafka" in errors


def test_a_signal_ends_the_shaking_instead_of_counting_as_a_failure(tmp_path_factory):
    script = f"{WRITE}if errors[0]:\n os.kill(os.getppid(), {signal.SIGTERM:d}); __import__('signal').pause()"
    code, _, errors = run(tmp_path_factory, *ONE_MISHAP, "--", sys.executable, "-c", script)
    assert (code, errors) == (128 + signal.SIGTERM, "")


def test_an_interrupted_loss_check_says_so(tmp_path_factory):
    script = "import os, signal; os.kill(os.getppid(), signal.SIGTERM); signal.pause()"
    code, _, errors = run(tmp_path_factory, "--loss-check", "--", sys.executable, "-c", script)
    assert code == 128 + signal.SIGTERM
    assert "the loss check was interrupted" in errors


@pytest.mark.parametrize("is_declared", [False, True])
def test_a_loss_check_without_a_service_says_so_before_the_command_starts(tmp_path_factory, tmp_path, is_declared):
    (project := tmp_path / "pykbroker.toml").write_text('[service]\ngroups = ["g"]' * is_declared, encoding="utf-8")
    command = sys.executable, "-c", "import sys; print('started', file=sys.stderr)"
    _, _, errors = run(tmp_path_factory, "--loss-check", f"--project={project}", "--", *command)
    assert ("this run only proposes that table" in errors[: errors.index("started")]) != is_declared


@pytest.mark.parametrize("limits", [(0.01,), (3600, lambda _: True)], ids=["timeout", "stuck"])
def test_a_hanging_command_is_killed(tmp_path, limits):
    pids: list[int] = []
    with (tmp_path / "output").open("wb") as output:
        command = [sys.executable, "-c", "import signal; signal.pause()"]
        result = foreground.run(command, {}, pids.append, foreground.Unattended(output, *limits))
    assert (result.has_timed_out, result.is_interrupted, tree(pids)) == (True, False, [])


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--mishap", "write-outag"], "write-outage"),
        (["--shake", "--shake-except", "small-fetches, write-outag"], "'write-outag'"),
        (["--shake-except", "write-outage"], "add --shake"),
        (["--shake-only", "write-outage"], "add --shake"),
        (["--shake", "--shake-only", "write-outag"], "'write-outag'"),
        (["--shake-strict"], "--shake-strict has no effect alone"),
        (["--shake", "--shake-also", "tombston"], "'tombston'"),
        (["--shake", "--shake-except", "write-outage topc=a"], "topc"),
        (["--mishap", "write-outage broker=0"], "broker must be"),
        (["--shake", "--mishap", "write-outage"], "not allowed with"),
    ],
)
def test_invalid_options_are_rejected_before_the_command_runs(options, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(["run", *options, "--", "no-such-command"])
    assert message in capsys.readouterr().err


def test_a_report_that_cannot_be_written_is_rejected_before_the_command_runs(tmp_path, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(["run", "--shake", "--shake-report", str(tmp_path), "--", sys.executable, "-c", ""])
    assert f"--shake-report: cannot write {tmp_path}" in capsys.readouterr().err
