"""Builds the config definitions of a Kafka release: those of Kafka 4.4, with the release's differences on top."""

from functools import cache

from pykbroker.broker.config.definitions import BROKER, TOPIC, TOPIC_SYNONYMS
from pykbroker.broker.config.types import Definitions
from pykbroker.protocol.releases.configs import CHANGES, REMOVED_SYNONYMS
from pykbroker.protocol.releases.release import RELEASES, Release


@cache
def definitions_of(release: Release) -> Definitions:
    own_and_later = RELEASES[RELEASES.index((release.also or release).name) :]
    broker, topic = (
        {name: row for name, last, row in CHANGES[kind] if last in own_and_later} for kind in ("broker", "topic")
    )
    return Definitions(
        broker=BROKER | broker,
        topic=TOPIC | topic,
        topic_synonyms=TOPIC_SYNONYMS | {name: names for name, names in REMOVED_SYNONYMS.items() if name in topic},
        broker_defaults={name: list(row[1]) if isinstance(row[1], tuple) else row[1] for name, row in broker.items()},
    )
