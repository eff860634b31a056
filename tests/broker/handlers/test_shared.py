import pytest

from pykbroker.broker.handlers.shared import require_time
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


@pytest.mark.parametrize("timeout_ms", [0, -1, -(2**31)])
def test_a_non_positive_timeout_raises_request_timed_out(timeout_ms: int) -> None:
    with pytest.raises(KafkaError) as refused:
        require_time(timeout_ms)
    assert (refused.value.code, refused.value.message) == (ErrorCode.REQUEST_TIMED_OUT, None)


def test_a_timeout_of_one_millisecond_is_accepted() -> None:
    require_time(1)
