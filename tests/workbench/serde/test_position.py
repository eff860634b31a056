"""Parsing of positions in a partition: offsets, and relative and absolute times."""

import time
from datetime import datetime

import pytest

from pykbroker.workbench.serde.position import parse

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
def test_relative_and_absolute_times_are_parsed(text, moment):
    assert parse(text, NOW, 3600) == ("time", datetime.fromisoformat(f"2026-03-{moment}Z").timestamp() * 1000)


@pytest.mark.parametrize("text", ["", "25:00", "01/02/2026", "1.200", "5 months", "9" * 40, "2026-03-01+02:00"])
def test_ambiguous_or_invalid_position_is_rejected(text):
    with pytest.raises(ValueError, match="is not a position: give start"):
        parse(text, NOW, 0)


def seconds(text):
    return int(datetime.fromisoformat(text).timestamp())


@pytest.fixture(params=["browser", "machine"])
def in_berlin(request, monkeypatch):
    """Returns parse() for Berlin, whose UTC offsets come from the caller or from the machine's time zone."""
    if request.param == "browser":
        changes = [(seconds("2026-03-29T01:00Z"), 7200), (seconds("2026-10-25T01:00Z"), 3600)]
        yield lambda text, now, warn=pytest.fail: parse(text, seconds(now), 3600, changes, warn)
        return
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield lambda text, now, warn=pytest.fail: parse(text, seconds(now), None, warn=warn)
    time.tzset()


@pytest.mark.parametrize(
    ("text", "now", "expected"),
    [
        ("2026-07-01 14:00", "2026-12-01T12:00Z", "2026-07-01T12:00Z"),
        ("2026-07-01", "2026-12-01T12:00Z", "2026-06-30T22:00Z"),
        ("2026-01-10T14:00", "2026-07-01T12:00Z", "2026-01-10T13:00Z"),
        ("yesterday 14:00", "2026-10-25T12:00Z", "2026-10-24T12:00Z"),
        ("14:00", "2026-03-29T08:00Z", "2026-03-28T13:00Z"),
        ("today", "2026-10-25T12:00Z", "2026-10-24T22:00Z"),
        ("02:30", "2026-03-29T00:30Z", "2026-03-28T01:30Z"),
        ("01:59:59", "2026-03-29T12:00Z", "2026-03-29T00:59:59Z"),
        ("03:00", "2026-03-29T12:00Z", "2026-03-29T01:00Z"),
        ("03:00", "2026-10-25T12:00Z", "2026-10-25T02:00Z"),
        ("2026-10-25T02:30:00+01:00", "2026-12-01T12:00Z", "2026-10-25T01:30Z"),
    ],
)
def test_a_local_time_has_the_utc_offset_of_its_date(in_berlin, text, now, expected):
    assert in_berlin(text, now) == ("time", seconds(expected) * 1000)


@pytest.mark.parametrize(
    ("text", "now", "expected", "problem"),
    [
        ("2026-03-29 02:30", "2026-12-01T12:00Z", "2026-03-29T02:30:00+01:00", "does not exist"),
        ("02:00", "2026-03-29T12:00Z", "2026-03-29T02:00:00+01:00", "does not exist"),
        ("2026-10-25 02:00", "2026-12-01T12:00Z", "2026-10-25T02:00:00+02:00", "or 2026-10-25T02:00:00+01:00"),
        ("02:30", "2026-10-25T01:10Z", "2026-10-25T02:30:00+02:00", "occurs twice"),
    ],
)
def test_a_skipped_or_repeated_time_has_the_offset_from_before_the_change(in_berlin, text, now, expected, problem):
    warnings = []
    assert in_berlin(text, now, warnings.append) == ("time", seconds(expected) * 1000)
    assert problem in warnings[0]
    assert f"It is read as {expected}" in warnings[0]


@pytest.mark.parametrize(
    ("day", "before", "change", "after", "expected"),
    [("2026-03-08", -5, "T05:00Z", -4, "T05:00Z"), ("2026-11-01", -4, "T05:00Z", -5, "T04:00Z")],
)
def test_date_is_accepted_if_clocks_change_at_its_midnight(day, before, change, after, expected):
    position = parse(day, NOW, before * 3600, [(seconds(day + change), after * 3600)])
    assert position == ("time", seconds(day + expected) * 1000)
