"""Finds a cluster's release from its ApiVersions responses, because no request returns the release itself.

If no release or several match, a note says which one was chosen.
"""

from collections.abc import Iterable

from pykbroker.broker.metadata.image import METADATA_VERSION
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.messages.api_versions import ApiVersionsResponse
from pykbroker.protocol.releases.release import ABSENT, Release, release_of
from pykbroker.protocol.releases.table import MODES
from pykbroker.text import words

_RELEASES = [release_of(f"{name}-{mode}") for name, modes in MODES.items() for mode in modes]
# A broker offers the telemetry APIs only if it has a receiver for client metrics.
_OPTIONAL_APIS = {ApiKey.GET_TELEMETRY_SUBSCRIPTIONS, ApiKey.PUSH_TELEMETRY}
_APIS = {key for release in _RELEASES for key, highest in release.apis.items() if highest != ABSENT} - _OPTIONAL_APIS


def identify(responses: Iterable[ApiVersionsResponse], notes: Notes) -> str:
    """Returns the kafka_version for the brokers' responses. Adds a note unless exactly one release matches."""
    releases = sorted({_nearest(response, notes) for response in responses}, key=_RELEASES.index)
    if len(releases) > 1:
        text = f"the brokers run Kafka {_listed(releases)}, so kafka_version is the oldest"
        notes.add("uncertain", text, by_design=True)
    return str(releases[0])


def _nearest(response: ApiVersionsResponse, notes: Notes) -> Release:
    differences = {release: _differences(response, release) for release in _RELEASES}
    nearest = min(_RELEASES, key=lambda release: len(differences[release]))
    matching = [release for release in _RELEASES if not differences[release]]
    if not matching:
        text = f"the source matches no known release exactly. Kafka {nearest} is the nearest, and differs in"
        notes.add("uncertain", text, *differences[nearest], by_design=True)
    elif len(matching) > 1:
        text = f"Kafka {_listed(matching)} look the same to clients, so kafka_version is the oldest"
        notes.add("uncertain", text, by_design=True)
    return nearest


def _differences(response: ApiVersionsResponse, release: Release) -> list[str]:
    offered = {api.api_key: api.max_version for api in response.api_keys}
    names = [API_TABLE[key].name for key in _APIS if offered.get(key, ABSENT) != release.apis[key]]
    levels = {feature.name: feature.max_version for feature in response.supported_features}
    if not release.is_zookeeper_mode and levels.get(METADATA_VERSION) != release.features[METADATA_VERSION]:
        names.append(METADATA_VERSION)
    return names


def _listed(releases: list[Release]) -> str:
    return words.listed([str(release) for release in releases])
