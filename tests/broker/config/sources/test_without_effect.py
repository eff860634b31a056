"""The message that lists settings without effect, and the reason for each."""

from pykbroker.broker.config.sources.without_effect import without_effect


def test_names_with_the_same_reason_are_grouped() -> None:
    names = ["num.io.threads", "num.network.threads", "port", "ssl.protocol"]
    assert without_effect(names) == (
        "num.io.threads, num.network.threads (one event loop, no pools of threads); "
        "port (Kafka 4 has no such setting either); ssl.protocol (ssl.enabled.protocols counts)"
    )


def test_listener_settings_get_their_reason() -> None:
    assert without_effect(["listener.name.internal.ssl.protocol"]).endswith(" (ssl.enabled.protocols counts)")
    assert without_effect(["listener.name.internal.log.dirs"]).endswith(" (cannot be set per listener)")


def test_plug_in_settings_get_their_reason() -> None:
    assert without_effect(["confluent.support.metrics.enable"]) == (
        "confluent.support.metrics.enable (no Java classes here)"
    )
