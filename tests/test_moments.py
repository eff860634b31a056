"""Positions as people type them."""

from datetime import datetime

import pytest

from pykbroker.moments import parse

NOW = datetime.fromisoformat("2026-03-02T15:00+01:00").timestamp()


@pytest.mark.parametrize(
    ("text", "offset"),
    [(" Start ", 100), ("latest", 2000), ("1,200", 1200), ("5", 100), ("9999", 2000), ("-10", 1990), ("-5000", 100)],
)
def test_offsets_stay_within_the_partition(text, offset):
    assert parse(text, NOW, 0).within(100, 2000) == offset


@pytest.mark.parametrize(
    ("text", "moment"),
    [
        ("-5m", "02T13:55"),
        ("10 Min ago", "02T13:50"),
        ("1h30m", "02T12:30"),
        ("14:00", "02T13:00"),
        ("2:00 PM", "02T13:00"),
        ("16:00", "01T15:00"),
        ("yesterday 9:05", "01T08:05"),
        ("2026-03-02", "01T23:00"),
        ("2026-03-01 14:00Z", "01T14:00"),
        ("@1772373600", "01T14:00"),
        ("s@1772373600000", "01T14:00"),
    ],
)
def test_times(text, moment):
    assert parse(text, NOW, 3600) == ("time", datetime.fromisoformat(f"2026-03-{moment}Z").timestamp() * 1000)


@pytest.mark.parametrize("text", ["", "25:00", "01/02/2026", "1.200", "5 months", "9" * 40])
def test_what_is_unclear_is_refused(text):
    with pytest.raises(ValueError, match="is not a position: give start"):
        parse(text, NOW, 0)
