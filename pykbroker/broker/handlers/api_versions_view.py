"""Builds the ApiVersions response for brokers and controllers (ApiVersionManager). KIP-35, 511, 584, 1242."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

from pykbroker.broker.metadata.features import KRAFT_VERSION, supported_features
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import (
    ApiVersion,
    ApiVersionsRequest,
    ApiVersionsResponse,
    FinalizedFeatureKey,
    SupportedFeatureKey,
)

if TYPE_CHECKING:
    pass

ANY_NODE: Final = -1
_OUTER: Final = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789")
_INNER: Final = _OUTER | frozenset("-.")


def check_request(request: ApiVersionsRequest, version: int) -> None:
    """Raises KafkaError(INVALID_REQUEST)."""
    if (request.cluster_id is None) != (request.node_id == ANY_NODE):
        raise KafkaError(ErrorCode.INVALID_REQUEST, "cluster id and node id must both be set or both be unset")
    if version >= 3 and not (
        is_software_name(request.client_software_name) and is_software_name(request.client_software_version)
    ):
        raise KafkaError(ErrorCode.INVALID_REQUEST, "client software name or version contains invalid characters")


def api_versions(
    entries: Iterable[tuple[int, int, int]],
    image: MetadataImage,
    kraft_version: int,
    unstable_features: bool,
    version: int,
) -> ApiVersionsResponse:
    """Builds the response. `entries` holds (API key, lowest version, highest version) for each served API.

    `kraft_version` is passed separately because it is stored in control records, not in the image.
    """
    finalized = {**image.features.finalized, KRAFT_VERSION: kraft_version}
    return ApiVersionsResponse(
        api_keys=[ApiVersion(*entry) for entry in entries],
        supported_features=[
            SupportedFeatureKey(name, lowest, highest)
            for name, (lowest, highest) in supported_features(unstable=unstable_features).items()
            # Clients before v4 cannot handle a minimum level of 0.
            if lowest > 0 or version >= 4
        ],
        finalized_features_epoch=image.offset,
        finalized_features=[FinalizedFeatureKey(name, level, level) for name, level in finalized.items() if level],
    )


def intersect_forwardable_apis(
    entries: Iterable[tuple[int, int, int]], controller: Mapping[int, tuple[int, int]] | None
) -> list[tuple[int, int, int]]:
    """Limits the forwardable APIs in `entries` to the versions that the controller supports.

    `controller` is None for an embedded controller. Kafka: ApiVersionsResponse.intersectForwardableApis.
    """
    if controller is None:
        return list(entries)
    common = []
    for key, low, high in entries:
        if API_TABLE[key].forwardable:
            its_low, its_high = controller.get(key, (0, -1))
            low, high = max(low, its_low), min(high, its_high)
        if low <= high:
            common.append((key, low, high))
    return common


def is_software_name(text: str) -> bool:
    """Returns whether `text` has only letters, digits, dashes and dots, with a letter or digit at both ends."""
    return bool(text) and text[0] in _OUTER and text[-1] in _OUTER and _INNER.issuperset(text)
