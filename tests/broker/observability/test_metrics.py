"""The network counters, listed by name."""

from pykbroker.broker.observability.metrics import NetworkMetrics


def test_all_counters_start_at_zero_and_are_shown() -> None:
    metrics = NetworkMetrics()
    assert {getattr(metrics, name) for name in metrics.__slots__} == {0}
    metrics.malformed_frames += 2
    assert {name: getattr(metrics, name) for name in metrics.__slots__} == {
        "connections_closed": 0,
        "connections_opened": 0,
        "connections_rejected": 0,
        "failed_authentications": 0,
        "malformed_frames": 2,
    }
