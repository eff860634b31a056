"""Unknown settings are ignored, as in Kafka, but likely typos are reported."""

import re
from collections.abc import Sequence

from pykbroker.broker.config.definitions import BROKER, TOPIC, TOPIC_SYNONYMS
from pykbroker.broker.config.sources.setting import Setting, is_variable, on_one_line
from pykbroker.protocol import LATEST_KAFKA
from pykbroker.text.near_names import most_similar

# The minimum difflib similarity for a name to count as a typo. It allows about one or two wrong letters.
_NEAR = 0.93
# Client configs that resemble broker configs. They often share the broker's environment or file, and are not typos.
_CLIENTS = frozenset(
    {
        "client.id",
        "client.rack",
        "fetch.max.wait.ms",
        "fetch.min.bytes",
        "group.id",
        "group.instance.id",
        "group.protocol",
        "group.remote.assignor",
        "heartbeat.interval.ms",
        "max.request.size",
        "metadata.max.age.ms",
        "metadata.max.idle.ms",
        "receive.buffer.bytes",
        "sasl.mechanism",
        "sasl.mechanisms",
        "security.protocol",
        "send.buffer.bytes",
        "session.timeout.ms",
        "transaction.timeout.ms",
        "transactional.id",
    }
)


def remarks_on(settings: Sequence[Setting]) -> list[str]:
    """Returns one warning for each likely typo, and a single warning for all other unknown settings."""
    remarks, unrecognized = [], []
    for setting in settings:
        suggestion = near_miss(setting)
        if suggestion is None:
            unrecognized.append(setting)
        else:
            name = on_one_line(setting.name)
            remarks.append(
                f"{setting.source}: Kafka has no setting {name}, so it has no effect; did you mean {suggestion}?"
            )
    if unrecognized:
        remarks.append(f"ignoring settings that Kafka {LATEST_KAFKA} does not have: {_places(unrecognized)}")
    return remarks


def near_miss(setting: Setting) -> str | None:
    """Returns the broker config that an unknown setting almost certainly means, or None."""
    is_from_environment = is_variable(setting)
    name = re.sub(r"[^\w.]+", "", setting.name.replace("-", ".")).replace("_", ".").lower()
    if not is_from_environment:
        # The file may use the name of the environment variable, such as KAFKA_NODE_ID.
        name = name.removeprefix("kafka.cfg.").removeprefix("kafka.")
    if name in BROKER:
        return name
    if name in TOPIC:
        # For a topic config in a file, suggest its broker-level name. Suggest nothing for an environment variable,
        # which may be meant for a client.
        return None if is_from_environment else next(iter(TOPIC_SYNONYMS.get(name, ())), None)
    if name in _CLIENTS:
        return None
    if near := most_similar(name, BROKER, cutoff=_NEAR):
        return near
    longer = [known for known in BROKER if known.startswith(name + ".")] if name.count(".") > 1 else []
    return longer[0] if len(longer) == 1 else None


def _places(settings: Sequence[Setting]) -> str:
    """Lists the settings for a message: environment variables by name, and file entries with their line numbers."""
    names_by_path: dict[str, list[str]] = {}
    for setting in settings:
        path, _, line = setting.source.rpartition(":")
        entry = f"{on_one_line(setting.name)} (line {line})" if path else setting.source
        names_by_path.setdefault(path, []).append(entry)
    return "; ".join(
        f"{path}: {', '.join(names)}" if path else ", ".join(names) for path, names in names_by_path.items()
    )
