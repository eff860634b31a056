"""Shakes the Python services: the correct ones pass, and each planted bug is blamed on its mishap."""

import re
import shutil
from pathlib import Path

import pytest

from compat_tests.shake.planted_bugs import DECLARATIONS, IN_PYTHON, SERVICES
from compat_tests.shake.shaking import IS_COMPLETE, ROUNDS, TIMEOUT, all_but, assert_all_shaken, left_out_for, run
from compat_tests.shake.test_bug_shapes import CASES
from pykbroker.workbench.shake.mishaps import NAMES

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(2 * TIMEOUT)]
# These take a few seconds each. The other mishaps wait for a heartbeat, or last 3 s.
SHORT_MISHAPS = ["write-unconfirmed", "write-rejected", "evict-before-commit", "aborted-input", "transaction-timeout"]
# With a declaration, aborted-input is off, and more-partitions spares a topic that the test's consumer reads.
ON_REQUEST = {True: ["aborted-input", "more-partitions"], False: ["slow-first-join"]}
SOME_TESTS = ["test_mails[confluent_kafka_848]", "test_bills[confluent_kafka]", "test_shipments[aiokafka]"]
SOME_BUGS = [
    "aiokafka_retries_without_idempotence",
    "confluent_commits_outside_the_transaction",
    "confluent_does_not_recover_from_a_timeout",
    "kafka_python_takes_one_poll_as_all",
]
if IS_COMPLETE:
    CLIENTS = ["confluent_kafka", "confluent_kafka_848", "kafka_python", "aiokafka"]
    SELECTIONS = {client: ["-k", f"[{client}]"] for client in CLIENTS}
    BUG_SETS = {name: [name] for name in IN_PYTHON}
else:
    SELECTIONS = {"some": [f"test_services.py::{name}" for name in SOME_TESTS]}
    BUG_SETS = {"some": SOME_BUGS}
declared_or_not = pytest.mark.parametrize("is_declared", [False, True], ids=["inferred", "declared"])
TEST_OF_A_BUG = """
import pytest, test_services, {name}
from client import Client

{marker}
def test(kafka):
    test_services.{test}(kafka, Client(kafka, {name}))
"""
PLAIN_PRODUCER = """
import pytest
from confluent_kafka import Producer

@pytest.fixture
def producer(kafka):
    return Producer(kafka.client_config() | {"linger.ms": 0, "batch.num.messages": 1})
"""
FED_BY_THE_TEST = """
from on_confluent_kafka import export

def test(kafka, producer):
    prices = [b"%d" % number for number in range(12)]
    for price in prices:
        producer.produce("prices", price, key="tea")
    producer.flush()
    assert export(kafka.client_config(), "prices") == prices
"""


@pytest.fixture
def project(tmp_path: Path) -> Path:
    return shutil.copytree(SERVICES, tmp_path / "services")


def write_test(project: Path, name: str, marker: str, is_declared: bool) -> str:
    service = DECLARATIONS[IN_PYTHON[name].test] | {"duplicates": "forbidden"}
    marker += f"\n@pytest.mark.kafka(service={service})" if is_declared else ""
    text = TEST_OF_A_BUG.format(name=name, marker=marker, test=IN_PYTHON[name].test)
    (project / f"test_{name}.py").write_text(text, encoding="utf-8")
    return f"test_{name}.py"


def blamed(output: str) -> dict[str, str]:
    return dict(re.findall(r"^FAILED test_(\w+)\.py::test - under ([\w-]+): ", output, re.MULTILINE))


@pytest.mark.full
@pytest.mark.parametrize("selection", SELECTIONS.values(), ids=SELECTIONS)
@pytest.mark.parametrize("_round", ROUNDS)
@declared_or_not
def test_the_correct_services_pass(project: Path, selection: list[str], _round: int, is_declared: bool) -> None:
    with (project / "test_services.py").open("a", encoding="utf-8") as file:
        file.write(f"pytestmark = pytest.mark.kafka(shake_except={all_but(SHORT_MISHAPS)})\n")
        for test, service in DECLARATIONS.items() if is_declared else ():
            file.write(f"{test} = pytest.mark.kafka(service={service})({test})\n")
    assert_all_shaken(run(project, "pytest", "--kafka-shake", "-v", *selection, expect=0))


@pytest.mark.parametrize("names", BUG_SETS.values(), ids=BUG_SETS)
@declared_or_not
def test_a_planted_bug_is_found_and_the_pasted_marker_replays_it(
    project: Path, names: list[str], is_declared: bool
) -> None:
    expected, files = {name: IN_PYTHON[name].mishap for name in names}, []
    for name in names:
        (project / f"{name}.py").write_text(IN_PYTHON[name].source, encoding="utf-8")
        files.append(
            write_test(project, name, f"@pytest.mark.kafka(shake_except={left_out_for(IN_PYTHON[name])})", is_declared)
        )
    also = [f"--kafka-shake-also={name}" for name in ON_REQUEST[is_declared] if name in expected.values()]
    output = run(project, "pytest", "--kafka-shake", *also, "-vv", *files, expect=1)
    assert blamed(output) == expected

    # Each finding has a replay line, and a declaration also makes a finding of a duplicate that no assertion sees.
    for name, report in zip(names, re.split(r"(?m)^_+ test _+$", output)[1:], strict=True):
        marker = re.search(rf'(?m)^To replay it:  (.*mishap="{expected[name]}.*)', report)[1]
        write_test(project, name, marker, is_declared)
    assert blamed(run(project, "pytest", "-vv", *files, expect=1)) == expected


@pytest.mark.full
def test_a_reordering_fails_the_run_unless_the_producer_belongs_to_the_test(project: Path) -> None:
    name = "confluent_reorders_in_flight"
    (project / f"{name}.py").write_text(IN_PYTHON[name].source, encoding="utf-8")
    (project / "conftest.py").write_text(PLAIN_PRODUCER, encoding="utf-8")
    (project / "test_fed.py").write_text(FED_BY_THE_TEST, encoding="utf-8")
    files = write_test(project, name, "", is_declared=False), "test_fed.py"
    others = ",".join(each for each in NAMES if each != "write-rejected")
    output = run(project, "pytest", "--kafka-shake", f"--kafka-shake-except={others}", "-vv", *files, expect=1)
    assert blamed(output) == {name: "write-rejected"}
    assert re.search(r"test_fed.py::test: doubt: write-rejected .*may belong to the test", output)


def test_each_mishap_has_a_planted_bug_that_still_applies() -> None:
    assert {bug.mishap for bug in IN_PYTHON.values()} | CASES.keys() == set(NAMES)
    for bug in IN_PYTHON.values():
        compile(bug.source, bug.file, "exec")
