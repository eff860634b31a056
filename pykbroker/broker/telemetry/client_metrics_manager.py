"""Assigns metrics subscriptions to clients and validates their pushes (KIP-714).

Kafka: ClientMetricsManager, ClientMetricsInstance. Times are monotonic milliseconds.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.config.definitions import CLIENT_METRICS
from pykbroker.broker.config.types import InvalidValue, parse_valid
from pykbroker.broker.telemetry.client_metrics import ClientMetrics
from pykbroker.broker.telemetry.otlp import read_metrics
from pykbroker.errors import KafkaError
from pykbroker.ids import METADATA_TOPIC_ID, ZERO_UUID, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.compression import Codec, decompress
from pykbroker.record.crc32c import crc32c
from pykbroker.record.damage import TooLargeDecompressed, Undecompressable
from pykbroker.text.regex.matcher import compile_pattern

if TYPE_CHECKING:
    from pykbroker.broker.telemetry.otlp import Metric
    from pykbroker.protocol.messages.push_telemetry import PushTelemetryRequest

LOG = get_logger(__name__)

ACCEPTED_CODECS: Final = (Codec.ZSTD, Codec.LZ4, Codec.GZIP, Codec.SNAPPY)  # in order of preference
ALL_METRICS: Final = "*"
MAX_INTERVAL_MS: Final = 300_000  # push interval unless a subscription sets a shorter one
MAX_INSTANCES: Final = 16_384
EXPIRY_MS: Final = 60_000
_SWEEP_MS: Final = 10_000
_NO_INSTANCES: Final = (ZERO_UUID, METADATA_TOPIC_ID)
# After these errors, a client may request its subscription again without waiting for the push interval.
_RESUBSCRIBE_ERRORS: Final = (ErrorCode.UNKNOWN_SUBSCRIPTION_ID, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)

Configs = Mapping[str, Mapping[str, str]]


class ClientInformation(NamedTuple):
    """Identifies the client that sent a request, and its connection."""

    connection: object
    client_id: str | None
    software_name: str
    software_version: str
    host: str
    port: int

    def __str__(self) -> str:
        return (
            f"{self.client_id or 'without a client.id'} ({self.software_name} {self.software_version}) at {self.host}"
        )


class Subscription(NamedTuple):
    """The metric name prefixes and push interval of one client instance. `id` changes whenever either changes."""

    instance_id: Uuid
    id: int
    metrics: list[str]
    push_interval_ms: int


class _SubscriptionConfig(NamedTuple):
    """A configured subscription. `match` holds a matcher per client attribute, and all of them must match."""

    metrics: list[str]
    interval_ms: int
    match: dict[str, Callable[[str], object]]


class _Instance:
    """The state of a client instance. It is recreated when the subscription configs change, which `version` detects."""

    __slots__ = (
        "client",
        "is_terminating",
        "last_error",
        "pushed_at",
        "requested_at",
        "subscription",
        "used_at",
        "version",
    )

    def __init__(self, client: ClientInformation, subscription: Subscription, version: int) -> None:
        self.client = client
        self.subscription = subscription
        self.version = version
        self.requested_at = -inf
        self.pushed_at = -inf
        self.used_at = -inf
        self.is_terminating = False
        self.last_error: int = ErrorCode.NONE

    def may_request(self, now_ms: float) -> bool:
        if now_ms - max(self.requested_at, self.pushed_at) < self.subscription.push_interval_ms:
            return self.last_error in _RESUBSCRIBE_ERRORS
        self.requested_at = now_ms
        return True

    def may_push(self, now_ms: float) -> bool:
        """Returns whether a push is allowed now, and records it.

        A first push may be early, because clients add jitter.
        """
        if self.requested_at <= self.pushed_at and now_ms - self.pushed_at < self.subscription.push_interval_ms:
            return False
        self.pushed_at = now_ms
        return True

    def is_expired(self, now_ms: float) -> bool:
        return now_ms - self.used_at >= max(EXPIRY_MS, 3 * self.subscription.push_interval_ms)


class ClientMetricsManager:
    """Tracks client instances. `configs` returns all subscription configs. `values` holds the pushed metrics."""

    def __init__(self, configs: Callable[[], Configs], max_bytes: int, max_instances: int = MAX_INSTANCES) -> None:
        self.max_bytes = max_bytes
        self.values = ClientMetrics()
        self._configs = configs
        self._max_instances = max_instances
        self._known: Configs = {}
        self._wanted: list[_SubscriptionConfig] = []
        self._version = 0
        self._instances: dict[Uuid, _Instance] = {}  # least recently seen first
        self._by_connection: dict[object, set[Uuid]] = {}
        self._next_sweep = -inf

    def subscribe(self, client: ClientInformation, instance_id: Uuid, now_ms: float) -> Subscription:
        """Returns the client's subscription, assigning an instance id if it has none. Raises KafkaError."""
        instance = self._instance(client, Uuid.random() if instance_id == ZERO_UUID else instance_id, now_ms)
        if not instance.may_request(now_ms):
            raise _too_early(instance_id)
        instance.last_error = ErrorCode.NONE
        return instance.subscription

    def push(self, client: ClientInformation, request: PushTelemetryRequest, now_ms: float) -> None:
        """Validates a push, or raises KafkaError. The caller then passes its metrics to unpack() and take()."""
        instance_id = request.client_instance_id
        if instance_id in _NO_INSTANCES:
            message = f"Invalid request from the client [{instance_id}], invalid client instance id"
            raise KafkaError(ErrorCode.INVALID_REQUEST, message)
        instance = self._instance(client, instance_id, now_ms)
        try:
            self._check(instance, request, now_ms)
        except KafkaError as error:
            instance.last_error = error.code
            raise
        finally:
            instance.is_terminating = request.terminating
        instance.last_error = ErrorCode.NONE

    def _check(self, instance: _Instance, request: PushTelemetryRequest, now_ms: float) -> None:
        instance_id = request.client_instance_id
        if instance.is_terminating:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Client [{instance_id}] has already sent a terminating push")
        if not instance.may_push(now_ms) and not request.terminating:
            raise _too_early(instance_id)
        if request.subscription_id != instance.subscription.id:
            raise KafkaError(
                ErrorCode.UNKNOWN_SUBSCRIPTION_ID, f"Unknown client subscription id for the client [{instance_id}]"
            )
        if not Codec.NONE <= request.compression_type <= Codec.ZSTD:
            message = (
                f"Unknown compression type [{request.compression_type}] is received in telemetry request from "
                f"[{instance_id}]"
            )
            raise KafkaError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, message)
        if len(request.metrics) > self.max_bytes:
            message = (
                f"Telemetry request from [{instance_id}] is larger than the maximum allowed size [{self.max_bytes}]"
            )
            raise KafkaError(ErrorCode.TELEMETRY_TOO_LARGE, message)

    def take(self, instance_id: Uuid, metrics: list[Metric], wall_ms: int) -> Iterator[None]:
        """Stores the metrics of an accepted push, yielding between steps. Stops if the client instance is removed."""
        instance = self._instances.get(instance_id)
        if instance is None:
            return
        for _ in self.values.take_in_steps(str(instance.client), instance_id, metrics, wall_ms):
            yield
            if instance_id not in self._instances:
                return

    def disconnected(self, connection: object) -> None:
        """Removes the client instances of a closed connection."""
        for instance_id in self._by_connection.pop(connection, ()):
            del self._instances[instance_id]
            self.values.forget(instance_id)

    # Client instances

    def _instance(self, client: ClientInformation, instance_id: Uuid, now_ms: float) -> _Instance:
        self._follow_configs()
        self._expire(now_ms)
        instance = self._instances.pop(instance_id, None)
        if instance is None:
            if len(self._instances) >= self._max_instances:
                self._forget(next(iter(self._instances)))
            instance = _Instance(client, self._subscription(client, instance_id), self._version)
            self._by_connection.setdefault(client.connection, set()).add(instance_id)
        # The subscription configs changed. A new instance also lets the client push without waiting for the interval.
        elif instance.version != self._version:
            instance = _Instance(instance.client, self._subscription(instance.client, instance_id), self._version)
        self._instances[instance_id] = instance
        instance.used_at = now_ms
        return instance

    def _expire(self, now_ms: float) -> None:
        if now_ms < self._next_sweep:
            return
        self._next_sweep = now_ms + _SWEEP_MS
        for instance_id in [key for key, instance in self._instances.items() if instance.is_expired(now_ms)]:
            self._forget(instance_id)

    def _forget(self, instance_id: Uuid) -> None:
        connection = self._instances.pop(instance_id).client.connection
        others = self._by_connection[connection]
        others.discard(instance_id)
        if not others:
            del self._by_connection[connection]
        self.values.forget(instance_id)

    # Subscriptions

    def _follow_configs(self) -> None:
        configs = self._configs()
        if configs is not self._known and configs != self._known:
            self._wanted = list(_read_all(configs))
            self._version += 1
        self._known = configs

    def _subscription(self, client: ClientInformation, instance_id: Uuid) -> Subscription:
        """Returns the union of all subscriptions that match this client."""
        attributes = {
            "client_instance_id": str(instance_id),
            "client_software_name": client.software_name,
            "client_software_version": client.software_version,
            "client_source_address": client.host,
            "client_source_port": str(client.port),
        }
        if client.client_id is not None:
            attributes["client_id"] = client.client_id
        metrics: set[str] = set()
        interval_ms = MAX_INTERVAL_MS
        for wanted in self._wanted:
            if all(name in attributes and fits(attributes[name]) for name, fits in wanted.match.items()):
                metrics.update(wanted.metrics)
                interval_ms = min(interval_ms, wanted.interval_ms)
        names = [ALL_METRICS] if ALL_METRICS in metrics else sorted(metrics)
        # The id is a checksum, so it stays valid when the client switches to another broker.
        checksum = crc32c(instance_id + f"{interval_ms} {names}".encode())
        return Subscription(instance_id, checksum - (1 << 31), names, interval_ms)


def _read_all(configs: Configs) -> Iterable[_SubscriptionConfig]:
    for name, overrides in configs.items():
        try:
            yield _read(overrides)
        except (InvalidValue, re.error) as error:
            LOG.warning("The client metrics subscription %s is invalid and is ignored: %s", name, error)


def _read(overrides: Mapping[str, str]) -> _SubscriptionConfig:
    """Raises InvalidValue, re.error."""
    values = {name: entry[1] for name, entry in CLIENT_METRICS.items()}
    values |= {name: parse_valid(name, text, CLIENT_METRICS[name]) for name, text in overrides.items()}
    match = {}
    for pattern in values["match"]:
        attribute, _, expression = pattern.partition("=")
        match[attribute.strip()] = _matcher(expression.strip())
    return _SubscriptionConfig(values["metrics"], values["interval.ms"], match)


def _matcher(expression: str) -> Callable[[str], object]:
    """Returns a function that tests whether a whole string matches the regular expression. Raises re.error.

    Matching takes linear time, unless the expression has lookaround or backreferences.
    """
    try:
        return compile_pattern(expression)
    except ValueError:
        return re.compile(expression).fullmatch


def _too_early(instance_id: Uuid) -> KafkaError:
    message = f"Request from the client [{instance_id}] arrived before the next push interval time"
    return KafkaError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, message)


def unpack(codec: int, payload: bytes, max_bytes: int) -> list[Metric]:
    """Decodes a push, in a thread. Raises KafkaError(INVALID_RECORD) if it is corrupt or exceeds `max_bytes`."""
    try:
        return read_metrics(bytes(decompress(codec, payload, max_bytes)))
    except TooLargeDecompressed:
        raise KafkaError(
            ErrorCode.INVALID_RECORD, f"the pushed metrics are larger than telemetry.max.bytes={max_bytes}"
        ) from None
    except (Undecompressable, ValueError) as error:
        raise KafkaError(ErrorCode.INVALID_RECORD, f"damaged metrics: {error}") from error
