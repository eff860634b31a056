"""The advice to move a group's offset."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.workbench.diagnostics.resets import reset_advice


@pytest.mark.parametrize("group", ["a\nb", "a" * 300])
def test_a_name_that_cannot_be_printed_gets_no_command(group):
    advice = reset_advice(group, TopicPartition("orders", 1), 5)
    assert advice == "stop the group and reset its offset in partition 1 to 5"
