"""A reordering breaks the test of an undeclared service, unless the producer may be the test's."""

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
    steps = judge([plan], Run(True), "test", Judging(), own_clients=own)
    return drive(steps, lambda step: Run(passed, state) if step.mishap else Run(True)).word


@pytest.mark.parametrize(
    ("script", "options", "word"),
    [
        (REORDERED, {}, "broke"),
        (REORDERED, {"has_committed": True, "own": ["Consumer"]}, "broke"),
        (REORDERED, {"has_committed": True}, "unstable"),
        (REORDERED, {"own": ["Producer"]}, "unstable"),
        (REORDERED, {"own": ["Producer", "Consumer"]}, "unstable"),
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
