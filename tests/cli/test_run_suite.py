"""pykbroker run and pykbroker kits for tests that name their kits, as the Java, Go and Node packages do."""

import json
import os
import resource
import shlex
import signal
import subprocess
import sys

import pytest
from confluent_kafka import Producer

from pykbroker import system
from pykbroker.cli.run.once import Setup, run_once
from pykbroker.cli.run.printing import _quoted
from pykbroker.system import foreground
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.shake.mishaps.text import split_entries
from pykbroker.workbench.shake.runs.target import split_test, with_test
from tests.cli import test_run_shake_kits
from tests.cli.test_run import started
from tests.cli.test_run_shake_kits import ONE_MISHAP, Command

run = test_run_shake_kits.run
ODD_NAME = """bills, "it's" $ü #1"""
# A package and its suite in one. Each test writes a record without retries, and the buggy ones mind the error.
PROGRAM = f"""
import json, os, urllib.request
from confluent_kafka import Producer

def call(path, method="POST", **arguments):
    url, headers = os.environ["PYKBROKER_HTTP_URL"] + path, {{"Content-Type": "application/json"}}
    request = urllib.request.Request(url, json.dumps(arguments).encode(), headers, method=method)
    return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({{}})).open(request))

code = 0
for name in ["first", {ODD_NAME!r}, "crashes", "last"]:
    kit, errors = call("/api/kits", test=name, topics=["bills"]), []
    producer = Producer({{"bootstrap.servers": kit["bootstrap_servers"], "retries": 0, "linger.ms": 0}})
    producer.produce("bills", b"1", on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    del producer
    if errors[0] and name == "crashes":
        print("out of luck", flush=True)
        os._exit(2)
    has_failed = bool(errors[0]) and name == {ODD_NAME!r}
    outcome = dict(outcome="failed", error="bills.go:7: not written") if has_failed else dict(outcome="passed")
    call(kit["path"] + "/test_result", test=name, **outcome)
    call(kit["path"], "DELETE")
    code |= has_failed
exit(code)
"""


@pytest.mark.full
def test_shaking_names_the_buggy_tests_and_the_option_replays_one(tmp_path_factory):
    def shake(*options):
        with started(tmp_path_factory.mktemp("run"), *options, "--", sys.executable, "-c", PROGRAM) as process:
            return process.communicate()[1], process.returncode

    report = tmp_path_factory.mktemp("report") / "shake.json"
    errors, code = shake(*ONE_MISHAP, f"--shake-report={report}")
    tests = {test["id"]: test for test in json.loads(report.read_bytes())["tests"]}
    verdicts = {"first": "passed", ODD_NAME: "broke", "crashes": "broke", "last": "passed"}
    assert (code, {name: test["verdict"] for name, test in tests.items()}) == (1, verdicts), errors
    assert tests["crashes"]["findings"][0]["text"].endswith("write-unconfirmed topic=bills nth=1 test=crashes")
    assert "failed:\n  bills.go:7: not written\nWhat the broker saw:\n" in errors
    assert "The output under the mishap:\nout of luck\n" in errors
    assert "The command was started 9 times.\nkafka-shake: 4 tests, 14 runs, 2 broke, 0 unstable" in errors

    errors, code = shake(*shlex.split(errors.partition("To replay it:")[2].splitlines()[0]))
    assert (code, errors.splitlines()[0]) == (1, "Failed under this mishap:")


@pytest.mark.parametrize("name", [ODD_NAME, "a,b", "broker=2", "a\\b", "[1] x=y test=z", "it's, too", '"a"'])
def test_any_name_survives_in_the_text_of_a_mishap(name):
    entries = split_entries(shlex.split(_quoted(f"{with_test('write-outage', name)},small-fetches")))
    assert list(map(split_test, entries)) == [("write-outage", name), ("small-fetches", None)]


def named(command: Command, kit_name: str, **tests: str) -> None:
    """Runs tests on one kit. Each is "passed", "failed", "skipped", or "buggy" if it fails with the kit's write."""
    kit = command.call("POST", "/api/kits", test=kit_name, topics=["bills"])
    is_lost = command.write(kit, "bills")
    for test, kind in tests.items():
        outcome = kind if kind != "buggy" else "failed" if is_lost else "passed"
        command.call("POST", f"{kit['path']}/test_result", test=test, outcome=outcome)
        command.code |= outcome == "failed"
    command.call("DELETE", kit["path"])


@pytest.mark.slow
def test_the_others_are_shaken_if_a_test_fails_anyway_and_a_shared_kit_names_its_failed_tests(run):
    def script(command: Command) -> None:
        named(command, "Shared", good="passed", bad="buggy", hopeless="failed")
        named(command, "red", red="failed")
        named(command, "off", off="skipped")

    code, errors = run(script, *ONE_MISHAP)
    assert code == 1
    assert "  It failed bad.\n" in errors
    assert "____ bad (on the shared kit Shared) ____\n" in errors
    assert "\nbad (on the shared kit Shared): broke under write-unconfirmed" in errors
    assert "Shared): left out hopeless, because it does not pass on a healthy Kafka" in errors
    assert "off: not shaken: it was skipped\nred: not shaken: it does not pass on a healthy Kafka" in errors
    assert "Shared): 2 tests share a kit, and each mishap strikes only one of them" in errors
    assert "3 tests, 7 runs, 1 broke" in errors


@pytest.mark.slow
def test_named_and_unnamed_kits_are_judged_apart(run):
    def script(command: Command) -> None:
        named(command, "good", good="passed")
        command.test("bills", is_buggy=True)
        named(command, "twice", twice="passed")
        named(command, "twice", twice="buggy")

    _, errors = run(script, *ONE_MISHAP)
    replays = [line.partition("--mishap ")[2] for line in errors.splitlines() if "--mishap" in line]
    mishap = "write-unconfirmed topic=bills nth=1 broker=2"
    assert replays == [f'"{mishap} test=twice"', f'"{mishap}"']
    assert "3 tests, 13 runs, 2 broke, 0 unstable" in errors


@pytest.mark.slow
def test_the_exit_code_is_1_if_a_test_comes_from_a_cache(run):
    def script(command: Command) -> None:
        for name in ("fresh", "cached")[: 1 if command.number else 2]:
            named(command, name, test="passed")

    code, errors = run(script, *ONE_MISHAP)
    assert code == 1
    assert "cached: not shaken: it did not run when the command was repeated" in errors


@pytest.mark.slow
def test_a_name_with_a_random_part_is_shaken_and_replayed(run):
    def script(command: Command) -> None:
        name = f"Order@1b6d358{command.number}"
        named(command, name, **{name: "buggy"})

    assert "1 test, 5 runs, 1 broke" in run(script, *ONE_MISHAP)[1]
    assert "Failed under this mishap" in run(script, "--mishap", "write-unconfirmed test=Order@77777")[1]
    code, errors = run(script, "--mishap", "write-unconfirmed test=Older@1b6d3580")
    assert (code, "no kit has this name. Did you mean 'Order@1b6d3580'?" in errors) == (1, True)
    assert "The command created 'Order@1b6d3580'. A shared kit may be named after" in errors


@pytest.mark.slow
def test_a_mishap_is_left_out_for_one_test(run):
    def script(command: Command) -> None:
        named(command, "a,b", test="buggy")
        named(command, "c", other="passed")

    code, errors = run(
        script, *ONE_MISHAP, "--shake-except", "write-unconfirmed test='a,b',write-unconfirmed test=typo"
    )
    assert code == 0
    assert "a,b: not shaken: all its mishaps are left out" in errors
    assert "--shake-except names typo, but no kit has that name" in errors


@pytest.mark.slow
def test_the_time_limit_counts_from_the_last_result(run, monkeypatch):
    now, seen = [0.0], []
    monkeypatch.setattr("pykbroker.cli.run.named_kits.monotonic", lambda: now[0])

    def script(command: Command) -> None:
        now[0] += 10**6
        named(command, "slow", slow="passed")
        if command.unattended:
            seen.extend([command.unattended.seconds > 10**6, *map(command.unattended.is_stuck, (10**6 + 1, 10**7))])

    run(script, *ONE_MISHAP)
    assert seen == [True, False, True]


@pytest.mark.slow
def test_the_broker_options_reach_named_kits_only_and_their_own_arguments_win(run, tmp_path):
    (tmp_path / "bills-value.avsc").write_text('"string"')
    seen = []

    def script(command: Command) -> None:
        for arguments in ({}, {"test": "a"}, {"test": "b", "topics": {"bills": None, "own": 1}, "partitions": 5}):
            kit = command.call("POST", "/api/kits", **arguments)
            command.call("POST", f"{kit['path']}/produce", topic="auto", value="1")
            topics = [name for name in command.call("POST", f"{kit['path']}/topics") if name != "_schemas"]
            sizes = {name: command.call("POST", f"{kit['path']}/describe_topic", topic=name) for name in topics}
            seen.append({name: topic["partitions"] for name, topic in sizes.items()})
            seen.append((kit["bootstrap_servers"].count(":"), command.call("GET", f"{kit['path']}/registry/subjects")))

    assert run(script, "--topic=bills:3", "--set=num.partitions=2", "--brokers=2", f"--schemas={tmp_path}") == (0, "")
    assert seen[::2] == [{"auto": 1}, {"auto": 2, "bills": 3}, {"auto": 5, "bills": 5, "own": 1}]
    assert seen[1::2] == [(1, []), (2, ["bills-value"]), (2, ["bills-value"])]


@pytest.mark.slow
def test_pykbroker_kits_serves_until_its_input_closes_and_leaves_nothing(tmp_path):
    environ = os.environ | {"TMPDIR": str(tmp_path), "PYKBROKER_HTTP_TOKEN": "unused", "KAFKA_NUM_PARTITIONS": "x"}
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    arguments = [sys.executable, "-m", "pykbroker", "kits", "--log-level=debug"]
    with subprocess.Popen(arguments, env=environ, text=True, **pipes) as process:
        process.stderr.close()
        command = Command(process.stdout.readline().removeprefix("pykbroker http: ").strip(), 0, None)
        kit = command.call("POST", "/api/kits", test="a", topics=["bills"], partitions=2)
        path = f"{kit['path']}/test_result"
        assert "bills-1 0 to 0" in command.call("POST", path, test="a", outcome="failed")["report"]
        assert command.call("POST", path, test="a", outcome="passed") == {"report": ""}
        assert Command(kit["schema_registry_url"], 0, None).call("GET", "/subjects") == []
        process.stdin.close()
        assert (process.stdout.read(), process.wait()) == ("", 0)
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_the_command_inherits_the_limit_on_open_files_and_the_kits_get_a_higher_one(monkeypatch):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    low, seen = min(soft, hard - 1, 5000), []

    def start(_command, environ, on_start, _unattended) -> foreground.Exit:
        before = system.open_files_limit()
        on_start(0)
        seen.append((before, system.open_files_limit() > low, environ["PYKBROKER_RUN_ID"]))
        return foreground.Exit(0, False, False)

    monkeypatch.setattr(foreground, "run", start)
    resource.setrlimit(resource.RLIMIT_NOFILE, (low, hard))
    try:
        for _ in range(2):
            run_once(["suite"], Setup(Options()))
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert [each[:2] for each in seen] == [(low, True)] * 2
    assert seen[0][2] != seen[1][2]  # Go's cache must see a change


@pytest.mark.slow
def test_a_failed_run_does_not_call_the_kits_of_its_tests_healthy(run):
    _, errors = run(lambda command: named(command, "red", red="failed"))
    assert errors == "pykbroker run: suite exited with code 1. Each failed test prints the diagnoses of its own kit.\n"


@pytest.mark.slow
def test_a_failed_run_names_env_if_no_client_came(run):
    def script(command: Command) -> None:
        command.code = 3

    code, errors = run(script)
    verdict, account, advice = errors.splitlines()
    assert (code, verdict) == (3, "pykbroker run: suite exited with code 3. No rule has a diagnosis.")
    assert account.startswith("No client has sent a request")
    assert "--env NAME" in advice


@pytest.mark.slow
def test_a_failed_run_does_not_take_forgotten_clients_for_none(run):
    def script(command: Command) -> None:
        command.call("POST", "/api/clear")
        command.code = 3

    assert run(script)[1].splitlines()[1:] == ["No client is remembered."]


@pytest.mark.slow
def test_the_acls_include_those_that_the_kits_of_tests_have_needed(run):
    def script(command: Command) -> None:
        named(command, "deleted", test="passed")
        command.write(command.call("POST", "/api/kits", test="kept"), "mails")

    assert "--operation Write --topic bills" in (errors := run(script, "--acls")[1])
    assert "--topic mails" in errors


@pytest.mark.slow
def test_a_failed_run_prints_the_diagnoses_of_the_kits_that_got_no_result(run):
    def script(command: Command) -> None:
        for name in ("closed", "open", "reported"):
            kit = command.call("POST", "/api/kits", test=name, topics=["bills"], settings={"message.max.bytes": "20"})
            command.code = int(command.write(kit, "bills"))
            if name == "reported":
                command.call("POST", f"{kit['path']}/test_result", test=name, outcome="passed")
            if name != "open":
                command.call("DELETE", kit["path"])

    first, *lines = run(script)[1].splitlines()
    assert first.endswith("The broker's diagnoses:")
    assert [line.split()[0] for line in lines if "bills" in line] == ["closed:", "open:"]


@pytest.mark.slow
@pytest.mark.parametrize("is_named", [True, False])
def test_sigterm_keeps_the_findings_of_a_test_whose_mishaps_are_unfinished(run, tmp_path, is_named):
    def script(command: Command) -> None:
        if command.number == 5:  # the first kit's failure has been confirmed
            assert callable(signal.getsignal(signal.SIGTERM))
            signal.raise_signal(signal.SIGTERM)
            assert command.unattended.is_stuck(0)
            return
        for _ in range(2):
            named(command, "twice", twice="buggy") if is_named else command.test("bills", is_buggy=True)

    code, errors = run(script, *ONE_MISHAP, f"--shake-report={tmp_path / 'shake.json'}")
    [test] = json.loads((tmp_path / "shake.json").read_bytes())["tests"]
    assert (code, test["verdict"], errors.count("To replay it")) == (128 + signal.SIGTERM, "broke", 1)
    assert "after 1 of 2 mishaps, the shaking was stopped" in errors


@pytest.mark.slow
def test_each_kit_is_shaken_by_the_declaration_of_its_own_module(run, tmp_path):
    for module in ("bills", "mails"):
        (tmp_path / module).mkdir()
        (tmp_path / module / "pykbroker.toml").write_text(f'[service]\nwrites = ["{module}", "{module}-typo"]')
    struck = []

    def script(command: Command) -> None:
        for module in ("bills", "mails"):
            kit = command.call("POST", "/api/kits", test=module, project=str(tmp_path / module / "pykbroker.toml"))
            struck.extend((module, topic) for topic in ("bills", "mails") if command.write(kit, topic))
            command.call("DELETE", kit["path"])

    _, errors = run(script, *ONE_MISHAP)
    assert struck == [("bills", "bills"), ("mails", "mails")]
    assert ("bills-typo" in errors, "mails-typo" in errors) == (True, True)


@pytest.mark.slow
@pytest.mark.parametrize(("duplicates", "expected"), [("forbidden", 1), ("allowed", 0)])
def test_a_replay_is_judged_by_the_declaration(run, tmp_path, duplicates, expected):
    (project := tmp_path / "pykbroker.toml").write_text(f'[service]\nwrites = ["bills"]\nduplicates = "{duplicates}"')

    def script(command: Command) -> None:
        kit = command.call("POST", "/api/kits", test="a", topics=["bills"])
        producer = Producer({"bootstrap.servers": kit["bootstrap_servers"]})
        producer.produce("bills", b"1")
        producer.flush()

    code, errors = run(script, f"--project={project}", "--mishap", "write-unconfirmed test=a")
    assert (code, "written twice" in errors) == (expected, True), errors
