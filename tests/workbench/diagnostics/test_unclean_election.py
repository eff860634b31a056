"""The diagnosis for a follower that deletes offsets 3 and 4 after an unclean election."""

import pytest

from pykbroker.broker.metadata.topics import RECOVERING
from pykbroker.workbench.diagnostics.rules.cluster.unclean_election import UncleanElection
from tests.broker.replica.fetcher.test_follower import FollowerSetup


@pytest.mark.parametrize(("high_watermark", "is_loss"), [(0, False), (3, False), (4, True), (5, True)])
def test_only_committed_records_are_called_lost(tmp_path, monkeypatch, high_watermark, is_loss):
    events = []
    monkeypatch.setattr("pykbroker.broker.replica.fetcher.follower.note", events.append)
    setup = FollowerSetup(tmp_path, (0, 3, 4), (3, 2, 6), high_watermark=high_watermark)
    setup.partition.apply(setup.partition.image._replace(leader_recovery_state=RECOVERING))
    setup.diverge(4, 3)
    [finding] = UncleanElection().on_event(*events, None)
    assert "offsets 3 to 4" in finding.text
    assert ("has lost records" in finding.text) == (finding.level == "error") == is_loss
