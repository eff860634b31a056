"""The proof of the loss check on histories, and the end of its runs."""

from math import inf

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.ending import Activity, has_given_up, may_react, why_over
from pykbroker.workbench.shake.loss_check.proof import find_proof
from pykbroker.workbench.shake.observation.history import Start
from tests.workbench.shake.test_shake_damage import ORDERS, evidence

SERVICE = Service(("g",), ("bills", "audit"), ("dead",), retries=("retry",))


def proof_of(run, topic="bills"):
    return find_proof(run, run.history.declared, topic)


@pytest.mark.parametrize(
    "script",
    [
        pytest.param("0-3 a! b! c! c3", id="ignores the errors"),
        pytest.param("0-3 c3 a!", id="commits first"),
        pytest.param("0-3 a! t3", id="commits in a transaction"),
        pytest.param("0-1 a! 0-1 a! 0-1 a! c1", id="commits after its last retry"),
        pytest.param("0-1 a! c1 1-3 b!", id="commits only the first record"),
        pytest.param("0-1 a! c1 1-3 1-3", id="reads only later input again"),
        pytest.param("0-3 dead:a b! c3", id="has written a dead letter before"),
        pytest.param("0-1 a! dead:a c1 1-2 b! c2", id="writes a dead letter only for the first record"),
        pytest.param("0-3 a! dead:a! c3", id="fails to write the dead letter"),
        pytest.param("0-3 a! audit:a c3", id="writes another output"),
    ],
)
def test_a_loss_is_proven(script):
    assert proof_of(evidence(script, service=SERVICE)).requests


@pytest.mark.parametrize(
    ("script", "lacks_commit"),
    [
        pytest.param("0-3 a!", True, id="stops"),
        pytest.param("0-3 c1 b! b! b!", True, id="commits only the record that needs no output"),
        pytest.param("0-1 c1 1-2 b!", True, id="has committed earlier input"),
        pytest.param("0-3 c3 a! c0", True, id="takes its commit back"),
        pytest.param("0-3 a! 0-3 a!", True, id="seeks back"),
        pytest.param("0-3 c3 a! 0-3", False, id="commits first and seeks back"),
        pytest.param("0-3 b! 1-3 c3", False, id="needs no output at the second attempt"),
        pytest.param("0-3 a! dead:a b! dead:b c3", False, id="writes dead letters"),
        pytest.param("0-3 a! retry:a c3", False, id="writes to a retry topic"),
        pytest.param("0-1 a! dead:a x! c1", False, id="reports its dead letter"),
        pytest.param("0-1 dead:a x! c1", False, id="writes the dead letter first"),
        pytest.param("0-3 a! a! a c3", False, id="succeeds after the end of the run"),
        pytest.param("a! 0-3 c3", False, id="writes before any input"),
    ],
)
def test_no_loss_is_proven_if_a_step_is_missing(script, lacks_commit):
    proof = proof_of(evidence(script, service=SERVICE))
    assert not proof.requests
    assert proof.lacks_commit is lacks_commit


def test_the_requests_are_listed_in_their_order():
    fetch, commit, produce, _ = proof_of(evidence("0-3 c3 a!", service=SERVICE)).requests
    assert fetch == "Fetch: group g received offsets 0 to 2 of orders."
    assert commit == "OffsetCommit: group g committed orders through the record at offset 2."
    assert produce == "Produce: the write of 1 record to bills was rejected with E."


def test_a_rejected_dead_letter_is_no_alternative_to_itself():
    assert proof_of(evidence("0-1 retry:a dead:a! c1", service=SERVICE), "dead").requests


def test_the_offsets_of_an_aborted_transaction_do_not_count():
    run = evidence("0-3 a! t3", service=SERVICE)
    run.offsets = {}
    assert proof_of(run).lacks_commit


def test_an_offset_from_before_the_run_does_not_count():
    run = evidence("0-3 a!", service=SERVICE)
    run.offsets = {"g": {ORDERS: 3}}
    assert proof_of(run).lacks_commit


def test_a_commit_from_outside_the_group_counts_only_if_it_has_no_members():
    run = evidence("0-3 a! c3", service=SERVICE)
    run.history.moves[0] = run.history.moves[0]._replace(is_by_member=False)
    assert proof_of(run).lacks_commit
    run.history.attendance.clear()
    assert proof_of(run).requests


def test_a_topic_that_may_be_an_undeclared_dead_letter_topic_is_named():
    assert "If errors is such a topic" in proof_of(evidence("0-3 a! errors:a c3", service=SERVICE)).requests[-1]


def test_a_write_to_the_input_is_named_as_a_possible_retry():
    run = evidence("0-1 a! orders:a c1", service=SERVICE)
    assert "wrote to the input orders. If the service puts the record back" in proof_of(run).requests[-1]


@pytest.mark.parametrize(("script", "is_lost"), [("0-1 a! dead:a c1", True), ("0-1 a! dead:a dead:a c1", False)])
def test_a_dead_letter_in_an_aborted_transaction_keeps_no_record(script, is_lost):
    run = evidence(script, service=SERVICE)
    run.history.aborted.add(run.history.writes[1].tick)
    lines = proof_of(run).requests
    assert bool(lines) is is_lost
    assert all("dead does not count, because its transaction was aborted" in line for line in lines[-1:])


def test_a_transaction_marker_after_the_input_needs_no_commit():
    assert proof_of(evidence("0-4 a! c3", service=SERVICE)).requests


def test_an_output_that_the_service_reads_is_no_retry_topic():
    run = evidence("0-3 a! audit:a c3", service=SERVICE)
    run.history.starts.append(Start(0, "g", TopicPartition("audit", 0), 0, 0))
    assert proof_of(run).requests


@pytest.mark.parametrize(("groups", "is_lost"), [({"test"}, True), ({"test", "g"}, False), (set(), False)])
def test_a_delivery_counts_unless_it_went_to_another_group(groups, is_lost):
    run = evidence("0-3 a! c3 0-3", service=SERVICE)
    run.history.deliveries[-1] = run.history.deliveries[-1]._replace(groups=frozenset(groups))
    assert bool(proof_of(run).requests) is is_lost


def test_every_group_of_the_service_must_have_committed():
    run = evidence("0-3 0-3 a! c3", service=SERVICE._replace(groups=("*",)))
    run.history.deliveries[0] = run.history.deliveries[0]._replace(groups=frozenset(["writer"]))
    assert proof_of(run).lacks_commit


@pytest.mark.parametrize(
    ("activity", "reason", "is_watched_if_committed"),
    [
        pytest.param(Activity(0.5, 0.5, 0.5, 0, 0), None, True, id="may replace its consumer"),
        pytest.param(Activity(1, 1, 1, 0, 0), "has stopped", True, id="has left its group"),
        pytest.param(Activity(5.5, 5.5, -inf, 0, 0), None, True, id="may commit automatically"),
        pytest.param(Activity(6, 6, -inf, 0, 0), "is idle", False, id="is idle"),
        pytest.param(Activity(9, 5, -inf, 4, 1), None, True, id="may commit after its last retry"),
        pytest.param(Activity(7, 0, -inf, 7, 1), "keeps retrying", True, id="retries"),
        pytest.param(Activity(14, 7, -inf, 7, 4), "is idle", True, id="doubles its backoff"),
        pytest.param(Activity(31, 0, -inf, 31, 1), "keeps retrying", False, id="retries for ever"),
    ],
)
def test_the_end_of_a_run(activity, reason, is_watched_if_committed):
    assert why_over(activity, 6) == reason
    assert may_react(activity, 6) is is_watched_if_committed


@pytest.mark.parametrize(
    ("idle", "has_enough_rejections", "has_ended"),
    [(2, True, False), (3, True, True), (3, False, False), (6, False, True)],
)
def test_an_outage_ends_only_after_the_last_attempt(idle, has_enough_rejections, has_ended):
    assert has_given_up(Activity(9, idle, -inf, 0, 1), 6, has_enough_rejections) is has_ended
