"""`pykbroker groups` finds the lag with Kafka's own requests, so it is the same on Apache Kafka."""

import pytest

from compat_tests.cli.running import Commands
from compat_tests.lagging import EXPECTED, create_lagging_groups
from pykbroker.testing import KafkaBroker


def test_deleted_records_and_transaction_markers_do_not_count_as_lag(bootstrap, capfd):
    create_lagging_groups(bootstrap)
    cli = Commands(bootstrap, capfd)
    while cli.json("topics after-abort")["records"] < 29:  # the last marker is written after the abort has returned
        pass
    groups = {name: cli.json(f"groups {name}") for name in EXPECTED}
    assert {name: (group["lag"], group["unknown_partitions"]) for name, group in groups.items()} == EXPECTED
    assert ": 0 behind, lag unknown in 1 partition, no members" in cli("groups without-commit")
    assert "an offset is past the end" in cli("groups past-the-end")


@pytest.mark.own_broker
def test_the_lag_is_shown_while_fetches_are_held(capfd):
    with KafkaBroker() as kafka:
        create_lagging_groups(kafka.bootstrap_servers)
        cli = Commands(kafka.bootstrap_servers, capfd)
        with kafka.hold("Fetch"):
            assert cli.json("groups after-retention")["lag"] == 40
        assert "may include transaction markers" in cli.remarks


@pytest.mark.own_broker
def test_the_fetches_for_the_lag_cause_no_diagnosis(capfd):
    with KafkaBroker() as kafka:
        create_lagging_groups(kafka.bootstrap_servers)
        cli = Commands(kafka.bootstrap_servers, capfd)
        for _ in range(12):
            cli("groups")
            kafka.clock.advance(seconds=2)
        assert kafka.requests("Fetch", client_id="pykbroker-cli-lag")
        # One group really has an offset beyond the end.
        assert [event for event in kafka.events() if event.rule != "offset_beyond_end"] == []
