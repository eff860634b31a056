"""The advice for a voter whose listener differs from the one that its dynamic quorum has stored."""

import pytest

from pykbroker.broker.raft.quorum.other_quorum import for_other_listener
from pykbroker.broker.raft.quorum.voter_set import Listener, VoterNode


@pytest.mark.parametrize(
    ("listener", "advice"),
    [
        (Listener("CONTROLLER", "localhost", 9093), None),
        (Listener("controller", "127.0.0.1", 9093), None),
        (Listener("CONTROLLER", "localhost", 9094), "former address, localhost:9093"),
        (Listener("QUORUM", "localhost", 9093), "Restore controller.listener.names=CONTROLLER"),
    ],
)
def test_only_another_port_or_name_counts_as_a_change(listener: Listener, advice: str | None) -> None:
    stored = VoterNode(1, listeners=(Listener("CONTROLLER", "localhost", 9093),))
    text = for_other_listener(stored, VoterNode(1, listeners=(listener,)))
    assert text is None if advice is None else advice in text
