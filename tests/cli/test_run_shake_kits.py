"""pykbroker run --shake for tests that create their own kits. The command is a function in this process."""

import json
from contextlib import contextmanager
from itertools import count
from unittest.mock import MagicMock
from urllib.request import Request, urlopen

import pytest
from confluent_kafka import Producer

from pykbroker.cli.main import main
from pykbroker.cli.run import whole_command
from pykbroker.cli.run.kits import ShakenKits
from pykbroker.cli.run.matching import Birth, Traits, confusable, masked
from pykbroker.system import foreground

pytestmark = pytest.mark.slow

ONE_MISHAP = ["--shake", "--shake-only", "write-unconfirmed"]


class Command:
    """Calls the HTTP API as a test in another language would."""

    def __init__(self, url: str, number: int, unattended: foreground.Unattended | None) -> None:
        self._url, self.number, self.unattended, self.code = url, number, unattended, 0
        self.has_timed_out = False

    def call(self, method: str, path: str, **arguments):
        request = Request(self._url + path, json.dumps(arguments).encode(), {"Content-Type": "application/json"})
        request.method = method
        with urlopen(request) as response:
            return json.load(response)

    @contextmanager
    def kit(self):
        kit = self.call("POST", "/api/kits")
        yield kit
        self.call("DELETE", kit["path"])

    def test(self, topic: str, *, is_buggy: bool = False, has_fault: bool = False) -> None:
        """Writes a record without retries. A buggy test fails if the write does."""
        with self.kit() as kit:
            self.call("POST", f"{kit['path']}/create_topic", name=topic)
            if has_fault:
                self.call("POST", f"{kit['path']}/fail", api="Fetch", error="NOT_LEADER_OR_FOLLOWER")
            self.code |= self.write(kit, topic) and is_buggy

    def write(self, kit, topic: str) -> bool:
        """Returns whether the write has failed."""
        errors = []
        producer = Producer({"bootstrap.servers": kit["bootstrap_servers"], "retries": 0, "linger.ms": 0})
        producer.list_topics(topic)
        producer.produce(topic, b"1", on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        return bool(errors[0])


@pytest.fixture
def run(monkeypatch, capsys):
    def run(script, *options: str, program: str = "suite") -> tuple[int, str]:
        numbers = count()

        def start(_command, environ, _on_start, unattended) -> foreground.Exit:
            script(command := Command(environ["PYKBROKER_HTTP_URL"], next(numbers), unattended))
            return foreground.Exit(command.code, False, command.has_timed_out)

        monkeypatch.setattr(foreground, "run", start)
        monkeypatch.setattr(foreground, "find_program", str)
        monkeypatch.setattr("pykbroker.broker.observability.log_setup.configure", lambda _: None)
        return main(["run", *options, "--", program]), capsys.readouterr().err

    return run


def test_kits_are_recognized_by_their_topics_in_any_order_and_replayed(run):
    def script(command: Command) -> None:
        for topic in ("mails", "bills")[:: -1 if command.number % 2 else 1]:
            command.test(topic, is_buggy=topic == "bills")

    code, errors = run(script, *ONE_MISHAP)
    assert code == 1
    assert errors.count("To replay it") == 1, errors
    assert '--mishap "write-unconfirmed topic=bills nth=1 broker=3"' in errors
    assert errors.endswith("7 runs, 1 broke, 0 unstable, 0 mishaps not reached, 0 tests not shaken\n")

    code, errors = run(script, "--mishap", "write-unconfirmed topic=bills nth=1 broker=2")
    assert code == 1
    assert "the kits started in another order" in errors
    assert "Failed under this mishap" in errors


def test_a_kit_in_another_place_is_not_blamed_for_a_mishap_that_was_left_out_for_it(run):
    def script(command: Command) -> None:
        for topic in ("mails", "orders", "bills")[:: -1 if command.number else 1]:
            command.test(topic, is_buggy=topic == "bills")

    code, errors = run(script, *ONE_MISHAP, "--shake-strict", "--shake-except", "write-unconfirmed topic=bills")
    assert code == 0, errors


def test_a_mishap_that_hits_the_kit_of_a_test_with_its_own_faults_is_not_blamed(run):
    def script(command: Command) -> None:
        for has_fault in (False, True)[:: -1 if command.number else 1]:
            command.test("bills", is_buggy=has_fault, has_fault=has_fault)

    _, errors = run(script, *ONE_MISHAP)
    assert "broker=3: not shaken: it injects faults" in errors
    assert "0 broke, 1 unstable" in errors


def test_a_test_that_notices_the_mishap_of_another_kit_is_not_blamed(run):
    def script(command: Command) -> None:
        with command.kit() as kit:
            command.test("bills")
            fault = command.call("POST", f"{kit['path']}/fail", api="Fetch", error="NOT_LEADER_OR_FOLLOWER")
            command.code = int(fault["id"] != 1)

    _, errors = run(script, *ONE_MISHAP)
    assert "also when it was repeated without a mishap" in errors
    assert "0 broke" in errors


def test_only_kits_that_overlap_and_have_the_same_names_can_be_confused():
    lives = [("", 5), ("a", 0), ("a", 2), ("b", 2), ("a", 0), ("a", 0)]
    kits = [
        Traits(Birth(place, "", place), masked(names), frozenset(), False, later)
        for place, (names, later) in enumerate(lives)
    ]
    assert confusable(kits) == [2, 4]


def test_a_run_is_stuck_only_if_it_is_old_and_all_its_used_kits_are(run, monkeypatch):
    reasons, seen = [], []

    async def why_stuck(_cluster) -> str | None:
        return reasons.pop()

    def script(command: Command) -> None:
        command.test("bills")
        if command.unattended:
            for _ in range(2):
                servers = command.call("POST", "/api/kits")["bootstrap_servers"]
                Producer({"bootstrap.servers": servers}).list_topics()
            reasons.extend(["idle", "idle", "idle", None])
            seen.extend(command.unattended.is_stuck(age) for age in (1, 10**6, 10**6))

    monkeypatch.setattr("pykbroker.cli.run.kits.why_stuck", why_stuck)
    run(script, *ONE_MISHAP)
    assert seen == [False, False, True]


def test_a_command_that_waits_for_its_kit_to_settle_is_not_stuck():
    kits, kit = ShakenKits.at(None, 0), MagicMock(is_read=False)
    kits._live[kit.link] = kit
    kit.link.call.return_value = "idle"
    kit.lock.locked.side_effect = [True, False]
    assert [kits.why_stuck(), kits.why_stuck()] == [[None], ["idle"]]


def test_kits_beyond_the_limit_are_named(run, monkeypatch):
    monkeypatch.setattr(whole_command, "MAX_SHAKEN_KITS", 1)
    code, errors = run(lambda command: [command.test(topic) for topic in "ab"], *ONE_MISHAP)
    assert code == 0
    assert "broker=3: left out 1 kit" in errors
    assert "1 test shaken only in part" in errors


def test_the_exit_code_is_1_if_no_test_could_be_shaken(run):
    code, errors = run(lambda command: command.test("bills", has_fault=True), "--shake")
    assert code == 1
    assert "not shaken: it injects faults" in errors


def test_a_command_without_a_client_fails(run):
    code, errors = run(lambda _: None, "--shake")
    assert code == 1
    assert "Nothing was shaken" in errors
    assert "pytest --kafka-shake" in errors


def test_a_java_command_without_tests_is_not_told_to_use_pytest(run):
    code, errors = run(lambda _: None, "--shake", program="./mvnw")
    assert (code, "check that the tests ran" in errors, "pytest" in errors) == (1, True, False)


def test_two_failures_with_the_same_output_and_no_damage_are_not_the_same(run):
    def script(command: Command) -> None:
        for topic in ("mails", "bills"):
            command.test(topic, is_buggy=True)
        if command.unattended:
            command.unattended.output.write(b"panic: test timed out after 30s")

    assert run(script, *ONE_MISHAP)[1].count("failed 3 of 3 times") == 2


def test_progress_is_printed_without_a_terminal(run, monkeypatch):
    monkeypatch.setattr("pykbroker.cli.run.printing.PROGRESS_SECONDS", 0)
    _, errors = run(lambda command: [command.test(topic) for topic in "ab"], *ONE_MISHAP)
    assert errors.startswith("kafka-shake: start 3, 2/2 write-unconfirmed topic=b nth=1 broker=3\n")


def test_a_correct_suite_is_shaken_although_its_parallel_kits_change_their_order(run):
    def script(command: Command) -> None:
        with command.kit() as first, command.kit() as second:
            kit = second if command.number else first
            command.call("POST", f"{kit['path']}/create_topic", name="bills")
            command.write(kit, "bills")

    code, errors = run(script, *ONE_MISHAP, "--shake-strict")
    assert code == 0, errors
    assert "0 mishaps not reached, 0 tests not shaken" in errors
