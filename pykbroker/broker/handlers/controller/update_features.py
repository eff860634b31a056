"""UpdateFeatures (57): raises and lowers feature levels (KIP-584, KIP-778, KIP-1022)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.feature_control import FeatureControl, Update
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.features import KRAFT_VERSION
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import compute
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.update_features import (
    UpdatableFeatureResult,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)

CLUSTER_OPERATION = "ALTER"


async def handle(controller: Controller, ctx: RequestContext, request: UpdateFeaturesRequest) -> UpdateFeaturesResponse:
    updates = await compute(partial(_updates, request), len(request.feature_updates))

    def decide(image: MetadataImage) -> ControllerResult[None]:
        control = FeatureControl(
            image,
            controller.config,
            controller.node_id,
            controller.kraft_version,
            has_listener=bool(controller.local_voter.listeners),
        )
        result = control.update(updates)
        if control.raises_quorum(updates):
            controller.upgrade_quorum(updates[KRAFT_VERSION].level, validate_only=request.validate_only)
        return ControllerResult([], None) if request.validate_only else result

    try:
        await controller.execute(decide)
    except KafkaError as error:
        if error.code != ErrorCode.INVALID_UPDATE_VERSION:
            raise
        reason = f"The update failed for all features since the following feature had an error: {error.message}"
        raise KafkaError(error.code, reason) from None
    entries = [
        UpdatableFeatureResult(feature=feature_update.feature, error_message="NONE")
        for feature_update in request.feature_updates
    ]
    return UpdateFeaturesResponse(error_message=None, results=entries if ctx.api_version <= 1 else [])


def _updates(request: UpdateFeaturesRequest) -> dict[str, Update]:
    return {update.feature: Update(update.max_version_level, update.upgrade_type) for update in request.feature_updates}


def error_response(request: UpdateFeaturesRequest, error: KafkaError, version: int) -> UpdateFeaturesResponse:
    return UpdateFeaturesResponse(error_code=error.code, error_message=error.message)
