"""Which rebalances at another coordinator explain that a consumer has gone back."""

from types import SimpleNamespace as Fake

import pytest

from pykbroker.workbench.diagnostics.rules.consumers.stuck_record import _explains

PARTITION = ("t", 0)


@pytest.mark.parametrize(("newcomers", "is_explained"), [([], False), (["other"], True)])
def test_a_rebalance_explains_a_rewind_only_if_a_member_has_joined(newcomers, is_explained):
    own = [Fake(member=Fake(id="own", partitions=[PARTITION]), began_at=at, ended_at=at + 2) for at in (1, 3)]
    others = [Fake(member=Fake(id=name, partitions=[]), began_at=3, ended_at=5) for name in newcomers]
    loop = Fake(start=Fake(partition=PARTITION), offset=0, checked_until=0, seeked_at=4)
    assert _explains(Fake(assignments=own + others, commits={}), loop) == is_explained
