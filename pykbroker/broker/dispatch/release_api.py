"""Serves an API as another Kafka release does, for a broker with pykbroker.kafka.version or ZooKeeper settings."""

import re
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.dispatch.served import ServedApi
from pykbroker.broker.dispatch.tolerated import SEARCHES, search_and_handle
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import REMOVAL_CLIENT_ID
from pykbroker.protocol.apis import ApiInfo, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.releases.release import ABSENT, Release

if TYPE_CHECKING:
    from pykbroker.protocol.messages.api_versions import ApiVersionsResponse
    from pykbroker.protocol.messages.update_features import UpdateFeaturesRequest

Handler = Callable[..., Any]
# Matches the client id of a follower. Followers may use any API version, because they choose it by metadata.version,
# which can be newer than the release.
_FOLLOWER: Final = re.compile(r"broker-\d+-fetcher-\d+")
# Version 0 of these APIs keeps offsets in ZooKeeper. Kafka 3 with KRaft also advertises it and returns an error.
_OFFSET_APIS: Final = (ApiKey.OFFSET_COMMIT, ApiKey.OFFSET_FETCH)

# `cluster remove` needs these with any release. The controller keeps a stopped broker registered even with ZooKeeper.
_REMOVAL_APIS: Final = (ApiKey.UNREGISTER_BROKER, ApiKey.DESCRIBE_CLUSTER, ApiKey.DESCRIBE_TOPIC_PARTITIONS)


class ReleaseApi(ServedApi):
    """Rejects newer requests in the handler, which knows the sender. The node and followers may use any version."""

    __slots__ = ("_highest", "_release")

    def __init__(self, info: ApiInfo, module: str, unstable: bool, release: Release) -> None:
        super().__init__(info, module, unstable)
        self._release = release
        self._highest = self.max_version if release.is_latest else release.apis[info.key]
        self.min_version = release.lowest_version(info.key)
        # An ApiVersions request that is too new gets this version range in its error response (KIP-511).
        if info.key == ApiKey.API_VERSIONS:
            self.max_version = self._highest

    def wrap(self, handler: Handler) -> Handler:
        if self.info.key == ApiKey.API_VERSIONS:
            return lambda *arguments: _as_release(handler(*arguments), self._release)
        if self.info.key == ApiKey.UPDATE_FEATURES and not self._release.is_latest:
            handler = partial(self._update_features, handler)
        if self.info.key in SEARCHES and not self._release.is_latest:
            handler = partial(search_and_handle, self._release, handler)
        has_default_range = (self.min_version, self._highest) == (self.info.min_version, self.max_version)
        return handler if has_default_range else partial(self._handle, handler)

    def _handle(self, handler: Handler, broker: Services, ctx: RequestContext, *request: Any) -> Any:
        version, highest = ctx.api_version, self._highest
        if version < self.info.min_version:
            needs_zookeeper = version == 0 and ctx.api_key in _OFFSET_APIS
            self.note_removed_version(ctx.client_id, version, was_accepted=not needs_zookeeper)
            if needs_zookeeper:
                raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, "offsets cannot be stored in ZooKeeper")
        elif version > highest and not _is_exempt(ctx):
            has = "does not have this API" if highest == ABSENT else f"has this API up to v{highest}"
            raise MalformedFrame(f"Kafka {self._release} {has}")
        return handler(broker, ctx, *request)

    def _update_features(
        self, handler: Handler, broker: Services, ctx: RequestContext, request: UpdateFeaturesRequest
    ) -> Any:
        for update in request.feature_updates:
            if update.max_version_level > self._release.features.get(update.feature, 0):
                reason = f"Kafka {self._release} does not support {update.feature}={update.max_version_level}"
                raise KafkaError(ErrorCode.INVALID_UPDATE_VERSION, reason)
        return handler(broker, ctx, request)


def _is_exempt(ctx: RequestContext) -> bool:
    is_removal = ctx.client_id == REMOVAL_CLIENT_ID and ctx.api_key in _REMOVAL_APIS
    return is_removal or ctx.principal == NODE or _FOLLOWER.fullmatch(ctx.client_id or "") is not None


def _as_release(response: ApiVersionsResponse, release: Release) -> ApiVersionsResponse:
    """Changes the response to the release's API versions and features."""
    for api in response.api_keys:
        api.min_version = min(api.min_version, release.lowest_version(api.api_key))
    if release.is_latest:
        return response
    response.api_keys = [api for api in response.api_keys if release.apis[api.api_key] != ABSENT]
    for api in response.api_keys:
        api.max_version = min(api.max_version, release.apis[api.api_key])
    levels = release.features
    response.supported_features = [feature for feature in response.supported_features if feature.name in levels]
    for supported in response.supported_features:
        supported.max_version = levels[supported.name]
    response.finalized_features = [feature for feature in response.finalized_features if feature.name in levels]
    for finalized in response.finalized_features:
        # A directory that a later release has formatted has higher levels.
        level = min(finalized.max_version_level, levels[finalized.name])
        finalized.min_version_level = finalized.max_version_level = level
    return response
