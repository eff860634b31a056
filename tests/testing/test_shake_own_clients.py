"""A reordering breaks the test of an undeclared service, unless the producer may be the test's."""

import sys
from importlib import import_module

import pytest

from pykbroker.testing.shake.own_clients import own_clients
from pykbroker.workbench.shake.judge import Judging, judge
from pykbroker.workbench.shake.observation.damage import damage_under_mishap
from pykbroker.workbench.shake.observation.facts import Strike, facts_of
from pykbroker.workbench.shake.runs.inference import Feeder
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import MishapPlan
from pykbroker.workbench.shake.runs.steps import drive
from tests.testing.test_shake_judge import Run
from tests.workbench.shake.test_shake_damage import evidence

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


WRITES, READS = "def write(): kafka.KafkaProducer()\n", "def read(): AIOKafkaConsumer()\n"
PROXY = "class Lazy:\n    __class__ = property(lambda _: 1 / 0)\nlazy = Lazy()\n"
PROJECTS = {
    "the test writes": (WRITES + "import shop.reader", {"shop/reader": READS}, {"Producer"}),
    "the test reads": (READS + "from shop.writer import write", {"shop/writer": WRITES}, {"Consumer"}),
    "the program is installed": (READS + "def call(): OrderProducer()", {}, {"Consumer"}),
    "no client is found": ("", {}, {"Producer"}),
    "one package does both": ("import shop.a, shop.b", {"shop/a": WRITES + PROXY, "shop/b": READS}, set()),
    "two packages": ("import feeding, shop.reader", {"feeding": WRITES, "shop/reader": READS}, {"Producer"}),
    "both do both": ("import feeding, shop.a", {"feeding": WRITES + READS, "shop/a": WRITES + READS}, {"Producer"}),
    "the reader is imported indirectly": (
        "import feeding; from shop.main import service",
        {
            "feeding": WRITES + READS,
            "shop/main": "from shop.a import read\nclass Service: pass\nservice = Service()",
            "shop/a": READS,
        },
        {"Producer"},
    ),
    "a helper writes": ("import shop.a, shop.testing", {"shop/a": READS, "shop/testing": WRITES}, {"Producer"}),
    "a helper reads": ("import shop.latest, it_tests.a", {"shop/latest": WRITES, "it_tests/a": READS}, {"Consumer"}),
}


@pytest.mark.parametrize(("source", "modules", "expected"), PROJECTS.values(), ids=PROJECTS)
def test_a_producer_may_be_the_tests_unless_it_must_be_the_programs(tmp_path, monkeypatch, source, modules, expected):
    files = modules | {"check_shop": f"{source}\ndef test(): pass\n"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / f"{name}.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    try:
        assert own_clients([import_module("check_shop").test, print], tmp_path) == expected
    finally:
        packages = {name.partition("/")[0] for name in files}
        for name in [name for name in sys.modules if name.partition(".")[0] in packages]:
            del sys.modules[name]
