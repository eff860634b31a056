"""The loss check fails exactly the services that lose input, under pytest and under `pykbroker run`."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from compat_tests.java.tools import OPTIONS
from compat_tests.shake.planted_bugs import DECLARATIONS, IN_PYTHON, SERVICES
from compat_tests.shake.shaking import TIMEOUT, run
from compat_tests.shake.test_python_services import write_test
from tools.oracle.jars import jars

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(2 * TIMEOUT)]

CHECK = ("pytest", "--kafka-loss-check")
PARALLEL = "-n4"  # the runs mostly wait
PLANTED_LOSSES = {"confluent_ignores_delivery_reports", "aiokafka_commits_before_processing"}
BILLING = '[service]\ngroups = ["billing"]\nwrites = ["bills"]\n'


@pytest.fixture
def project(tmp_path: Path) -> Path:
    return shutil.copytree(SERVICES, tmp_path / "services")


def failed(output: str) -> set[str]:
    return set(re.findall(r"^FAILED (\S+)", output, re.MULTILINE))


def check_as_named(project: Path, file: str) -> str:
    """Checks that each test of the file gets the result that its name begins with."""
    output = run(project, *CHECK, PARALLEL, file, expect=1)
    tests = re.findall(r"^def (test_\w+)", (project / file).read_text(), re.MULTILINE)
    failing = [test for test in tests if test.startswith(("test_lost", "test_not_proven"))]
    assert {test.partition("[")[0] for test in failed(output)} == {f"{file}::{test}" for test in failing}
    for test in (test for test in tests if test not in failing):
        result = re.match("test_(held|weak|not_applicable|not_checked)", test)[1].replace("weak", "not proven")
        assert re.search(rf"::{test}\b.*: {result.replace('_', ' ')}: ", output), test
    return output


@pytest.mark.full
def test_each_reaction_to_a_failed_write_gets_its_result(project: Path) -> None:
    output = check_as_named(project, "test_losses.py")
    assert "kafka-loss-check: 22 tests, 7 lost, 1 not proven, 5 held, 2 not applicable, 7 not checked\n" in output
    assert "No selected test used" not in output
    assert "select one test" not in output.lower()
    assert "threads outlived" not in output
    for report in re.findall(r"Input was lost\.(?:.*\n)+?To replay it", output):
        assert report.count("\n") == 6


@pytest.mark.full
def test_several_records_hide_no_loss_and_stall_no_service(project: Path) -> None:
    output = check_as_named(project, "test_several_records.py")
    assert "kafka-loss-check: 13 tests, 9 lost, 1 not proven, 2 held, 0 not applicable, 1 not checked\n" in output
    assert 'mishap="loss-check topic=bills pace=off"' in output
    assert "read orders (all 2 partitions) from the beginning, and was sent 1 record; its fetches went back" in output
    assert '"Held" is about one outage' in output
    assert "threads outlived" not in output


@pytest.mark.full
def test_only_the_planted_losses_fail_among_all_services_that_write(project: Path) -> None:
    writers = {test for test, keys in DECLARATIONS.items() if keys.keys() >= {"groups", "writes"}}
    bugs = {name: bug for name, bug in IN_PYTHON.items() if bug.test in writers}
    for name, bug in bugs.items():
        (project / f"{name}.py").write_text(bug.source, encoding="utf-8")
    files = [write_test(project, name, "", is_declared=True) for name in bugs]
    keys = 'groups = ["*ing"]\nwrites = ["shipments", "parcels", "bills"]\nafter_failure = "waits"'  # bill() retries
    (project / "pykbroker.toml").write_text(f"[service]\n{keys}")
    output = run(project, *CHECK, PARALLEL, *files, *(f"test_services.py::{test}" for test in writers), expect=1)
    assert failed(output) == {f"test_{name}.py::test" for name in PLANTED_LOSSES}
    assert (
        f"{len(files) + 10} tests, 2 lost, 3 not proven, {len(files) + 5} held, 0 not applicable, 0 not checked\n"
        in output
    )


def test_the_replay_shows_the_same_requests_and_passes_after_the_fix(project: Path) -> None:
    test = "test_losses.py::test_lost_by_the_commit_of_close"
    output = run(project, *CHECK, test, expect=1)
    # If the variable CI is set, pytest repeats the whole report in its summary.
    [marker] = {*re.findall(r"^To replay it:  (.+)", output, re.MULTILINE)}
    file = project / "test_losses.py"
    file.write_text(file.read_text().replace("def test_lost_by_the_commit", f"{marker}\ndef test_lost_by_the_commit"))
    requests = re.compile(r"^  (?:Fetch|Produce|OffsetCommit): .*", re.MULTILINE)
    assert requests.findall(run(project, "pytest", test, expect=1))[:3] == requests.findall(output)[:3] != []
    file.write_text(file.read_text().replace("order.value()), auto_commit=True", "order.value())"))
    run(project, "pytest", test, expect=0)


@pytest.mark.full
def test_a_service_holds_only_with_evidence_or_a_declaration(project: Path) -> None:
    output = check_as_named(project, "test_keeping.py")
    assert "20 tests, 0 lost, 13 not proven, 7 held" in output
    assert "may have ended or stopped the service while it could still retry its write to bills" in output
    assert "went back" not in output
    assert 'add this line to [service]:  after_failure = "waits"\n' in output


def test_a_service_that_gives_up_late_or_is_stopped_by_its_test_does_not_hold(project: Path) -> None:
    output = run(project, *CHECK, "test_retries_and_stops.py", "-k", "gives_up_after or stops_it_during", expect=1)
    assert "2 tests, 0 lost, 2 not proven, 0 held" in output
    assert output.index("Raise wait_seconds in [service] from 1 ") < output.index('after_failure = "waits"')
    assert re.search(r"stops_it_during_its_retries: not proven: .* stay in one of the kit's waits", output)
    assert "only proposes" not in output  # A marker declares the service.


@pytest.mark.full
def test_the_advice_for_a_retrying_or_stopped_service_leads_to_its_true_result(project: Path) -> None:
    assert "12 tests, 1 lost, 7 not proven, 4 held" in check_as_named(project, "test_retries_and_stops.py")


def test_a_dropped_rest_of_a_batch_and_a_restart_at_the_end_do_not_hold(project: Path) -> None:
    output = run(project, *CHECK, "test_batches_and_restarts.py", "-k", "not_proven", expect=1)
    assert "2 tests, 0 lost, 2 not proven, 0 held" in output
    assert 'mishap="loss-check topic=bills pace=batch"' in output
    assert "Set auto.offset.reset=earliest" in output


@pytest.mark.full
def test_a_test_that_sends_no_batch_does_not_hold(project: Path) -> None:
    output = run(project, *CHECK, "test_batches_and_restarts.py", "-k", "weak", expect=1)
    assert "1 test, 0 lost, 1 not proven, 0 held" in output
    assert "Send two records that need such a write to orders, before the test first waits" in output


@pytest.mark.full
def test_correct_services_with_batches_or_restarts_hold(project: Path) -> None:
    output = run(project, *CHECK, PARALLEL, "test_batches_and_restarts.py", "-k", "held", expect=0)
    assert "4 tests, 0 lost, 0 not proven, 4 held" in output


@pytest.mark.full
def test_a_slow_service_gets_the_result_of_a_fast_one(project: Path) -> None:
    output = check_as_named(project, "test_slow.py")
    assert "6 tests, 0 lost, 3 not proven, 3 held" in output
    assert re.search(r'mishap="loss-check topic=bills nth=1 seconds=\d+"', output)


@pytest.mark.full
def test_a_command_that_skips_a_record_fails_with_the_printed_table_and_in_the_replay(project: Path) -> None:
    command, program = ("pykbroker", "run", "--env", "BROKERS"), ("--", sys.executable, "skips_failures.py")
    table = re.search(
        r"^\[service\]\n(.+\n)+", run(project, *command, "--loss-check", *program, expect=2), re.MULTILINE
    )
    assert table[0].endswith('\n# after_failure = "combines"\n')
    (project / "pykbroker.toml").write_text(f"{table[0]}wait_seconds = 2", encoding="utf-8")
    output = run(project, *command, "--loss-check", *program, expect=1)
    assert "1 test, 0 lost, 1 not proven, 0 held" in output
    replay = shlex.split(re.search(r"^To replay it:  (.+)", output, re.MULTILINE)[1])
    assert "Not proven: group billing committed the record at offset 0" in run(
        project, *command, *replay, *program, expect=1
    )


UNDER_PYFAKEFS = """
import pytest
from test_losses import careless, check

def test_loss(fs, kafka):
    check(kafka, careless)

@pytest.mark.kafka(mishap="write-failed topic=bills")
def test_mishap(fs, kafka):
    check(kafka, careless, output="orders")
"""


@pytest.mark.full
def test_a_kit_in_a_child_process_is_checked_and_shaken_under_pyfakefs(project: Path) -> None:
    (project / "pykbroker.toml").write_text(f"{BILLING}wait_seconds = 1\n[topics.orders]", encoding="utf-8")
    (project / "test_fake.py").write_text(UNDER_PYFAKEFS, encoding="utf-8")
    output = run(project, *CHECK, "-o", "pykbroker_process=true", "test_fake.py", expect=1)
    assert failed(output) == {"test_fake.py::test_loss", "test_fake.py::test_mishap"}
    assert "OffsetCommit: group billing committed orders" in output
    assert 'record for "bills" failed with UNKNOWN_SERVER_ERROR' in output


@pytest.mark.full
def test_the_declaration_that_is_printed_can_be_pasted(project: Path) -> None:
    output = run(project, *CHECK, PARALLEL, "test_undeclared.py", expect=2)
    assert output.index("this run only proposes that table") < output.index("checking test_")
    assert 'writes = ["bills"]\ndead_letters = ["attic", "orders.DLT"]\n' in output
    (project / "pykbroker.toml").write_text(re.search(r"^\[service\]\n(.+\n)+", output, re.MULTILINE)[0])
    assert "3 tests, 0 lost, 1 not proven, 2 held" in run(project, *CHECK, PARALLEL, "test_undeclared.py", expect=0)


@pytest.mark.full
def test_each_test_that_waits_by_itself_is_interrupted(project: Path) -> None:
    (project / "pykbroker.toml").write_text(f"{BILLING}wait_seconds = 2")
    output = run(project, "pykbroker", "run", "--loss-check", "--", sys.executable, "own_waits.py", expect=1)
    assert re.findall(r"^____ (.+) ____\nInput was lost", output, re.MULTILINE) == ["careless"]
    assert "3 tests, 1 lost, 2 not proven, 0 held, 0 not applicable, 0 not checked\n" in output


@pytest.mark.full
@pytest.mark.parametrize(
    ("declaration", "test", "code", "message"),
    [
        ('groups = "shipping"\nwrites = ["shipments", "bils"]', "shipments", 1, 'writes of [service]: ["bils"]'),
        ('groups = "shipping"\nwrites = "shipments"\ndead_letters = "ded"', "shipments", 1, '["ded"]. Check'),
        ('groups = "shiping"\nwrites = "shipments"', "shipments", 1, 'groups of [service]: ["shiping"]'),
        ('groups = "shipping"', "shipments", 1, "No test was checked"),
        ('groups = "mailer"', "mails", 1, "No test was checked, so the exit code is not 0. Add a test"),
    ],
    ids=["writes", "dead letters", "groups", "no writes", "nothing to check"],
)
def test_a_check_that_has_missed_the_service_says_so(project, declaration, test, code, message) -> None:
    (project / "pykbroker.toml").write_text(f"[service]\n{declaration}")
    assert message in run(project, *CHECK, f"test_services.py::test_{test}[aiokafka]", expect=code)


def java(folder: Path, name: str, *arguments: str) -> list[str]:
    subprocess.run(["javac", "-proc:none", "-cp", f"{jars()}/*:.", f"{name}.java"], cwd=folder, check=True)
    return ["--", "java", *OPTIONS, "-cp", f"{jars()}/*:.", name, *arguments]


@pytest.mark.full
@pytest.mark.java
def test_a_command_that_restarts_its_transaction_holds_only_with_the_line_in_the_comment(project: Path) -> None:
    command = "pykbroker", "run", "--loss-check", *java(project, "Billing", "consumer")
    table = re.search(r"^\[service\]\n(.+\n)+", run(project, *command, expect=2), re.MULTILINE)[0]
    assert table.endswith('\n# after_failure = "waits"\n')
    (project / "pykbroker.toml").write_text(f"{table}wait_seconds = 2")
    assert "Not proven: the service was still retrying" in run(project, *command, expect=1)
    (project / "pykbroker.toml").write_text(f"{table.replace('# ', '')}wait_seconds = 2")
    assert "1 test, 0 lost, 0 not proven, 1 held" in run(project, *command, expect=0)


@pytest.mark.full
@pytest.mark.java
@pytest.mark.parametrize(
    ("handler", "guarantee", "protocol", "is_lost"),
    [
        ("resume", "at_least_once", "streams", True),
        ("fail", "at_least_once", "classic", False),
        ("resume", "exactly_once_v2", "classic", False),
    ],
)
def test_kafka_streams_loses_input_only_if_its_handler_drops_records(project, handler, guarantee, protocol, is_lost):
    (project / "pykbroker.toml").write_text(f"{BILLING}wait_seconds = 2")
    command = java(project, "StreamsBilling", handler, guarantee, protocol)
    output = run(project, "pykbroker", "run", "--loss-check", *command, expect=is_lost)
    assert f"1 test, {is_lost:d} lost, 0 not proven, {not is_lost:d} held" in output
    if is_lost:
        replay = "pykbroker", "run", *shlex.split(re.search(r"^To replay it:  (.+)", output, re.MULTILINE)[1])
        assert "OffsetCommit: group" in run(project, *replay, *command, expect=1)
        assert "had no loss" in run(project, *replay, *command[:-3], "fail", guarantee, protocol, expect=0)
