"""What the roles of one node share: its directories, its cluster id, the newest metadata image. Kafka: SharedServer."""

from contextlib import ExitStack, contextmanager
from functools import partial
from typing import TYPE_CHECKING
from weakref import WeakSet

from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import SASL_PROTOCOLS
from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint
from pykbroker.broker.log.directory.failures import reason
from pykbroker.broker.log.directory.log_dir import LogDirError
from pykbroker.broker.log.directory.partition_metadata import CorruptPartitionMetadata
from pykbroker.broker.log.file_watch_loop import watch_log
from pykbroker.broker.log.log_manager import LogDirectory, LogManager
from pykbroker.broker.metadata.delta import ReplayError
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.network.listener import BindError
from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.broker.raft.quorum.quorum_state import QuorumStateError
from pykbroker.broker.raft.quorum.single_voter import NotTheOnlyVoter
from pykbroker.broker.raft.replicated_log import MetadataLost
from pykbroker.broker.request import NodeClient, NodeClientId
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import Endpoint, Uuid
from pykbroker.isolation.kit import get_logger, is_in_kit

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

    from pykbroker.broker.channel import Connect, NodeChannel
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.broker.metadata.image import MetadataImage, QuotaEntity
    from pykbroker.broker.network.node_security import NodeSecurity
    from pykbroker.broker.quota.quota_managers import QuotaManagers
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.broker.security.sasl.listener import SaslSettings
    from pykbroker.ids import Endpoint

LOG = get_logger("pykbroker.broker")
# Expected startup errors from ports, directories or metadata. Each has a one-line message for the user.
CANNOT_START = (
    ConfigError,
    BindError,
    LogDirError,
    MetadataLost,
    NotTheOnlyVoter,
    QuorumStateError,
    ReplayError,
    CorruptCheckpoint,
    CorruptPartitionMetadata,
    KafkaError,
    MalformedFrame,
    OSError,
)


class StartError(Exception):
    """The node cannot start. The message is a single line for the user."""

    # Set if a port is in use, so that each front end can give its own advice.
    taken_port: BindError | None = None


class BrokerFailure(Exception):
    """The node had to stop itself. The message is a single line for the user."""


def start_error(error: Exception) -> StartError:
    """Returns a StartError with the message of `error`, and with its fields if a port is in use."""
    result = StartError(str(error))
    if isinstance(error, BindError) and error.port is not None:
        result.taken_port = error
    return result


@contextmanager
def as_start_error() -> Iterator[None]:
    """Converts the errors in CANNOT_START to StartError."""
    try:
        yield
    except CANNOT_START as error:
        raise start_error(error) from error


def logins(
    config: BrokerConfig, endpoints: Iterable[Endpoint], image: Callable[[], MetadataImage]
) -> dict[str, SaslSettings]:
    """Returns the SASL settings of each SASL listener, by listener name. Raises ConfigError."""
    names = [endpoint.listener for endpoint in endpoints if endpoint.security_protocol in SASL_PROTOCOLS]
    if not names:
        return {}
    from pykbroker.broker.config.listener_config import ListenerConfig
    from pykbroker.broker.security.sasl.listener import SaslSettings

    return {name: SaslSettings(ListenerConfig(config, name), image) for name in names}


def reconfigure_logins(known: Mapping[str, SaslSettings], config: BrokerConfig) -> None:
    """Applies changed SASL settings to future authentications. Logs and ignores invalid settings."""
    for name, settings in known.items():
        from pykbroker.broker.config.listener_config import ListenerConfig

        try:
            settings.reconfigure(ListenerConfig(config, name))
        except ConfigError as error:
            LOG.error("Listener %s keeps its previous SASL settings: %s", name, error)


def _fail(reason: str) -> None:
    raise BrokerFailure(reason)


class SharedServer:
    """The state shared by a node's broker and controller. It opens the log directories, but does not load the logs."""

    def __init__(
        self, config: BrokerConfig, clock: Clock, logs: LogManager, connect: Connect | None = None
    ) -> None:
        self.config = config
        self.clock = clock
        self.logs = logs
        self.node_id = config.node_id
        self.cluster_id = ""
        self.is_new = False  # true if all directories were formatted during this startup
        # Called with a one-line reason when the node has to stop itself.
        self.fail: Callable[[str], None] = _fail
        self.on_postpone: Callable[[float], None] = lambda _: None
        self._connect = connect
        self._channels: WeakSet[NodeChannel] = WeakSet()
        self._security: NodeSecurity | None = None
        self._security_config = config  # includes the dynamic configs, for a NodeSecurity that is created later
        self._authorizer: StandardAuthorizer | None = None
        self._known_quotas: Mapping[QuotaEntity, Mapping[str, float]] | None = None
        self._quotas: QuotaManagers | None = None
        self.told_cluster_id = ""  # the id that other nodes have reported, for unformatted directories
        self.publisher = MetadataPublisher("")
        self.metadata_directory: LogDirectory
        self.metadata_log: UnifiedLog
        self.stored_image: MetadataImage | None = None  # a voter's own metadata, until it has a committed image

    @property
    def image(self) -> MetadataImage:
        return self.publisher.image

    @property
    def guarding_image(self) -> MetadataImage:
        """The image whose ACLs and credentials apply."""
        image = self.publisher.image
        return image if self.stored_image is None or image.features.metadata_version else self.stored_image

    @property
    def waits_for_disk(self) -> bool:
        return not isinstance(self.logs.files, UnsyncedFiles)

    @property
    def authorizer(self) -> StandardAuthorizer | None:
        """The authorizer shared by the broker and the controller, or None if everything is allowed."""
        if self._authorizer is None and self.config.authorizer_class_name:
            from pykbroker.broker.security.authorizer import make_authorizer

            self._authorizer = make_authorizer(self.config, lambda: self.guarding_image.acls)
        return self._authorizer

    def quotas(self) -> QuotaManagers | None:
        """Returns the quota managers, updated from the current image, or None if no user or client quotas are set."""
        quotas = self.image.client_quotas
        if quotas is not self._known_quotas:
            self._known_quotas = quotas
            if all(kind == "ip" for entity in quotas for kind, _ in entity):
                self._quotas = None
            else:
                from pykbroker.broker.quota.quota_managers import QuotaManagers

                self._quotas = self._quotas or QuotaManagers(self.config, self.clock)
                self._quotas.update(quotas)
        return self._quotas

    @property
    def connect(self) -> Connect:
        """The function that creates channels to other nodes."""
        if self._connect is None:
            from pykbroker.broker.network.node_channel import connector
            from pykbroker.broker.network.node_security import NodeSecurity

            self._security = NodeSecurity(self._security_config)
            self._connect = connector(self.config, self._security)
        return partial(self._track_channel, self._connect)

    def _track_channel(
        self, connect: Connect, where: Endpoint | tuple[str, int], client_id: NodeClientId
    ) -> NodeChannel:
        channel = connect(where, client_id)
        self._channels.add(channel)
        return channel

    def postpone_requests(self, seconds: float) -> None:
        """Extends the timeouts of this node's pending requests to other nodes, and of its metadata fetches."""
        for channel in self._channels:
            channel.postpone(seconds)
        self.on_postpone(seconds)

    def reconfigure_security(self, config: BrokerConfig) -> None:
        """Reloads the TLS and SASL settings for connections to other nodes."""
        self._security_config = config
        if self._security is not None:
            self._security.update(config)

    @property
    def startup_timeout(self) -> float:
        """The seconds for which a starting broker waits for a controller."""
        return self.config.initial_broker_registration_timeout_ms / 1000

    async def learn_cluster_id(self, controllers: Sequence[tuple[str, int]], timeout: float) -> None:
        """Fetches the cluster id from `controllers`, if this node is unformatted. Raises CANNOT_START."""
        if self.logs.known_cluster_id() is None:
            from pykbroker.broker.controller_link.cluster_id_loop import cluster_id_of

            self.told_cluster_id = await cluster_id_of(
                controllers, self.connect, NodeClient.CONTROLLER_LINK.id(self.node_id), timeout
            )

    def metadata_failed(self, error: OSError) -> None:
        """Stops the node because the metadata log cannot be written."""
        path = self.metadata_directory.path
        self.fail(f"the directory of the metadata log, {path}, has failed: {reason(path, error)}")

    async def watch_metadata(self) -> None:
        """Stops the node if another program deletes, replaces or truncates the metadata log's active segment."""
        if not is_in_kit():
            await watch_log(self.metadata_log, self.metadata_directory, self.metadata_failed)

    def replication_failed(self, error: Exception) -> None:
        """Stops the node because it cannot replicate the metadata log."""
        cause = error if isinstance(error, OSError) else error.__cause__
        if isinstance(cause, OSError):
            self.metadata_failed(cause)
        else:
            self.fail(f"it cannot follow the metadata any longer: {error}")

    def close_metadata(self, close: Callable[[], None]) -> None:
        """Calls `close`, and treats an OSError as a failure of the metadata log."""
        try:
            close()
        except OSError as error:
            self.metadata_failed(error)

    def open_directories(self, opened: ExitStack) -> None:
        """Locks and opens the log directories and metadata.log.dir, and formats new ones. Raises CANNOT_START."""
        managers = [self.logs]
        folder = self.config.metadata_log_dir
        if folder is not None and folder not in log_directories(self.config):
            managers.append(LogManager([folder], clock=self.clock, files=self.logs.files))
        known = [cluster_id for manager in managers if (cluster_id := manager.known_cluster_id()) is not None]
        self.is_new = not known
        self.cluster_id = known[0] if known else self.told_cluster_id or str(Uuid.random())
        for manager in managers:
            opened.callback(manager.release)
            manager.open(node_id=self.node_id, cluster_id=self.cluster_id, new_cluster_id=lambda: self.cluster_id)
        directories = managers[-1].directories
        self.metadata_directory = next(
            (directory for directory in directories if directory.path == folder), directories[0]
        )
        self.publisher = MetadataPublisher(self.cluster_id)
