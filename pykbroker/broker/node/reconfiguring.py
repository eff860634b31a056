"""Applies the dynamic broker configs to a broker's components. Kafka: the reconfigurables of DynamicBrokerConfig."""

from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING

from pykbroker.broker.node.shared_server import SharedServer, reconfigure_logins
from pykbroker.broker.replica.replication_quota import ReplicationQuota

if TYPE_CHECKING:
    from pykbroker.broker.config.dynamic import DynamicBrokerConfig
    from pykbroker.broker.log.cleaner.cleaner_loop import CleanerLoop
    from pykbroker.broker.network.socket_server import BoundListener, SocketServer
    from pykbroker.broker.replica.replica_manager import ReplicaManager
    from pykbroker.broker.security.sasl.listener import SaslSettings

MOVE_RATE = "replica.alter.log.dirs.io.max.bytes.per.second"


class Reconfigurer:
    """Keeps the components in step with `dynamic`. `move_quota` limits the moves between log directories."""

    def __init__(
        self,
        dynamic: DynamicBrokerConfig,
        shared: SharedServer,
        replicas: ReplicaManager,
        cleaner: CleanerLoop,
        on_cordon_change: Callable[[], None],
    ) -> None:
        """`on_cordon_change` is called when the set of cordoned log directories has changed."""
        self._dynamic = dynamic
        self._shared = shared
        self._logs = shared.logs
        self._replicas = replicas
        self._cleaner = cleaner
        self._on_cordon_change = on_cordon_change
        self.move_quota = ReplicationQuota(
            dynamic.broker_quota(MOVE_RATE),
            windows=dynamic.static.alter_log_dirs_replication_quota_window_num,
            window_seconds=dynamic.static.alter_log_dirs_replication_quota_window_size_seconds,
        )
        self._server: SocketServer
        self._logins: Mapping[str, SaslSettings] = {}

    def load_stored_keys(self, listeners: list[BoundListener]) -> None:
        """Lets the stored dynamic configs override the TLS settings of the config file. Raises ConfigError."""
        config = self._dynamic.current
        are_usable = [listener.load_stored_keys(config) for listener in listeners]
        for listener in listeners:
            listener.warn_of_exposure()
        if self._dynamic.levels.broker and all(are_usable):
            self._shared.reconfigure_security(config)

    def start(self, server: SocketServer, logins: Mapping[str, SaslSettings]) -> None:
        """Applies the dynamic configs now, and again whenever they change. `server` has the current ones already."""
        self._server, self._logins = server, logins
        dynamic = self._dynamic
        dynamic.on_broker_change = self._apply
        dynamic.on_rewrite = self._read_stores_again
        dynamic.check = server.check
        if dynamic.levels.broker:
            reconfigure_logins(logins, dynamic.current)  # stored dynamic configs override the config file
        self._apply_to_logs()

    def cordon(self) -> None:
        """Applies cordoned.log.dirs."""
        before = self._logs.cordoned_directory_ids
        self._logs.cordon(self._dynamic.current.cordoned_log_dirs)
        if self._logs.cordoned_directory_ids != before:
            self._on_cordon_change()

    def _apply(self) -> Iterator[None]:
        """Applies a changed config. Returns the steps that update the configs of all logs."""
        config = self._dynamic.current
        self._apply_to_logs()
        self._replicas.reconfigure_replication()
        self._server.update(config)
        reconfigure_logins(self._logins, config)
        self._shared.reconfigure_security(config)
        return self._replicas.update_all_configs()

    def _apply_to_logs(self) -> None:
        self._logs.update_producer_id_expiration(self._dynamic.current.producer_id_expiration_ms)
        self.move_quota.rate = self._dynamic.broker_quota(MOVE_RATE)
        self._cleaner.reconfigure()
        self.cordon()

    def _read_stores_again(self) -> None:
        """Reloads the key stores and trust stores, whose files may have changed while their configs have not."""
        self._server.read_stores_again(self._dynamic.current)
        self._shared.reconfigure_security(self._dynamic.current)
