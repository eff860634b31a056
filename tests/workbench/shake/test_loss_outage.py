"""When the loss check's outage ends, for each order of events."""

import pytest

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.outage import Effect, Outage, Phase, Seen
from pykbroker.workbench.shake.loss_check.proof import Proof
from pykbroker.workbench.shake.mishaps.spec import Spec

TEA, RUM = [(None, b"tea")], [(None, b"rum")]
LOSS = Proof(["a request"])


def outage_after(*rejections, nth=None):
    outage = Outage(Spec("loss-check", nth=nth), Service(wait_seconds=6))
    assert all(outage.on_write(now, TEA) for now in rejections)
    return outage


def tick(outage, now):
    return outage.on_tick(Seen(now, active_at=0))


def offering():
    """Returns an outage that has released the input at 4 s, after 3 s of silence."""
    outage = outage_after(0, 1, nth=2)
    tick(outage, 3.9)
    assert outage.holds_input(3.9)
    tick(outage, 4)
    assert not outage.holds_input(4)
    return outage


@pytest.mark.parametrize("retry_at", [4, 4.01, 4.1, 4.49])
def test_a_retry_cannot_overtake_the_input_that_was_held_back(retry_at):
    outage = offering()
    tick(outage, retry_at)
    assert outage.on_write(retry_at, TEA)
    tick(outage, 4.6)
    assert outage.on_write(4.6, TEA)
    outage.on_delivery(4.7)
    assert not outage.on_write(4.7, TEA)


def in_backoff():
    """Returns an outage that has released the input at 10.5 s, just when the next retry may be due."""
    outage = outage_after(0, 1.5, 4.5, nth=3)
    tick(outage, 10.5)
    assert not outage.holds_input(10.5)
    outage.on_delivery(10.6)
    return outage


@pytest.mark.parametrize("retry_at", [10.6, 10.7, 11.4])
def test_a_retry_that_crosses_the_delivery_is_rejected_and_the_next_one_is_awaited(retry_at):
    outage = in_backoff()
    assert outage.on_write(retry_at, TEA)
    assert (outage.phase, outage.has_kept_retrying) == (Phase.HEALED, True)
    # A tripled pause ends more than five times `wait_seconds` after the first rejection.
    assert outage.on_proof(Seen(retry_at + 20, 0), Proof(lacks_commit=True)) is None
    assert outage.on_proof(Seen(retry_at + 25, 0), Proof(lacks_commit=True)) is Effect.END_RUN


def test_the_outage_ends_a_moment_after_the_delivery_if_no_retry_has_crossed_it():
    outage = in_backoff()
    assert (tick(outage, 11.4), tick(outage, 11.5)) == (None, Effect.FIND_PROOF)
    outage.on_proof(Seen(11.5, 0), Proof())
    assert (outage.phase, outage.has_kept_retrying) == (Phase.HEALED, False)


def test_a_service_that_has_given_up_after_long_pauses_may_write_its_next_record():
    outage = in_backoff()
    assert not outage.on_write(10.7, RUM)
    assert not outage.has_kept_retrying


def test_the_outage_ends_for_a_silent_service_that_fetches_nothing():
    outage = offering()
    tick(outage, 4.5)
    assert outage.phase is Phase.HEALED


def test_a_paused_service_whose_retry_falls_into_the_offer_is_waited_for_only_once():
    outage = offering()
    outage.on_write(4.2, TEA)
    tick(outage, 10.3)
    assert outage.phase is Phase.HEALED


def test_a_repeated_delivery_before_the_offer_does_not_end_the_outage():
    outage = outage_after(0, 1, nth=2)
    outage.on_delivery(1.1)
    assert outage.on_write(1.2, TEA)


def test_another_record_ends_the_outage_only_after_enough_rejections():
    assert outage_after(0, 1, nth=3).on_write(2, RUM)
    assert not outage_after(0, 1, nth=2).on_write(2, RUM)


def test_the_outage_ends_with_the_last_rejection_if_the_service_does_not_retry():
    assert outage_after(0, nth=1).phase is Phase.HEALED


@pytest.mark.parametrize(("proof", "phase"), [(Proof(), Phase.HEALED), (LOSS, Phase.PROBED)])
def test_a_retrying_service_gets_its_input_before_the_outage_ends(proof, phase):
    outage = outage_after(*range(8))
    assert (tick(outage, 7), outage.holds_input(7), tick(outage, 9.9)) == (None, False, None)
    assert tick(outage, 10) is Effect.FIND_PROOF
    assert (outage.on_proof(Seen(10, 0), proof), outage.phase) == (None, phase)


@pytest.mark.parametrize("proof", [Proof(), LOSS])
def test_after_the_run_only_a_loss_keeps_writes_rejected_and_the_input_follows_later(proof):
    outage = outage_after(0)
    assert (tick(outage, 5.9), tick(outage, 6)) == (None, Effect.FIND_PROOF)
    assert outage.on_proof(Seen(6, 0), proof) is Effect.END_RUN
    assert outage.on_write(7, RUM) == (proof is LOSS)
    assert (outage.holds_input(7.9), outage.holds_input(8)) == (True, False)


def test_a_retry_during_the_search_for_a_proof_does_not_end_the_run_before_the_probe():
    outage = outage_after(0, 1.5, 4.5)
    assert tick(outage, 10.5) is Effect.FIND_PROOF
    assert outage.on_write(10.52, TEA)
    assert outage.on_proof(Seen(10.5, 0), Proof(lacks_commit=True)) is None
    assert (tick(outage, 10.6), outage.phase) == (None, Phase.PROBING)
