"""A restarted broker does not wait forever for its faults."""

from unittest.mock import Mock

import pytest

from pykbroker.node.client_gate import ClientGate


@pytest.mark.parametrize("is_admitted", [False, True])
async def test_a_gate_that_stays_closed_opens_with_a_warning(is_admitted, autojump_clock, caplog):
    gate = ClientGate(dispatcher := Mock())
    if is_admitted:
        gate.open()
    await gate.open_at_timeout()
    dispatcher.set_gate.assert_called_once_with(None)
    assert ("The faults were not restored" in caplog.text) is not is_admitted
