"""The verdict of a run without a proven loss, and the summary of the results."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.record.builder import build_batch
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.shake.loss_check.judge import judge_loss
from pykbroker.workbench.shake.loss_check.keeping import Ending, Kind, keeping_of, keeping_of_batch
from pykbroker.workbench.shake.loss_check.proof import find_proof
from pykbroker.workbench.shake.loss_check.report import conclude
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.evidence import Evidence, Stored
from pykbroker.workbench.shake.observation.history import Commit, Delivery, History, Lookup, Write
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import NO_CLIENT, MishapPlan
from pykbroker.workbench.shake.runs.steps import drive
from pykbroker.workbench.shake.runs.tally import tally_of
from pykbroker.workbench.shake.runs.verdict import Verdict
from tests.testing.test_shake_judge import Run

SERVICE, INPUT = Service(("g",), ("out",), ("dead",)), TopicPartition("in", 0)
IDLE, RETRYING = Ending(False, False, False), Ending(True, False, False)
HEALED, STOPPED, CLOSED = Ending(False, False, True), Ending(False, True, True), Ending(False, False, True, True)


def run_of(script, inputs):
    """`>` delivers the next record, `c` commits all, and `out:a` writes the value a to out, which `!` rejects.

    `first=0` and `end=0` look up that offset. With a leading `+`, the client uses another connection for it.
    """
    history, position, offsets, written = History(declared=SERVICE, client_ids={0: "c", 2: "c"}), 0, {}, {}
    for step in script.split():
        tick = history.next_tick()
        if step == ">":
            position += 1
            history.deliveries.append(Delivery(tick, INPUT, 0, position - 1, position, True, frozenset("g")))
        elif "=" in step:
            history.lookups.append(Lookup(tick, INPUT, 2 if "+" in step else 0, int(step[-1]), "end" in step))
        elif step == "c":
            history.moves.append(Commit(tick, "g", {INPUT: position}, True, False, None))
            offsets["g"] = {INPUT: position}
        else:
            topic, value = step.rstrip("!").split(":")
            data, error = bytes(build_batch([(None, value.encode(), [], 1)])), "E" if step.endswith("!") else None
            history.writes.append(Write(tick, TopicPartition(topic, 0), 1, 1, 1, data, -1, False, error))
            records = written.setdefault(topic, [])
            records += [] if error else [Record(topic, 0, len(records), None, value.encode(), [], 1)]
    written["in"] = [Record("in", 0, offset, None, b"", [], 1) for offset in range(inputs)]
    return Evidence(history, {topic: Stored(1, records) for topic, records in written.items()}, offsets)


def result_of(script, ending, *, inputs=3, after_failure="unknown", uncommitted=()):
    run, service = run_of(script, inputs), SERVICE._replace(after_failure=after_failure)
    return keeping_of(run, service, "out", find_proof(run, service, "out"), ending, uncommitted)


@pytest.mark.parametrize(
    ("script", "ending", "kind"),
    [
        pytest.param("> out:a! dead:a c", IDLE, Kind.HELD, id="writes a dead letter"),
        pytest.param("> > out:a! dead:a c", IDLE, Kind.SUSPECT, id="writes a dead letter for a part of its input"),
        pytest.param("> out:a! out:a!", RETRYING, Kind.SUSPECT, id="retries"),
        pytest.param("> > out:a! out:b!", RETRYING, Kind.HAS_NEXT, id="only continues with its other record"),
        pytest.param("> out:a!", IDLE, Kind.HAS_NEXT, id="does not commit"),
        pytest.param("> out:a! out:a c", HEALED, Kind.SUSPECT, id="retries after a long pause"),
        pytest.param("> out:a! > out:b c", STOPPED, Kind.SUSPECT, id="skips the record, and stops later"),
        pytest.param("> out:a! >", STOPPED, Kind.HELD, id="stops"),
        pytest.param("> out:a! >", CLOSED, Kind.WEAK_TEST, id="leaves outside the test's waits"),
        pytest.param("> out:a! >", HEALED, Kind.SUSPECT, id="stays"),
    ],
)
def test_held_needs_evidence(script, ending, kind):
    assert result_of(script, ending).kind is kind


@pytest.mark.parametrize(
    ("script", "needs", "other"), [("> out:a! >", "waits", "combines"), ("> out:a! > out:b c", "combines", "waits")]
)
def test_only_the_declaration_in_the_message_makes_it_hold(script, needs, other):
    assert result_of(script, HEALED).lines[-1].endswith(f'after_failure = "{needs}"')
    assert result_of(script, HEALED, after_failure=needs).kind is Kind.HELD
    assert result_of(script, HEALED, after_failure=other).kind is Kind.SUSPECT


@pytest.mark.parametrize(("script", "ending"), [("> out:a! out:a!", RETRYING), ("> out:a! out:a c", HEALED)])
def test_a_retrying_service_is_first_advised_to_raise_wait_seconds(script, ending):
    _, first, second = result_of(script, ending).lines
    assert first.startswith("Raise wait_seconds in [service] from 6 ")
    assert second.endswith('Only if the service never gives up, add this line to [service]:  after_failure = "waits"')
    assert result_of(script, ending, after_failure="waits").kind is Kind.HELD


def test_a_retrying_consumer_that_uses_assign_and_has_never_committed_is_judged():
    assert result_of("> out:a! out:a! out:a", Ending(True, False, True)).needs == "waits"


def test_a_service_that_retries_and_combines_needs_only_one_declaration():
    assert result_of("> out:a! out:a!", RETRYING, after_failure="combines").kind is Kind.HELD


def test_a_test_is_too_weak_without_a_next_record_or_without_a_commit():
    assert result_of("> out:a!", IDLE, inputs=1).kind is Kind.WEAK_TEST
    assert result_of("> out:a!", IDLE, uncommitted=[("g", "in")]).kind is Kind.WEAK_TEST


@pytest.mark.parametrize(("ending", "after_failure"), [(STOPPED, "unknown"), (HEALED, "waits")])
@pytest.mark.parametrize(
    ("start", "kind"),
    [
        pytest.param("first=0", Kind.HELD, id="earliest"),
        pytest.param("end=0", Kind.SUSPECT, id="latest"),
        pytest.param("+end=0", Kind.SUSPECT, id="latest, on another connection"),
        pytest.param("+end=0 first=0", Kind.HELD, id="only the test looks up the end"),
        pytest.param("end=0 c", Kind.HELD, id="commits its position"),
        pytest.param("first=0 end=3", Kind.HELD, id="looks up both ends, and begins at the first"),
        pytest.param("first=0 end=0", Kind.WEAK_TEST, id="looks up both ends of an empty partition"),
    ],
)
def test_a_service_that_does_not_commit_holds_only_if_a_restart_repeats_the_record(start, kind, ending, after_failure):
    assert result_of(f"{start} > out:a! >", ending, after_failure=after_failure).kind is kind


@pytest.mark.parametrize(
    ("script", "usual", "kind"),
    [
        pytest.param("> > > out:a! dead:a c", 3, Kind.SUSPECT, id="drops the rest"),
        pytest.param("> > out:a! dead:a c", 3, Kind.SUSPECT, id="drops the rest, and stops"),
        pytest.param("> out:a! dead:a c > > out:b! dead:b c", 3, Kind.SUSPECT, id="drops the rest of a later batch"),
        pytest.param("> > > out:a! dead:a dead:b dead:c c", 3, Kind.HELD, id="diverts the rest"),
        pytest.param("> > > out:a! dead:a out:b out:c c", 3, Kind.HELD, id="writes the rest after the outage"),
        pytest.param("> > > out:a! dead:a", 3, Kind.SUSPECT, id="leaves the rest to a later commit"),
        pytest.param("> out:a! dead:a c", 3, Kind.WEAK_TEST, id="gets only one record"),
        pytest.param("> out:a! dead:a c > out:b! dead:b c", 3, Kind.WEAK_TEST, id="gets single records"),
        pytest.param("> > out:b! dead:b c > out:c! dead:c c", 2, Kind.WEAK_TEST, id="needs one write for its batch"),
        pytest.param("> > > out:a! dead:a out:c! dead:c c", 2, Kind.HELD, id="filters"),
        pytest.param("> > > out:a! dead:a dead:b dead:c c", 6, Kind.HELD, id="has two outputs for each record"),
    ],
)
def test_each_record_of_a_batch_must_be_kept(script, usual, kind):
    run = run_of(script, 3)
    run.baseline = Baseline({"out": [0] * usual}, {}, [])
    run.history.topics.append("out")
    assert keeping_of_batch(run, SERVICE, "out", IDLE).kind is kind


def test_an_uncommitted_rest_of_a_batch_needs_a_wait_if_the_test_may_have_stopped_the_service():
    result = keeping_of_batch(run_of("> > out:a! dead:a", 2), SERVICE, "out", CLOSED)
    assert result.kind is Kind.WEAK_TEST
    assert "one of the kit's waits" in result.lines[0]


def test_a_service_that_is_still_within_its_batch_is_advised_to_wait_longer():
    result = keeping_of_batch(run_of("> > out:a!", 2), SERVICE, "out", IDLE)
    assert result.kind is Kind.SUSPECT
    assert "raise wait_seconds" in " ".join(result.lines)


@pytest.mark.parametrize(("ending", "after_failure"), [(STOPPED, "unknown"), (IDLE, "waits")])
@pytest.mark.parametrize(("start", "kind"), [("first=0", Kind.HELD), ("end=0", Kind.SUSPECT)])
def test_an_uncommitted_rest_of_a_batch_holds_only_if_a_restart_repeats_it(start, kind, ending, after_failure):
    run, service = run_of(f"{start} > > out:a! dead:a", 2), SERVICE._replace(after_failure=after_failure)
    assert keeping_of_batch(run, service, "out", ending).kind is kind


@pytest.mark.parametrize(("more", "kind"), [("", Kind.SUSPECT), ("retry:b", Kind.HELD)])
def test_a_record_that_is_retried_twice_does_not_count_for_the_rest_of_its_batch(more, kind):
    run, retry = run_of(f"> > out:a! retry:a {more} c out:a! retry:a", 2), TopicPartition("retry", 0)
    run.history.deliveries.append(Delivery(run.history.next_tick(), retry, 0, 0, 1, True, frozenset("g")))
    run.offsets["g"][retry] = 1
    assert keeping_of_batch(run, SERVICE._replace(retries=("retry",)), "out", IDLE).kind is kind


def test_a_filter_holds_if_its_batch_is_only_the_first_part_of_the_input():
    run = run_of("> > > out:a! dead:a out:c! dead:c c", 3)
    run.baseline = Baseline({"in": [0] * 4, "out": [0] * 3}, {}, [])
    run.history.topics += [topic for topic in ("in", "out") if topic not in run.history.topics]
    assert keeping_of_batch(run, SERVICE, "out", IDLE).kind is Kind.HELD


def tally(*facts, topics=("out",), service=None):
    """Judges a test whose runs have these facts. A run with None was not reached."""
    texts = [f"loss-check topic={topic}" for topic in topics]
    runs = (Run(False, MishapState("", bool(each), 0, "", "", "", ["line"], False, facts=each)) for each in facts)
    plan = MishapPlan(texts, None, texts, [], service=service)
    return tally_of(drive(judge_loss([plan]), lambda _: next(runs)))


HELD, WEAK = ["held", "held=out"], ["weak-test", "unproven=out"]
NEXT = ["has-next", "unproven=out", "next-run=nth=1"]
DIVERTS = ["held", "unproven=out", "needs-batch"]
SLOWER = "slower-run=loss-check seconds=7"
OPTS_OUT = tally_of(Verdict(not_shaken="it opts out", is_exempt=True, has_opted_out=True))
NO_CLIENTS = tally_of(Verdict(not_shaken=NO_CLIENT, is_exempt=True, service=Service()))


@pytest.mark.parametrize(
    ("tallies", "code"),
    [
        pytest.param([tally(NEXT, HELD)], 0, id="holds in the second run"),
        pytest.param([tally(NEXT, ["suspect"]), tally(HELD)], 1, id="one test is suspect"),
        pytest.param([tally([*WEAK, SLOWER], NEXT, HELD)], 0, id="holds with a longer pause"),
        pytest.param([tally(NEXT, [*HELD, SLOWER], ["suspect"])], 1, id="is suspect with a longer pause"),
        pytest.param([tally(NEXT, ["suspect", SLOWER], NEXT), tally(HELD)], 1, id="a slower run does not decide"),
        pytest.param([tally(NEXT, *[["suspect", SLOWER]] * 3)], 1, id="each run asks for a slower one"),
        pytest.param(
            [tally([*WEAK, SLOWER], None), tally(["held", "held=other"])], 1, id="the pause outlasts the test"
        ),
        pytest.param([tally(DIVERTS, HELD)], 0, id="keeps a batch"),
        pytest.param([tally(DIVERTS, ["suspect"])], 1, id="drops a part of a batch"),
        pytest.param([tally(DIVERTS, WEAK)], 1, id="the test sends no batch"),
        pytest.param([tally(DIVERTS, None), tally(["held", "held=other"])], 1, id="the test does not wait for a batch"),
        pytest.param([tally(WEAK)], 1, id="the only test is weak"),
        pytest.param([tally(WEAK), tally(HELD)], 0, id="another test holds for the topic"),
        pytest.param([tally(WEAK), tally(["held", "held=other"])], 1, id="only another topic holds"),
        pytest.param([tally(NEXT, None), tally(["held", "held=other"])], 1, id="the second run was not reached"),
        pytest.param([tally(["unchecked"], HELD, topics=("dead", "out"))], 1, id="a run could not be judged"),
        pytest.param([], 1, id="no test"),
        pytest.param([NO_CLIENTS], 1, id="applies to no test"),
        pytest.param([NO_CLIENTS, OPTS_OUT], 1, id="only one test opts out"),
        pytest.param([OPTS_OUT], 0, id="every test opts out"),
        pytest.param([tally(topics=(), service=Service(outbox=True))], 0, id="an outbox"),
    ],
)
def test_the_exit_code(tallies, code):
    assert conclude({str(number): each for number, each in enumerate(tallies)})[1] == code


@pytest.mark.parametrize("shown", ["waits", "combines"])
def test_the_printed_table_has_the_reaction_only_as_a_comment(shown):
    line = f'# after_failure = "{shown}"'
    verdict = Verdict(service=SERVICE._replace(is_inferred=True), used_names=[f"after_failure={shown}"])
    lines, code = conclude({"test": tally_of(verdict)})
    assert (code, [each for each in lines if each.lstrip("# ").startswith("after_failure")]) == (2, [line])
