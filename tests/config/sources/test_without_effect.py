"""What a person is told of settings that do nothing here."""

from pykbroker.config.sources.without_effect import without_effect


def test_names_with_one_reason_stand_together() -> None:
    names = ["num.io.threads", "num.network.threads", "port", "ssl.protocol"]
    assert without_effect(names) == (
        "num.io.threads, num.network.threads (one event loop, no pools of threads); "
        "port (Kafka 4 has no such setting either); ssl.protocol (ssl.enabled.protocols counts)"
    )


def test_settings_of_one_listener() -> None:
    assert without_effect(["listener.name.internal.ssl.protocol"]).endswith(" (ssl.enabled.protocols counts)")
    assert without_effect(["listener.name.internal.log.dirs"]).endswith(" (cannot be set per listener)")


def test_settings_of_plug_ins() -> None:
    assert without_effect(["confluent.support.metrics.enable"]) == (
        "confluent.support.metrics.enable (no Java classes here)"
    )
