"""pykbroker run --shake for a command that does not exit after its tests, like Jest with an open client."""

import sys
from collections import Counter

import pytest

from pykbroker.cli.run.named_kits import RunKits
from pykbroker.cli.run.once import Setup
from pykbroker.cli.run.shaken_run import Yardstick, run_unattended
from pykbroker.workbench.admin.local.options import Options
from tests.cli import test_run_shake_kits
from tests.cli.test_run_shake_kits import ONE_MISHAP, Command
from tests.cli.test_run_suite import named

pytestmark = pytest.mark.slow
run = test_run_shake_kits.run

PROGRAM = """
import http.client, json, os, threading

def call(method, path, **arguments):
    server = http.client.HTTPConnection(os.environ["PYKBROKER_HTTP_URL"].removeprefix("http://"))
    server.request(method, path, json.dumps(arguments), {"Content-Type": "application/json"})
    return json.load(server.getresponse())

kit = call("POST", "/api/kits", test="mailer")["path"]
call("POST", kit + "/test_result", test="mailer", outcome="failed")
call("DELETE", kit)
threading.Event().wait()
"""


def test_a_program_that_does_not_exit_is_ended_and_its_result_is_kept(monkeypatch):
    monkeypatch.setattr("pykbroker.cli.run.shaken_run.stuck_after", lambda seconds: seconds)
    clean = Yardstick(seconds=0, last_event_age=0, events=Counter(mailer=3))
    monkeypatch.setattr("pykbroker.cli.run.shaken_run.time_limit", lambda _: 10**6)
    ended = run_unattended([sys.executable, "-c", PROGRAM], Setup(Options()), kits := RunKits(None), clean)
    assert ended.ending.endswith("because it did not exit after its tests")
    assert [result.outcome for result in kits.named["mailer"].results] == ["failed"]


def test_the_warning_comes_once_and_a_missing_test_or_an_open_kit_is_awaited(run, monkeypatch):
    monkeypatch.setattr("pykbroker.cli.run.shaken_run.time_limit", lambda _: 10**9)
    too_early = []

    def script(command: Command) -> None:
        def must_end() -> bool:
            return bool(command.unattended and command.unattended.is_stuck(10**6))

        named(command, "bad", bad="buggy")
        too_early.append(must_end())
        kit = command.call("POST", "/api/kits", test="good")
        command.call("POST", f"{kit['path']}/test_result", test="good", outcome="passed")
        too_early.append(must_end())
        command.call("DELETE", kit["path"])
        command.has_timed_out = bool(command.code) and must_end()

    code, errors = run(script, *ONE_MISHAP)
    assert not any(too_early)
    assert (code, errors.count("the command did not exit"), errors.count("--forceExit")) == (1, 1, 1)
    assert "bad: broke under write-unconfirmed" in errors


@pytest.mark.parametrize(("last_event_age", "exit_age"), [(1, 10 + 5 + 2 * 60), (100, 100 + 5 + 2 * 60)])
def test_later_steps_and_slow_tests_get_their_time(monkeypatch, last_event_age, exit_age):
    monkeypatch.setattr(RunKits, "last_event_age", last_event_age)
    assert Yardstick(seconds=70, last_event_age=10, events=Counter()).exit_age(RunKits(None)) == exit_age
