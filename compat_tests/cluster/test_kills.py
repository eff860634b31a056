"""A short run of compat_tests.cluster.kills: fixed events for each kind of broker failure, then random ones."""

from pathlib import Path

import pytest

from compat_tests.cluster.kills import Event, Kind, plan, run
from tests.support.seeds import SEED

pytestmark = pytest.mark.own_broker
EACH = (
    Event(Kind.KILL, (1,), 0.5, True, 0, 0.5),
    Event(Kind.LONG_PAUSE, (2,), 0.5, True, 0, 5),
    Event(Kind.SHORT_PAUSE, (3,), 0.2, False, 0, 1),
    Event(Kind.STOP, (3,), 0.2, True, 0, 0.5),
    Event(Kind.KILL, (2, 1), 0.2, True, 0.1, 1),
)
MORE = 3


def test_the_seed_replays_the_plan() -> None:
    assert plan(7, 20) == plan(7, 20) != plan(8, 20)


def test_no_record_is_lost_duplicated_or_reordered(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    report = run(tmp_path, SEED, 0, fixed_plan=(*EACH, *plan(SEED, MORE)))
    assert report.load.sent > 500
    print("\n".join(report.lines()))
