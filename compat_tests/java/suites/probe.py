"""Lets the harness read the state of a node that no request shows, such as the quota that applies to a client.

Probe.java sends a line of JSON with the name of a method of `Probe` and its arguments, and gets the result as JSON.
"""

import inspect
import json
import re
import socket
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import trio

from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings
from pykbroker.broker.dispatch import metered_request
from pykbroker.broker.dispatch.sasl_session import SaslSession
from pykbroker.broker.handlers.broker import describe_configs
from pykbroker.broker.network import address_quotas
from pykbroker.broker.network.socket_server import SocketServer
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.shared_server import SharedServer
from pykbroker.broker.quota.client_quota_manager import ClientQuotaManager
from pykbroker.broker.quota.quota_managers import Usage
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.errors import AuthenticationFailed
from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource


class Probe:
    """The queries. Each one runs on the node's event loop, and returns None if the node has no such limit."""

    shared: SharedServer
    broker: Broker | None = None

    def applied_offset(self) -> int:
        return self.shared.image.offset

    async def configs(self, resource_type: int, name: str) -> dict[str, str]:
        """Handles DescribeConfigs, for a broker whose listeners all need credentials."""
        request = DescribeConfigsRequest(resources=[DescribeConfigsResource(resource_type, name, None)])
        response = await describe_configs.handle(
            self.broker, RequestContext(request.API_KEY, 4, principal=NODE), request
        )
        return {config.name: config.value for config in response.results[0].configs if config.value is not None}

    def group_configs(self, group: str) -> dict[str, str]:
        """Returns the group's own numeric configs as its coordinator applies them."""
        settings = ConsumerSettings(self.broker.config, lambda: self.shared.image)
        stored = self.shared.image.configs.group(group)
        return {name: str(settings._of(group, name, 0)) for name, value in stored.items() if value.isdigit()}

    def client_quota(self, manager: str, user: str, client_id: str) -> float | None:
        quotas = self.broker.dispatcher.quotas if self.broker else self.shared.quotas()
        quota = quotas and getattr(quotas, manager).sensors.quota_of(user, client_id)
        return quota and quota.limit

    def throttle_time(self, quota: str, client_id: str) -> int | None:
        """Returns the longest time for which this quota has throttled a request of the client."""
        times = (usage.throttle_ms for usage in THROTTLED if (usage.cause, usage.client_id) == (quota, client_id))
        return max(times, default=None)

    def authentications(self) -> Counter[str]:
        return AUTHENTICATIONS

    def connection_count(self, address: str) -> int:
        return self.broker.socket_server._limits._by_ip.get(address, 0)

    def connection_limit(self, address: str) -> int:
        limits = self.broker.socket_server._limits
        return limits._overrides.get(address, limits._per_ip)

    def connection_override(self, address: str) -> int | None:
        return self.broker.socket_server._limits._overrides.get(address)

    def connection_rate(self, address: str) -> float | None:
        quotas, name = self.broker.socket_server._client_quotas(), address_quotas.NAME
        limits = address_quotas._by_address({key[0][1]: quota[name] for key, quota in quotas.items() if name in quota})
        return limits.get(address, limits.get(None))

    def replication_limit(self, role: str) -> int:
        if role == "move":
            return int(self.broker.move_quota.rate)
        if self.broker.replicas.replication is None:  # the broker creates its throttles with the first follower
            return int(getattr(self.broker.replicas.replication_settings(), f"{role}_rate"))
        return int(self._throttle(role).quota.rate)

    def replication_rate(self, role: str) -> float:
        """Returns the bytes per second that a throttle has counted."""
        windows = self._throttle(role).quota._windows
        return sum(count for _, count in windows) / (self.broker.clock.monotonic() - windows[0][0]) if windows else 0

    def is_throttled(self, role: str, topic: str, partition: int) -> bool:
        return self._throttle(role).is_throttled(self.broker.replicas.partition(TopicPartition(topic, partition)))

    def roll(self, topic: str, partition: int) -> None:
        """Starts a new segment, so that the cleaner can compact all records. This is the only method that writes."""
        self.broker.replicas.partition(TopicPartition(topic, partition)).log.roll(self.broker.clock.wall_ms())

    def _throttle(self, role: str):
        return getattr(self.broker.replicas.replication, f"{role}_throttle")


class ObservedUsage(Usage):
    """Remembers which quota has throttled a request the longest, and for which client id."""

    cause = client_id = None

    def settle(self, principal: str, client_id: str | None, *sizes: int, **options: bool) -> None:
        self.client_id = client_id
        super().settle(principal, client_id, *sizes, **options)

    def _throttle(self, cause: object, milliseconds: int) -> None:
        if milliseconds > self.throttle_ms:
            # Kafka counts the throttle time of a controller's response as one of the request quota.
            self.cause = cause.sensors._name if isinstance(cause, ClientQuotaManager) else "request_percentage"
            THROTTLED.add(self)
        super()._throttle(cause, milliseconds)


THROTTLED: set[ObservedUsage] = set()
AUTHENTICATIONS: Counter[str] = Counter()  # by the name of Kafka's metric


def observe_authentications() -> None:
    log_in = SaslSession._log_in

    def observed(session: SaslSession, *request: object) -> object:
        was_known = session.may_stay
        try:
            response = log_in(session, *request)
        except AuthenticationFailed as error:
            failure = "failed-reauthentication-total" if was_known else "failed-authentication-total"
            AUTHENTICATIONS["expired-connections-killed-count" if "session has expired" in str(error) else failure] += 1
            raise
        AUTHENTICATIONS["successful-authentication-total"] += session.may_stay and not was_known
        return response

    SaslSession._log_in = observed


def observe_throttling() -> None:
    metered_request.Usage = ObservedUsage


def install(settings: Mapping[str, str], folder: Path) -> None:
    """Makes the node listen in `folder` from the time that it serves. The socket is named after its lowest port."""
    ports = sorted(map(int, re.findall(r":(\d+)\s*(?:,|$)", settings.get("listeners", ""))))
    paths = [folder / str(port) for port in ports[:1]]
    probe, run = Probe(), SocketServer.run

    async def run_with_probe(server: SocketServer, task_status=trio.TASK_STATUS_IGNORED) -> None:
        if paths:  # a combined node has two servers
            paths[0].unlink(missing_ok=True)
            listener = socket.create_server(str(paths.pop()), family=socket.AF_UNIX)
            trio.lowlevel.spawn_system_task(serve, probe, listener)
        await run(server, task_status)

    SocketServer.run = run_with_probe
    remember(SharedServer, probe, "shared")
    remember(Broker, probe, "broker")
    observe_authentications()
    observe_throttling()


def remember(kind: type, probe: Probe, name: str) -> None:
    """Stores each new instance of `kind` as an attribute of the probe."""
    initialize = kind.__init__

    def remembering(instance: object, *arguments: object, **options: object) -> None:
        initialize(instance, *arguments, **options)
        setattr(probe, name, instance)

    kind.__init__ = remembering


async def serve(probe: Probe, listener: socket.socket) -> None:
    async def respond(stream: trio.SocketStream) -> None:
        with suppress(trio.BrokenResourceError):  # the test has been interrupted
            if query := b"".join([chunk async for chunk in stream]):
                name, *arguments = json.loads(query)
                result = getattr(probe, name)(*arguments)
                await stream.send_all(json.dumps(await result if inspect.isawaitable(result) else result).encode())

    await trio.serve_listeners(respond, [trio.SocketListener(trio.socket.from_stdlib_socket(listener))])
