"""A reordering breaks the test of an undeclared service, unless the producer may be the test's."""

import sys
from runpy import run_path

import pytest

from pykbroker.shake.inference import Feeder
from pykbroker.shake.judge import Judging, drive, judge
from pykbroker.shake.observation.damage import damage_under_mishap
from pykbroker.shake.observation.facts import Strike, facts_of
from pykbroker.shake.operations import MishapState
from pykbroker.shake.plan import MishapPlan
from pykbroker.testing.shake.own_clients import own_clients
from tests.admin.test_shake_damage import evidence
from tests.testing.test_shake_judge import Run

REORDERED, IN_ORDER, DUPLICATED = "a! b a", "a! a b", "a? a b"


def verdict_of(script, *, name="write-rejected", passed=False, has_committed=False, own=()):
    """Judges a test whose only producer makes the writes of `script` in each run under the mishap."""
    run = evidence(script, "a b")
    facts = facts_of(run, Strike(name), damage_under_mishap(run))
    state = MishapState(name, True, 0, "what", "why", "remedy", [], False, facts=list(facts))
    plan = MishapPlan([name], None, [name], [], doubts={name: Feeder("bills", has_committed, is_sole=True)})
    steps = judge([plan], Run(True), "test", Judging(), **({} if own is None else {"own_clients": own}))
    return drive(steps, lambda step: Run(passed, state) if step.mishap else Run(True)).word


@pytest.mark.parametrize(
    ("script", "options", "word"),
    [
        (REORDERED, {}, "broke"),
        (REORDERED, {"has_committed": True, "own": ["Consumer"]}, "broke"),
        (REORDERED, {"has_committed": True}, "unstable"),
        (REORDERED, {"own": ["Producer"]}, "unstable"),
        (REORDERED, {"own": ["Producer", "Consumer"]}, "unstable"),
        (REORDERED, {"own": None}, "unstable"),  # `pykbroker run` does not know the test's code
        (REORDERED, {"name": "write-outage"}, "unstable"),
        (REORDERED, {"passed": True}, "passed"),
        (IN_ORDER, {}, "unstable"),
        (DUPLICATED, {}, "unstable"),
    ],
)
def test_only_a_reordering_by_the_program_breaks_a_test_that_reads_the_records_back(script, options, word):
    assert verdict_of(script, **options) == word


@pytest.mark.parametrize(
    ("call", "expected"),
    [
        ("Producer({})", {"Producer"}),
        ("kafka.KafkaProducer(), AIOKafkaConsumer()", {"Producer", "Consumer"}),
        ("OrderProducer().send(), shop.publish()", set()),
    ],
)
def test_the_clients_of_a_helper_in_the_same_file_belong_to_the_test(tmp_path, call, expected):
    (file := tmp_path / "test_shop.py").write_text(f"def helper(): {call}\ndef test(): helper()\n")
    assert own_clients([run_path(str(file))["test"], print]) == expected


@pytest.mark.parametrize("statement", ["import feeding", "from feeding import feed"])
@pytest.mark.parametrize(("folder", "expected"), [("tests", {"Producer"}), ("src", set())])
def test_an_imported_producer_belongs_to_the_test_if_it_is_in_the_folder_of_tests(
    tmp_path, monkeypatch, request, statement, folder, expected
):
    (tmp_path / "tests" / "unit").mkdir(parents=True)
    (tmp_path / "src").mkdir()
    (tmp_path / folder / "feeding.py").write_text("def feed(): Producer({})\n")
    (file := tmp_path / "tests" / "unit" / "test_shop.py").write_text(f"{statement}\ndef test(): pass\n")
    monkeypatch.syspath_prepend(tmp_path / folder)
    request.addfinalizer(lambda: sys.modules.pop("feeding"))
    exec(compile(file.read_text(), file, "exec"), names := {})
    assert own_clients([names["test"]]) == expected
