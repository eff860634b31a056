"""Limits the API versions and features of a broker to those of an older Kafka release."""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local.node import Node
from pykbroker.admin.versions.releases import ABSENT, Release, release_of
from pykbroker.dispatch.served import ServedApi
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersion, ApiVersionsResponse
from pykbroker.protocol.messages.update_features import UpdateFeaturesRequest
from pykbroker.request import NODE, RequestContext
from pykbroker.services import Services

# Matches the client id of a follower. Followers may use any API version, because they choose it by metadata.version,
# which releases with ZooKeeper do not have.
_FOLLOWER = re.compile(r"broker-\d+-fetcher-\d+")


class Versions(Part):
    """Applies the kit's `version` option to each broker. Raises ConfigError for an unknown release."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._release = release_of(kit.options.version)

    def on_broker(self, node: Node) -> None:
        apis = node.broker.dispatcher.apis
        for key, api in apis.items():
            if key in (ApiKey.API_VERSIONS, ApiKey.UPDATE_FEATURES) or self._release.apis[key] < api.max_version:
                apis[key] = _OlderApi(api, self._release)


class _OlderApi(ServedApi):
    """Rejects newer requests in the handler, which knows the sender. The kit and followers may use any version."""

    __slots__ = ("_release",)

    def __init__(self, api: ServedApi, release: Release) -> None:
        super().__init__(api.info, api.module, unstable=False)
        self._release = release
        # An ApiVersions request that is too new gets this version range in its error response (KIP-511).
        if api.info.key == ApiKey.API_VERSIONS:
            self.max_version = release.apis[api.info.key]

    def wrap(self, handler: Callable[..., Any]) -> Callable[..., Any]:
        return partial(self._handle, handler)

    def _handle(self, handler: Callable[..., Any], broker: Services, ctx: RequestContext, *request: Any) -> Any:
        highest = self._release.apis[self.info.key]
        if ctx.api_version > highest and ctx.principal != NODE and not _FOLLOWER.fullmatch(ctx.client_id or ""):
            has = "does not have this API" if highest == ABSENT else f"has this API up to v{highest}"
            raise MalformedFrame(f"Kafka {self._release.name} {has}")
        if isinstance(request[0], UpdateFeaturesRequest):
            _check_levels(request[0], self._release)
        response = handler(broker, ctx, *request)
        if isinstance(response, ApiVersionsResponse):
            _limit_apis(response, self._release)
            _limit_features(response, self._release)
        return response


def _check_levels(request: UpdateFeaturesRequest, release: Release) -> None:
    for update in request.feature_updates:
        if update.max_version_level > release.features.get(update.feature, 0):
            reason = f"Kafka {release.name} does not support {update.feature}={update.max_version_level}"
            raise KafkaError(ErrorCode.INVALID_UPDATE_VERSION, reason)


def _limit_apis(response: ApiVersionsResponse, release: Release) -> None:
    response.api_keys = [
        ApiVersion(api.api_key, api.min_version, min(api.max_version, release.apis[api.api_key]))
        for api in response.api_keys
        if release.apis[api.api_key] != ABSENT
    ]


def _limit_features(response: ApiVersionsResponse, release: Release) -> None:
    response.finalized_features = [row for row in response.finalized_features if row.name in release.features]
    response.supported_features = [row for row in response.supported_features if row.name in release.features]
    for feature in response.supported_features:
        feature.max_version = release.features[feature.name]
