"""A running schema registry.

Calls are decided concurrently, each on a state that does not change meanwhile. A decision is written only if the topic
still ends where that state does.

Up to four registrations or checks run concurrently, and reads do not wait for them. If the topic is unreadable, known
schemas are still found, but lists, `latest` and unknown schemas get status 500, not 404.
"""

import json
import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial
from itertools import count
from typing import Any, Final
from urllib.parse import urlencode

import trio

from pykbroker.broker.pending import in_thread
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.registry import clearing
from pykbroker.workbench.registry.call import Decision
from pykbroker.workbench.registry.content import LATEST
from pykbroker.workbench.registry.errors import OVERTAKEN, Code, RegistryError
from pykbroker.workbench.registry.rest import RawSchema, Reply, decide, may_compare
from pykbroker.workbench.registry.settings import READONLY
from pykbroker.workbench.registry.state import DEFAULT_LEVEL, Registered, State
from pykbroker.workbench.registry.store import (
    Batch,
    Overtaken,
    Store,
    StoreUnavailable,
    Tail,
    TailPosition,
    Target,
    TopicView,
)
from pykbroker.workbench.serde.record import NewRecord

_Row = tuple[int, bytes | None, bytes | None, int]  # offset, key, value and timestamp
LOG = get_logger("pykbroker.registry")
STORE_TIMEOUT = 10.0  # real seconds that a call waits for a leader of the topic
MAX_REPLICAS: Final = 3
_RETRY_DELAY: Final = 0.02
_MAX_THREADS: Final = 4  # for comparisons, and as many for other calls; the broker needs Trio's threads too
_MIN_DECISIONS: Final = 4  # that a call may make even after its timeout, if the topic changes before each write
DOUBT_TIMEOUT = 3.0  # real seconds that a call waits until the state of a shared topic is known to be current
# The calls whose successful response no later registration changes: they look up one schema, or register it again.
_LOOK_UP: Final = re.compile(
    r"GET /*(contexts/[^/]+/)?(schemas/(ids|guids)/[^/]+|subjects/[^/]+/versions/\d+)(/schema)?/*"
    r"|POST /*(contexts/[^/]+/)?subjects/[^/]+(/versions)?/*"
)
_READER_TIMEOUT: Final = 0.02  # seconds that a replay waits for the readers of the state, before it copies the state
_STORE_ERRORS: Final = (KafkaError, StoreUnavailable, OSError)  # TimeoutError is an OSError


def _is_damage(error: Exception | None) -> bool:
    return isinstance(error, KafkaError) and error.code == ErrorCode.CORRUPT_MESSAGE


class Registry:
    """The registry of the topic in `store`. All methods except request() raise RegistryError.

    While the topic cannot be read, calls get the last known state, but never the response that something does not
    exist. If other nodes write the topic too, that state serves only the look-ups of single schemas.

    `clock` returns real seconds. `encode` turns records into batches; its iterator numbers the records without a key.
    """

    def __init__[TargetT: Target, BatchT: Batch](
        self,
        store: Store[TargetT, BatchT],
        default_level: str = DEFAULT_LEVEL,
        replicas: int = MAX_REPLICAS,
        *,
        clock: Callable[[], float],
        encode: Callable[[TargetT, list[NewRecord], Iterator[int]], Sequence[BatchT]],
    ) -> None:
        self._store: Store[Any, Any] = store
        self._clock = clock
        self._encode: Callable[[Any, list[NewRecord], Iterator[int]], Sequence[Batch]] = encode
        self._topic = store.topic
        self._default_level = default_level
        self._replicas = replicas
        self._lock = trio.StrictFIFOLock()  # guards the store and the replay; no call is decided under it
        self._write_lock = trio.StrictFIFOLock()
        self._comparison_threads = trio.CapacityLimiter(_MAX_THREADS)
        self._other_threads = trio.CapacityLimiter(_MAX_THREADS)
        self._state = State(default_level)
        self._readers: dict[trio.Event, State] = {}  # each event is set when its reader has finished
        self._position = TailPosition()
        self._view = TopicView("", 0)
        self._is_loaded = False
        self._doubt: Exception | None = None  # why the state may be out of date
        self._refreshes = 0

    async def request(self, method: str, path: str, query: str = "", body: bytes = b"", denial: str = "") -> Reply:
        """Serves a call of the REST API. The arguments are those of rest.decide()."""
        try:
            response = await self._execute(method, path, query, body, denial)
        except RegistryError as error:
            return Reply(error.status, error.body)
        return Reply(204, RawSchema()) if response is None else Reply(200, response)

    async def call(self, method: str, path: str, body: Any = None, **query: object) -> Any:
        """Returns the response to a call of the REST API. `body` is JSON data."""
        return await self._execute(method, path, urlencode(query), b"" if body is None else json.dumps(body).encode())

    async def read[T](self, function: Callable[[State], T]) -> T:
        """Runs `function` on the current state, in a thread. The state does not change meanwhile."""
        return (await self._read(function, self._other_threads))[0]

    async def by_subject(self, subject: str, version: int = LATEST) -> Registered:
        return await self.read(lambda state: state.by_subject(subject, version))

    async def clear(self) -> None:
        """Removes all subjects and settings, unless they belong to another registry that writes the topic."""
        decision, basis = await self._read(clearing.clear, self._other_threads)
        if decision.records and not await self._has_other_writer():
            await self._carry_out(decision, basis, partial(self._read, clearing.clear, self._other_threads))

    async def prepare(self) -> None:
        """Creates the topic and loads it, which the first write would otherwise do."""
        async with self._lock:
            try:
                await self._prepare_write(self._clock() + STORE_TIMEOUT)
            except _STORE_ERRORS as error:
                raise self._store_error("prepare", error) from error

    async def _read[T](
        self,
        function: Callable[[State], T],
        threads: trio.CapacityLimiter,
        may_be_old: Callable[[T], bool] = lambda _: False,
    ) -> tuple[T, TailPosition]:
        """Returns the result of `function`, and the position of the state that it has read.

        `may_be_old` returns whether a result is valid even if other nodes have written more.
        """
        began = self._clock()
        while True:
            refreshes, finished = self._refreshes, trio.Event()
            async with threads:
                async with self._lock:
                    # The calls that have waited for a failed refresh do not wait for one timeout each.
                    if self._doubt is None or refreshes == self._refreshes or not self._is_loaded:
                        await self._refresh(began + STORE_TIMEOUT)
                    state, position, doubt = self._state, self._position, self._doubt
                    is_partial = self._view.is_shared or _is_damage(doubt)  # the topic may have more than the state
                    self._readers[finished] = state
                try:
                    result = await in_thread(partial(function, state))
                    if doubt is None or not is_partial or may_be_old(result):
                        return result, position
                except RegistryError as error:
                    if doubt is None or error.code == Code.NOT_FOUND or not (is_partial or error.status == 404):
                        raise
                finally:
                    del self._readers[finished]
                    finished.set()
            if not is_partial or _is_damage(doubt) or self._clock() >= began + DOUBT_TIMEOUT:
                raise self._store_error("read", doubt) from doubt
            await trio.sleep(_RETRY_DELAY)

    async def _execute(self, method: str, path: str, query: str, body: bytes, denial: str = "") -> Any:
        def decide_on(state: State) -> Decision:
            return decide(state, method, path, query, body, self._view.cluster_id, denial)

        def may_be_old(decision: Decision) -> bool:
            return bool(decision.records or _LOOK_UP.fullmatch(f"{method} {path}"))  # a write checks its basis itself

        threads = self._comparison_threads if may_compare(method, path) else self._other_threads
        decision, basis = await self._read(decide_on, threads, may_be_old)
        # During an outage, the stored mode is the last known one.
        if decision.is_mode and self._doubt is None and await self._has_other_writer():
            return {"mode": READONLY}
        return await self._carry_out(decision, basis, partial(self._read, decide_on, threads, may_be_old))

    async def _has_other_writer(self) -> bool:
        async with self._lock:
            try:
                return bool(await self._store.other_registry())
            except _STORE_ERRORS as error:
                raise self._store_error("find the writer of", error) from error

    async def _carry_out(
        self,
        decision: Decision,
        basis: TailPosition,
        decide_again: Callable[[], Awaitable[tuple[Decision, TailPosition]]],
    ) -> Any:
        """Writes the decision's records, and returns its body."""
        if not decision.records:
            return decision.body
        deadline = self._clock() + STORE_TIMEOUT
        async with self._write_lock:  # so that none of our own writes outdates a repeated decision
            try:
                attempts, last_attempt_at = count(), self._clock() + STORE_TIMEOUT
                while next(attempts) < _MIN_DECISIONS or self._clock() < last_attempt_at:
                    if await self._write_at(basis, decision, deadline):
                        return decision.body
                    decision, basis = await decide_again()
                    if not decision.records:
                        return decision.body
                    deadline = self._clock() + STORE_TIMEOUT
                raise StoreUnavailable(OVERTAKEN)
            except _STORE_ERRORS as error:
                raise self._store_error("write to", error) from error

    async def _write_at(self, basis: TailPosition, decision: Decision, deadline: float) -> bool:
        """Writes the decision. Returns False instead if the topic has passed `basis`, or after reserving ids."""
        async with self._lock:
            if self._position == basis:
                await self._prepare_write(deadline)
            if self._position != basis:
                return False
            reservation = self._state.reservation(await self._store.reserved_ids())
            with trio.CancelScope(shield=True):  # the next call must know the outcome
                is_written = await self._write(Decision(None, reservation) if reservation else decision)
        return is_written and not reservation

    async def _refresh(self, deadline: float) -> None:
        """Catches up with the topic, or sets `_doubt`. Only the first load waits for a leader."""
        doubt: Exception | None = None
        try:
            while not (has_leader := await self._catch_up()) and not self._is_loaded:
                await self._pause(deadline, "it has no leader")
            if self._view.doubt or not has_leader:
                doubt = StoreUnavailable(self._view.doubt or "it has no leader")
        except _STORE_ERRORS as error:
            if not (self._is_loaded or _is_damage(error)):
                raise self._store_error("read", error) from error
            doubt = error
        if doubt is not None and self._doubt is None:
            LOG.info("The registry serves only what it knows, because it cannot read %s: %s", self._topic, doubt)
        self._doubt, self._refreshes = doubt, self._refreshes + 1

    async def _catch_up(self, *, for_write: bool = False) -> bool:
        """Replays the records that are committed now. Returns False if the topic has no leader."""
        end = None  # is fixed by the first response, so that a busy producer cannot prolong the call
        while True:
            self._view = view = await self._store.view(self._position, for_write=for_write)
            if view.partitions > 1:
                message = f"The topic {self._topic} has {view.partitions} partitions, but a registry needs exactly one"
                raise RegistryError(Code.STORE_FAILED, f"{message}. Delete it with `{self._delete_command}`")
            if view.partitions == 0:
                if self._position.topic_id:
                    self._state, self._position = State(self._default_level), TailPosition()
                break
            if (tail := view.tail) is None:
                return False
            if tail.is_restart:
                self._state, self._position, self._is_loaded, end = (
                    State(self._default_level),
                    TailPosition(),
                    False,
                    None,
                )
            if len(tail.records) < tail.position.offset - self._position.offset:
                self._state.has_gaps = True
            if tail.records:
                await self._replay(tail.records, tail.position)
            self._position, self._view = tail.position, view._replace(tail=tail._replace(records=[]))
            end = tail.end if end is None else min(end, tail.end)
            if tail.position.offset >= end:
                break
        self._is_loaded = True
        return True

    async def _replay(self, records: Sequence[_Row], position: TailPosition) -> None:
        """Applies the records to the state, or to a copy if a slow call is still reading the state."""
        readers = [finished for finished, state in self._readers.items() if state is self._state]
        with trio.move_on_after(_READER_TIMEOUT):
            for finished in readers:
                await finished.wait()
        if not all(finished.is_set() for finished in readers):
            self._state = await in_thread(self._state.copy)
        await in_thread(partial(self._apply, records, position))

    def _apply(self, records: Sequence[_Row], position: TailPosition) -> None:
        skipped = []
        for offset, key, value, timestamp in records:
            try:
                self._state.replay(key or b"", value, timestamp)
            except ValueError as error:
                skipped.append((offset, error))
        self._position = position
        if skipped:
            text = "The registry skips %d invalid record(s) of %s. The first is at offset %d: %s"
            LOG.warning(text, len(skipped), self._topic, *skipped[0])

    async def _prepare_write(self, deadline: float) -> None:
        """Creates the topic if necessary, and waits until the state includes every record in the leader's log.

        A record that is not committed yet may have taken the next id: that of a write that has timed out, for example.
        """
        await self._check_is_writer()
        while (tail := await self._settled_tail()) is None:
            await self._pause(deadline, "it has no leader, or its last records are not committed")
        # A registry that starts after this check writes a record first, so either it sees our write or ours fails.
        await self._check_is_writer()
        if not tail.is_compacted:
            await self._store.make_compacted()
            LOG.warning(
                "Set cleanup.policy=compact for the topic %s, so that retention deletes no schemas", self._topic
            )

    @property
    def _delete_command(self) -> str:
        return f"pykbroker kafka-topics --bootstrap-server HOST:PORT --delete --topic {self._topic}"

    async def _check_is_writer(self) -> None:
        if group := await self._store.other_registry():
            raise RegistryError(
                Code.NOT_PERMITTED,
                f"This registry is read-only while another registry writes the topic {self._topic} (its group "
                f"{group!r} has members). Send changes to that registry, or stop it",
            )

    async def _settled_tail(self) -> Tail | None:
        if await self._catch_up(for_write=True) and not self._view.partitions:
            await self._create_topic(min(self._view.brokers, self._replicas))
            await self._catch_up(for_write=True)
        tail = self._view.tail
        return tail if tail is not None and self._position.offset >= tail.log_end else None

    async def _create_topic(self, replicas: int) -> None:
        try:
            await self._store.create_topic(replicas)
        except KafkaError as error:
            if error.code != ErrorCode.INVALID_REPLICATION_FACTOR or replicas <= 1:
                raise
            await self._create_topic(replicas - 1)  # a broker that is shutting down cannot get a replica

    async def _write(self, decision: Decision) -> bool:
        """Writes the records with acks=all, and replays them. Returns False if another node has written first."""
        records = [NewRecord(value, key) for key, value in decision.records]
        if (target := await self._store.target()) is None:
            raise StoreUnavailable("it was deleted")
        batches = await in_thread(partial(self._encode, target, records, count()))
        if any(len(batch.data) > target.max_message_bytes for batch in batches):
            limit = f"max.message.bytes of the topic {self._topic} ({target.max_message_bytes:,})"
            advice = "Raise that config, or move some of the schema's types into references"
            message = f"The schema is too large: its record exceeds {limit}. {advice}"
            raise RegistryError(Code.SCHEMA_TOO_LARGE, message)
        for batch in batches:
            try:
                # The decision is valid only at this offset.
                appended = await self._store.send(target, batch._replace(offset=self._position.offset))
            except Overtaken:
                if batch is not batches[0]:
                    raise
                return False
            if appended.offset != self._position.offset:
                raise StoreUnavailable(OVERTAKEN)
            timestamp = max(appended.log_append_time, target.now)
            written = [
                (at, *decision.records[index], timestamp) for at, index in enumerate(batch.indexes, appended.offset)
            ]
            await self._replay(written, self._position._replace(offset=written[-1][0] + 1))
        for warning in decision.warnings:
            LOG.warning("%s", warning)
        if decision.hazards:
            await self._store.report_hazards(decision.hazards)
        return True

    def _store_error(self, action: str, error: Exception) -> RegistryError:
        has_timed_out = isinstance(error, TimeoutError) or getattr(error, "code", None) == ErrorCode.REQUEST_TIMED_OUT
        code = Code.STORE_TIMED_OUT if has_timed_out else Code.STORE_FAILED
        return RegistryError(code, f"The registry cannot {action} the topic {self._topic}: {error}")

    async def _pause(self, deadline: float, problem: str) -> None:
        if self._clock() >= deadline:
            problem = self._view.doubt or problem
            raise TimeoutError(f"{problem} after {STORE_TIMEOUT:g} s. Check that its brokers are running")
        await trio.sleep(_RETRY_DELAY)
