"""Which runs without a proven loss are "not checked", because they could not have shown one."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.project.service import Service
from pykbroker.serde.record import Record
from pykbroker.shake.loss_check import NEEDS_ALL_INPUT
from pykbroker.shake.loss_check.doubts import baseline_of, with_doubt
from pykbroker.shake.loss_check.judge import judge_loss
from pykbroker.shake.loss_check.report import conclude
from pykbroker.shake.observation.evidence import Evidence, Stored
from pykbroker.shake.observation.history import Commit, Delivery, History, Write
from pykbroker.shake.runs.operations import MishapState
from pykbroker.shake.runs.plan import MishapPlan
from pykbroker.shake.runs.steps import drive
from pykbroker.shake.runs.tally import tally_of
from tests.testing.test_shake_judge import Run

SERVICE = Service(("g", "cache*"), ("out",), ("dead",))
NEVER, LATE, UNCLEAR = "committed no offset of", "only at the end of the test", "may have been another record"


def run_of(script):
    """`a>g` delivers the next record of the topic a to the group g, and `g:a` commits all that g has received of a.

    `a>g,h` is a delivery to one of two groups. Any other step writes a record to that topic, and `!` rejects it.
    """
    history, positions, offsets, stored = History(declared=SERVICE), {}, {}, {}
    for step in script.split():
        tick = history.next_tick()
        if ">" in step:
            topic, _, names = step.partition(">")
            groups, partition = names.split(","), TopicPartition(topic, 0)
            start = positions.get((groups[0], topic), 0)
            positions[groups[0], topic] = start + 1
            history.deliveries.append(Delivery(tick, partition, 0, start, start + 1, True, frozenset(groups)))
            stored[topic] = Stored(1, [Record(topic, 0, offset, None, b"", [], 1) for offset in range(9)])
        elif ":" in step:
            group, topic = step.split(":")
            commit = Commit(tick, group, {TopicPartition(topic, 0): positions[group, topic]}, True, False, None)
            history.commits.append(commit)
            history.moves.append(commit)
            offsets.setdefault(group, {}).update(commit.offsets)
        else:
            error = "E" if step.endswith("!") else None
            history.writes.append(Write(tick, TopicPartition(step.rstrip("!"), 0), 1, 1, 1, b"", -1, False, error))
    return Evidence(history, stored, offsets)


def result_of(clean, rejected):
    return with_doubt(run_of(rejected), SERVICE, "out", baseline_of(run_of(clean).history, SERVICE))


@pytest.mark.parametrize(
    ("clean", "rejected", "doubt"),
    [
        pytest.param("in>g out", "in>g out!", NEVER, id="never commits"),
        pytest.param("in>g out", "in>g out! dead", NEVER, id="never commits, and writes a dead letter"),
        pytest.param("side>g in>g out g:in", "side>g in>g out! g:in", f"g {NEVER} side,", id="a side topic"),
        pytest.param("in>g out side>g g:side", "in>g out!", f"g {NEVER} in,", id="commits only the side topic"),
        pytest.param("in>cache in>g out g:in", "in>cache in>g out! g:in", f"cache {NEVER} in,", id="a second group"),
        pytest.param(
            "in>cache-0a1b2c3d4e in>g out g:in", "in>cache-9f8e7d6c5b in>g out! g:in", NEVER, id="a random group id"
        ),
        pytest.param(
            "in>cache in>g out g:in", "in>g,cache out! in>cache,g g:in", NEVER, id="groups that share a client id"
        ),
        pytest.param("side>g in>g out g:in g:side", "side>g in>g out! g:in", LATE, id="commits it at the end"),
        pytest.param("in>g in>g out dead g:in", "in>g in>g out! dead g:in", UNCLEAR, id="a usual dead letter follows"),
        pytest.param("in>g in>g dead out g:in", "in>g in>g dead out! g:in", UNCLEAR, id="a usual dead letter precedes"),
    ],
)
def test_a_run_that_could_not_fail_has_a_doubt(clean, rejected, doubt):
    result = result_of(clean, rejected)
    assert doubt in result.doubt
    assert not result.requests


WITH_JUNK = "in>g g:in in>g out g:in in>g dead g:in"
UNCOMMITTED, DIVERTED = "group g has not committed the record at offset 0 of in", "the service wrote to dead instead"


@pytest.mark.parametrize(
    ("clean", "rejected", "obstacle"),
    [
        pytest.param("side>g in>g out g:in", "side>g in>g out!", UNCOMMITTED, id="withholds its usual commit"),
        pytest.param("side>g in>g out g:in", "side>g in>g out! dead g:in", DIVERTED, id="has a side topic"),
        pytest.param("in>g out", "in>g out! dead g:in", DIVERTED, id="commits only in the longer run"),
        pytest.param("side>g g:side in>g out g:in", "side>g g:side in>g out!", UNCOMMITTED, id="commits in order"),
        pytest.param("in>g side>g g:side out g:in", "side>g g:side in>g out!", UNCOMMITTED, id="processes it last"),
        pytest.param("in>g side>g out g:side g:in", "in>g out!", UNCOMMITTED, id="commits a batch by topic"),
        pytest.param("in>g in>g out g:in", "in>g in>g out! dead g:in", DIVERTED, id="usually has no dead letter"),
        pytest.param(WITH_JUNK, "in>g in>g in>g out! dead dead g:in", DIVERTED, id="has more dead letters than usual"),
        pytest.param(WITH_JUNK, "in>g g:in in>g out! dead g:in", DIVERTED, id="has one record in hand"),
    ],
)
def test_a_reaction_to_the_rejection_has_no_doubt(clean, rejected, obstacle):
    result = result_of(clean, rejected)
    assert (result.obstacle, result.doubt) == (obstacle, "")


@pytest.mark.parametrize(
    ("facts", "counts"),
    [
        pytest.param([["unchecked"], []], "0 lost, 0 held, 0 not applicable, 1 not checked", id="another topic holds"),
        pytest.param([["unchecked"], ["lost"]], "1 lost, 0 held", id="another topic loses input"),
        pytest.param([[NEEDS_ALL_INPUT], ["unchecked"], []], "0 lost, 0 held", id="the run with all input has it"),
    ],
)
def test_a_test_with_a_doubt_is_not_held(facts, counts):
    texts = ["loss-check topic=out", "loss-check topic=dead"]
    runs = (Run(False, MishapState("", True, 0, "", "", "", ["line"], False, facts=each)) for each in facts)
    verdict = drive(judge_loss([MishapPlan(texts, None, texts, [])]), lambda _: next(runs))
    assert counts in conclude({"test": tally_of(verdict)}, str.split)[0][-1]
