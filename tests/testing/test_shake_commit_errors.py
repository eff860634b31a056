"""A crash at an explicit commit is a failure, although the broker takes that commit for the one of close()."""

import pytest

from pykbroker.shake.commit_errors import after_crash
from pykbroker.shake.observation.blame import AT_CLOSE
from pykbroker.shake.operations import MishapState

STATE = MishapState("evict-before-commit nth=1", True, 3, "", "", "", [], False, is_only_late=True, dismissal=AT_CLOSE)


@pytest.mark.parametrize(
    "output",
    [
        "Traceback:\n  commit()\ncimpl.KafkaException: KafkaError{code=UNKNOWN_MEMBER_ID,val=25}\n",
        'app.CheckpointError: <code="25" description="Broker: Unknown member">',
        'Exception in thread "main" org.apache.kafka.clients.consumer.CommitFailedException: no\n\tat Main.main',
        "panic: UNKNOWN_MEMBER_ID: The coordinator is not aware of this member.\n\ngoroutine 1",
    ],
)
def test_an_uncaught_commit_error_is_not_excused(output):
    state = after_crash(STATE, output)
    assert (state.dismissal, state.is_only_late) == (None, False)


@pytest.mark.parametrize(
    "output",
    [
        "%4|1.0|COMMITFAIL|rdkafka#consumer-1| Offset commit failed: Broker: Unknown member",
        "kafka.errors.CommitFailedError: logged by close()\nAssertionError: assert None == 3",
        "AssertionError: assert ['UNKNOWN_MEMBER_ID'] == []",
        "TimeoutError: group g has a lag of 2, and its last commit got UNKNOWN_MEMBER_ID",
        "KeyError: 'orders'",
    ],
)
def test_a_commit_error_that_is_only_quoted_stays_excused(output):
    assert after_crash(STATE, output) == STATE


def test_a_crash_of_the_tests_own_reader_stays_excused():
    assert after_crash(STATE._replace(dismissal="own reader"), "CommitFailedError: no").dismissal == "own reader"
