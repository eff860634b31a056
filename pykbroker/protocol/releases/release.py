"""Builds a Kafka release, with KRaft or ZooKeeper, from the table of differences."""

import re
from dataclasses import dataclass, replace
from functools import cache
from typing import get_args

from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.releases.table import CHANGES, MODES, Behaviour

ABSENT = -1
RELEASES = tuple(MODES)
_LAST_WITH_ZOOKEEPER = [name for name in RELEASES if "zookeeper" in MODES[name]][-1]
# Kafka has no such release. A broker with ZooKeeper settings and no version acts as this one, which serves the clients
# of both the latest release and the last one with ZooKeeper.
LATEST_WITH_ZOOKEEPER = f"{RELEASES[-1]}-zookeeper"
_FIRST_WITH_ADDED_ZOOKEEPER = "4.4"  # such a name stays valid when a newer release is added
_FOR_OLD_CLIENTS: set[Behaviour] = {
    "removed_request_versions",
    "prefixed_scram_nonce",
    "leaderless_new_topics",
    "asynchronous_admin",
}


@dataclass(frozen=True, eq=False)
class Release:
    """A Kafka release in one mode. There is one instance of each, and `release_of(str(release))` returns it."""

    name: str
    is_zookeeper_mode: bool  # BrokerConfig.has_zookeeper_setup can be true in KRaft mode too
    apis: dict[int, int]  # the highest version by API key, or ABSENT
    features: dict[str, int]  # the highest levels
    behaviours: frozenset[Behaviour]
    # The older release whose settings are also accepted. Only a release like LATEST_WITH_ZOOKEEPER has one.
    also: Release | None = None

    def __str__(self) -> str:
        return f"{self.name}-zookeeper" if self.is_zookeeper_mode and "kraft" in MODES[self.name] else self.name

    @property
    def is_latest(self) -> bool:
        """True if the release hides nothing of the default broker, not even unstable versions and features."""
        return self.name == RELEASES[-1]

    def lowest_version(self, api_key: int) -> int:
        api = API_TABLE[api_key]
        return api.oldest_version if "removed_request_versions" in self.behaviours else api.min_version


def release_of(version: object) -> Release:
    """Returns the release for a version such as "3.6", "3.6.1" or "3.9-zookeeper". Raises ValueError."""
    match = re.fullmatch(r"v?(\d+\.\d+)(?:\.(?:\d+|x))?(?:-(kraft|zookeeper))?", str(version).strip().lower())
    if match is None or match[1] not in MODES:
        raise ValueError(
            f"must be one of these releases of Apache Kafka: {', '.join(RELEASES)}. "
            f"For ZooKeeper mode, add -zookeeper, as in {_LAST_WITH_ZOOKEEPER}-zookeeper{_hint(str(version))}"
        )
    return _build(match[1], match[2] or MODES[match[1]][0])


def _hint(version: str) -> str:
    if tag := re.fullmatch(r"\s*(?:.*:|v)?([678])\.(\d)\b.*", version):
        major, minor = int(tag[1]), int(tag[2])
        kafka = f"2.{minor + 6}" if major == 6 else f"{major - 4}.{minor}"
        if kafka in MODES:
            return f". If you mean Confluent Platform {major}.{minor}, write {kafka}, which is its Kafka release"
    if (whole := f"{version.strip()}.0") in MODES:
        return f'. In YAML, write "{whole}" in quotes'
    return ""


@cache
def _build(name: str, mode: str) -> Release:
    if mode == "zookeeper" and name in RELEASES[RELEASES.index(_FIRST_WITH_ADDED_ZOOKEEPER) :]:
        older = _build(_LAST_WITH_ZOOKEEPER, mode)
        behaviours = older.behaviours & _FOR_OLD_CLIENTS
        return replace(_build(name, "kraft"), is_zookeeper_mode=True, behaviours=behaviours, also=older)
    if mode not in MODES[name]:
        having = [other for other in RELEASES if mode in MODES[other]]
        raise ValueError(f"only Kafka {having[0]} to {having[-1]} can have the suffix -{mode}")
    history = RELEASES[: RELEASES.index(name) + 1]
    values: dict[str, dict[str, int]] = {"apis": {}, "features": {}, "behaviours": {}}
    for release, only_mode, kind, subject, value in CHANGES:
        if release in history and only_mode in (None, mode):
            values[kind][subject] = value
    apis = {key: values["apis"].get(api.name, ABSENT) for key, api in API_TABLE.items()}
    behaviours = frozenset(behaviour for behaviour in get_args(Behaviour) if values["behaviours"].get(behaviour))
    return Release(name, mode == "zookeeper", apis, values["features"], behaviours)
