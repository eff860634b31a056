"""The broker's lifecycle: registration, unfencing, heartbeats and controlled shutdown (KIP-631, KIP-841, KIP-966).

Kafka: BrokerLifecycleManager.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Protocol, cast

import trio

from pykbroker.broker.metadata.features import allows_cordoned_directories, allows_directories, supported_features
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.registration import security_protocol_number
from pykbroker.errors import KafkaError
from pykbroker.ids import Endpoint, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from pykbroker.protocol.messages.broker_registration import (
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
    Feature,
    Listener,
)

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message

LOG = get_logger("pykbroker.lifecycle")
# Seconds between heartbeats while waiting for the controller to grant a state change.
RETRY_PAUSE = 0.05
# Seconds between heartbeats while catching up with the metadata log.
CATCH_UP_PAUSE = 0.01
# Seconds before a rejected registration is retried, as in Kafka.
REGISTRATION_PAUSE = 2.0
# Registration errors that are not retried.
_FINAL = (ErrorCode.INCONSISTENT_CLUSTER_ID, ErrorCode.INVALID_REGISTRATION, ErrorCode.UNSUPPORTED_VERSION)


class Link(Protocol):
    """The part of ControllerLink that LifecycleLoop uses."""

    async def call(self, api_key: int, request: Message) -> Message:
        """Sends a request to the controller and returns its response. Raises KafkaError."""


class LifecycleLoop:
    """Call in this order: register(), catch_up(), apply the metadata, unfence(), run() as a task,
    controlled_shutdown().

    `image` returns the broker's newest image. `applied_offset` returns the offset that all broker components have
    applied (default: the image's). `previous_epoch` is the broker epoch from the clean-shutdown files, or -1. If it
    equals the registered epoch, no data was lost and the broker may lead again.
    """

    def __init__(
        self,
        *,
        link: Link,
        config: BrokerConfig,
        image: Callable[[], MetadataImage],
        node_id: int,
        cluster_id: str,
        incarnation_id: Uuid,
        directory_ids: Sequence[Uuid],
        endpoints: Sequence[Endpoint],
        rack: str | None = None,
        previous_epoch: int = -1,
        offline_directory_ids: Callable[[], Sequence[Uuid]] = lambda: (),
        cordoned_directory_ids: Callable[[], Sequence[Uuid]] = lambda: (),
        on_unreported_failure: Callable[[], None] = lambda: None,
        applied_offset: Callable[[], int] | None = None,
    ) -> None:
        self.broker_epoch = -1
        self._is_shutting_down = False
        self._is_silent = False  # whether the last heartbeat got no response
        self._responded_at = 0.0  # when a heartbeat last got a response (trio time)
        self._may_go = False
        # The heartbeat in flight. The link resends it if the active controller changes.
        self._under_way: BrokerHeartbeatRequest | None = None
        self._link = link
        self._config = config
        self._image = image
        self._applied_offset = applied_offset or (lambda: image().offset)
        self._node_id = node_id
        self._cluster_id = cluster_id
        self._incarnation_id = incarnation_id
        self._directory_ids = directory_ids
        self._endpoints = endpoints
        self._rack = rack
        self._previous_epoch = previous_epoch
        self._offline_directory_ids = offline_directory_ids
        self._cordoned_directory_ids = cordoned_directory_ids
        self._on_unreported_failure = on_unreported_failure
        # Failed directories not yet reported to the controller → deadline for reporting them (trio time).
        self._unreported_failures: dict[Uuid, float] = {}
        self._changed = trio.Event()
        self._is_report_due = False  # whether a directory has changed since the last heartbeat was built
        # Is set when the first heartbeat after the latest directory change has ended.
        self._reported = trio.Event()
        self._reported.set()

    async def register(self) -> int:
        """Registers the broker and returns its new epoch.

        Retries until initial.broker.registration.timeout.ms if the previous incarnation's session is still active or no
        controller responds. Raises KafkaError with a message for the operator.
        """
        deadline = trio.current_time() + self._config.initial_broker_registration_timeout_ms / 1000
        logged_code = -1
        while True:
            try:
                return await self._register()
            except KafkaError as error:
                is_late = trio.current_time() + REGISTRATION_PAUSE >= deadline
                if error.code in _FINAL or is_late:
                    raise KafkaError(error.code, self._explain_rejection(error)) from error
                if error.code != logged_code:
                    logged_code = error.code
                    LOG.warning("%s Trying again.", self._explain_rejection(error))
            await trio.sleep(REGISTRATION_PAUSE)

    def _explain_rejection(self, error: KafkaError) -> str:
        """Returns a message for the operator that explains the registration error."""
        prefix = f"Broker {self._node_id} cannot register with the controller"
        if error.code == ErrorCode.DUPLICATE_BROKER_REGISTRATION:
            seconds = self._config.broker_session_timeout_ms / 1000
            return (
                f"{prefix}: another process is registered with node.id={self._node_id}. If that was this broker, "
                f"stopped or killed a moment ago, its session ends within {seconds:g} s (broker.session.timeout.ms of "
                "the controller); if not, give each broker a node.id of its own."
            )
        if error.code == ErrorCode.INCONSISTENT_CLUSTER_ID:
            return (
                f"{prefix}: it belongs to another cluster than this broker's data, whose cluster.id is "
                f"{self._cluster_id}. Point this broker to its own controllers, or give it empty directories."
            )
        if error.code == ErrorCode.INVALID_REGISTRATION:
            why = f": {error.message}" if error.message else ""
            return (
                f"{prefix}: its log directories, listeners or features do not suit the cluster{why}. If its directory "
                "was copied from another broker's, remove the line directory.id= from meta.properties in it: it gets "
                "a new one."
            )
        if error.code == ErrorCode.UNSUPPORTED_VERSION:
            return (
                f"{prefix}: the cluster has finalized a feature level that this pykbroker does not have, or only with "
                f"unstable.feature.versions.enable=true: {error}. See kafka-features describe."
            )
        return f"{prefix}: {error}."

    async def _register(self) -> int:
        request = BrokerRegistrationRequest(
            broker_id=self._node_id,
            cluster_id=self._cluster_id,
            incarnation_id=self._incarnation_id,
            listeners=[
                Listener(
                    name=e.listener,
                    host=e.host,
                    port=e.port,
                    security_protocol=security_protocol_number(e.security_protocol),
                )
                for e in self._endpoints
            ],
            features=self._features(),
            rack=self._rack,
            log_dirs=[
                directory_id
                for directory_id in self._directory_ids
                if directory_id not in self._offline_directory_ids()
            ],
            previous_broker_epoch=self._previous_epoch,
        )
        response = cast(BrokerRegistrationResponse, await self._link.call(ApiKey.BROKER_REGISTRATION, request))
        self.broker_epoch = response.broker_epoch
        return self.broker_epoch

    def _features(self) -> list[Feature]:
        ranges = supported_features(unstable=self._config.unstable_feature_versions_enable)
        return [
            Feature(name=name, min_supported_version=low, max_supported_version=high)
            for name, (low, high) in ranges.items()
        ]

    async def catch_up(self) -> None:
        """Waits until the broker has replayed its own registration (BrokerLifecycleManager.initialCatchUpFuture).

        Metadata from before the registration may still name this broker as a leader. Raises KafkaError if the broker
        must stop, for example because another process has registered with its id.
        """
        # Poll, because the controller only responds to heartbeats and sends no notification.
        while (response := await self._heartbeat(want_fence=True)) is None or not response.is_caught_up:  # noqa: ASYNC110
            await trio.sleep(CATCH_UP_PAUSE)

    async def unfence(self) -> None:
        """Waits until the broker's own metadata shows it as unfenced. Raises KafkaError if the broker must stop.

        The controller's response can arrive first. A Metadata response could then list no broker, and librdkafka's
        admin client would wait for a controller until it times out.
        """
        # Poll, because the controller sends no notification.
        while True:
            if (response := await self._heartbeat()) is None or response.is_fenced:
                await trio.sleep(RETRY_PAUSE)
            elif self._image().is_unfenced(self._node_id):
                return
            else:
                await trio.sleep(CATCH_UP_PAUSE)

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Sends heartbeats until controlled_shutdown() starts. A normal heartbeat after that would unfence the broker.

        Registers again if the broker was unregistered while running. Retries if the controller does not respond. Raises
        KafkaError if a newer incarnation has registered.
        """
        task_status.started()
        while not self._is_shutting_down:
            await self._pause(self._config.broker_heartbeat_interval_ms / 1000)
            if not self._is_shutting_down:
                await self._register_directories()
                await self._heartbeat()

    async def _register_directories(self) -> None:
        """Registers again, with log directories, once metadata.version supports them (BrokerRegistrationTracker).

        The controller treats replicas in unregistered directories as offline.
        """
        image = self._image()
        own = image.brokers.get(self._node_id)
        is_up_to_date = own is None or own.directories or not allows_directories(image.features.metadata_version)
        if is_up_to_date or not self._directory_ids:
            return
        LOG.info("Registering with the controller again to report this broker's log directories")
        try:
            await self._register()
        except KafkaError as error:
            LOG.warning("%s Trying again.", self._explain_rejection(error))

    async def _pause(self, seconds: float) -> None:
        """Waits until the next heartbeat is due. Returns early if a directory has failed or was cordoned."""
        if self._is_report_due:
            return
        with trio.move_on_after(seconds):
            if not self._unreported_failures:
                await self._changed.wait()
                return
            await trio.sleep(RETRY_PAUSE)

    def directory_failed(self, directory: Uuid) -> None:
        """Reports a failed directory immediately, so that the controller moves leadership off its replicas."""
        self._unreported_failures[directory] = trio.current_time() + self._config.log_dir_failure_timeout_ms / 1000
        self.directories_changed()

    def directories_changed(self) -> None:
        """Triggers an immediate heartbeat, which reports the state of the directories."""
        if not self._is_report_due and not self._is_shutting_down:
            self._is_report_due, self._reported = True, trio.Event()
        self._changed.set()
        self._changed = trio.Event()

    async def directories_reported(self) -> None:
        """Waits until the heartbeat that reports the latest directory change has succeeded or failed."""
        if not self._reported.is_set():
            await self._reported.wait()

    async def watch_failures(self) -> None:
        """Calls `on_unreported_failure` if a failed directory cannot be reported to the controller in time.

        Runs as a task alongside run(). Kafka: BrokerLifecycleManager.OfflineDirBrokerFailureEvent.
        """
        while True:
            with trio.move_on_at(min(self._unreported_failures.values(), default=float("inf"))):
                await self._changed.wait()
            late = [
                directory
                for directory, deadline in self._unreported_failures.items()
                if deadline <= trio.current_time()
            ]
            if late:
                LOG.error("Log directory %s has failed, and the controller could not be notified in time", late[0])
                self._on_unreported_failure()
                return

    async def controlled_shutdown(self, stopped_at: float | None = None) -> None:
        """Waits until this broker leads nothing and is fenced. The logs may then be closed.

        Also returns if no controller responds for a whole session timeout, which fences the broker anyway. That time
        counts from `stopped_at` (default: now), so that a delayed shutdown still ends before Docker's kill after 10 s.
        """
        self._is_shutting_down = True
        if self._under_way is not None:
            # Update the heartbeat in flight too. If it were resent unchanged, it could arrive after the shutdown is
            # granted and unfence this broker.
            self._under_way.want_shut_down = True
        try:
            await self._leave(trio.current_time() if stopped_at is None else stopped_at)
        except KafkaError as error:
            LOG.warning("Stopping without controlled shutdown: %s", error.message or error)

    async def _leave(self, stopped_at: float) -> None:
        had_response = False
        timeout = self._config.broker_session_timeout_ms / 1000
        deadline = max(stopped_at, self._responded_at) + timeout
        while True:
            with trio.move_on_at(deadline):
                if await self._heartbeat(want_shut_down=True) is not None:
                    deadline = trio.current_time() + timeout
            if self._may_go:
                return
            if trio.current_time() >= deadline:
                LOG.warning("Stopping without controlled shutdown: no response from the controller for %g s", timeout)
                return
            if had_response or self._is_silent:
                await trio.sleep(RETRY_PAUSE)
            had_response = True

    async def _heartbeat(
        self, *, want_fence: bool = False, want_shut_down: bool = False
    ) -> BrokerHeartbeatResponse | None:
        """Sends one heartbeat and returns the response, or None if no controller responded."""
        can_cordon = allows_cordoned_directories(self._image().features.metadata_version)
        request = BrokerHeartbeatRequest(
            broker_id=self._node_id,
            broker_epoch=self.broker_epoch,
            current_metadata_offset=self._applied_offset(),
            want_fence=want_fence,
            want_shut_down=want_shut_down,
            offline_log_dirs=list(self._offline_directory_ids()),
            cordoned_log_dirs=list(self._cordoned_directory_ids()) if can_cordon else None,
        )
        self._under_way = request
        self._is_report_due, reported = False, self._reported
        try:
            response = cast(BrokerHeartbeatResponse, await self._link.call(ApiKey.BROKER_HEARTBEAT, request))
        except KafkaError as error:
            return await self._on_heartbeat_error(error)
        finally:
            self._under_way = None
            reported.set()
        if self._is_silent:
            self._is_silent = False
            LOG.info("The controller responds to heartbeats again")
        self._responded_at = trio.current_time()
        self._may_go = response.should_shut_down
        for directory in request.offline_log_dirs:
            self._unreported_failures.pop(directory, None)
        return response

    async def _on_heartbeat_error(self, error: KafkaError) -> BrokerHeartbeatResponse | None:
        """Handles a failed heartbeat. Raises KafkaError if this broker must stop."""
        if error.code != ErrorCode.STALE_BROKER_EPOCH:
            if not self._is_silent:
                self._is_silent = True
                LOG.warning("No heartbeat reaches the controller: %s. Trying again.", error.message or error)
            return None
        known = self._image().brokers.get(self._node_id)
        if known is not None and known.epoch > self.broker_epoch:
            raise KafkaError(
                error.code,
                f"another process has registered with node.id={self._node_id}: each broker needs a unique node.id",
            ) from error
        # Register again only if the image does not list this broker. If the image lists it, the image lags behind the
        # controller, and the next heartbeat checks again.
        if known is None:
            LOG.warning("The controller does not know this broker any more: registering again")
            await self.register()
        return BrokerHeartbeatResponse(is_fenced=True)
