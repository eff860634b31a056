"""Test kits (KafkaBroker) that HTTP clients create and delete, called fresh kits.

Each kit runs in its own thread, because each has its own clock.
"""

import logging
import math
import re
import secrets
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol

import trio

from pykbroker import system
from pykbroker.broker.config.definitions import BROKER, Row
from pykbroker.broker.config.known_names import KAFKA_TIMING, KAFKA_VERSION
from pykbroker.broker.config.values import checked_release, definitions_for
from pykbroker.broker.node.shared_server import StartError
from pykbroker.testing.registry_url import schema_registry_url
from pykbroker.testing.remote.call import Call
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.text.near_names import most_similar
from pykbroker.workbench.admin.client_settings import bootstrap_servers
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.options import Options, as_texts, as_topics, with_timing
from pykbroker.workbench.admin.notices.operations import labelled, notices
from pykbroker.workbench.admin.report import report
from pykbroker.workbench.kit_server.kit_projects import KitProjects, UsedProject
from pykbroker.workbench.web.messages import HttpError

if TYPE_CHECKING:
    from pykbroker.workbench.admin.local.keeping import Keeper
    from pykbroker.workbench.project.model import Project

LOG = logging.getLogger("pykbroker.testing")
_MAX_NOTICES = 1000
MAX_KITS, MAX_BROKERS = 1000, 9  # an idle kit takes a thread and about 250 kB
_ALWAYS_ALLOWED_KITS = 32
_DESCRIPTORS_PER_KIT = 16  # an idle kit has 10 open, and its clients need more
_NUMBERS_AND_SWITCHES = {1, 3, 4, 5, 6}  # the types boolean, int, short, long and double of DescribeConfigs
# String settings that are safe over HTTP, because they name no file, address or code to load.
_HARMLESS_TEXTS = {
    "authorizer.class.name",
    "allow.everyone.if.no.acl.found",
    "super.users",
    "broker.rack",
    "compression.type",
    "group.consumer.assignors",
    "group.consumer.migration.policy",
    "group.coordinator.rebalance.protocols",
    "log.cleanup.policy",
    "log.message.timestamp.type",
    "sasl.enabled.mechanisms",
    "ssl.client.auth",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
}
_HARMLESS_OLD_TEXTS = ("inter.broker.protocol.version", "log.message.format.version")
_OF_ONE_LISTENER = re.compile(r"listener\.name\.[\w-]+\.(ssl\.client\.auth|sasl\.enabled\.mechanisms)")
# Listeners must use loopback, so that an HTTP client cannot expose a kit to other machines. `port` fixes a port.
_ADDRESSES = ("listeners", "advertised.listeners")
_FREE_LOCAL_PORT = re.compile(r"[\w-]+://(127\.0\.0\.1|localhost):0")
MAX_LISTENERS = 8


class KitOptions(NamedTuple):
    """The body has the arguments of KafkaBroker that a caller may choose, and a few more.

    `test` names the test that uses the kit, and must be the same in every run. `partitions` is the count for the
    `topics` that have none, and for automatically created topics.

    `project` is the path of a project file, false for none, or true to search. The search and a relative path begin at
    `directory`. `pykbroker serve` and `up` search only if `directory` is given. With `partitions_are_default`, the
    project's partition counts take precedence over the given ones. If `project_records` is false, the project's topics
    start empty.

    `snapshot` is a name of `pykbroker snapshot save`, or the path of such a file, relative to `directory`. The default
    of `brokers` is the snapshot's number, or else 1.
    """

    settings: Mapping[str, str] = {}
    users: Mapping[str, str] = {}
    tls: bool = False
    version: str | None = None
    brokers: int | None = None
    port: int = 0
    topics: Sequence[str] | Mapping[str, int | None] = ()
    test: str | None = None
    partitions: int | None = None
    kafka_timing: bool = False
    project: str | bool = True
    directory: str | None = None
    partitions_are_default: bool = False
    project_records: bool = True
    snapshot: str | None = None


class FreshKit(NamedTuple):
    """Only a kit that was created with `test` has `test` and `schema_registry_url`. `snapshot` is a path."""

    id: str
    path: str
    bootstrap_servers: str
    test: str | None = None
    schema_registry_url: str | None = None
    project: UsedProject | None = None
    snapshot: str | None = None


class KitTestResult(NamedTuple):
    """The body has the outcome of a test that has used the kit. `error` is the message and place of its failure."""

    test: str
    outcome: Literal["passed", "failed", "skipped"]
    error: str | None = None


class KitTestReport(NamedTuple):
    """`report` describes what the brokers have seen. It is empty unless the test has failed."""

    report: str


class KitDefaults(NamedTuple):
    """The settings, topics, least number of brokers and first steps of each kit that is named after a test."""

    options: Options = Options()
    preparations: Sequence[Callable[[LocalCluster], Awaitable[None]]] = ()

    def of_unnamed(self) -> KitDefaults:
        """Returns the defaults of a kit without a name, which gets only the Kafka version and the timing."""
        timing = with_timing({}, self.options.settings.get(KAFKA_TIMING))
        return KitDefaults(Options(timing, version=self.options.version))


class KitObserver(Protocol):
    """Is called in a worker thread: before the client learns of a new kit, after each test, and before deletion."""

    def started(self, link: ThreadLink, options: Options, test: str | None) -> None: ...

    def tested(self, link: ThreadLink, result: KitTestResult, report: str) -> None: ...

    def ending(self, link: ThreadLink) -> None: ...


class KitHook:
    """The part of a cluster that configures and observes its fresh kits. Set it before the HTTP port serves."""

    def __init__(self, _: object) -> None:
        self.observer: KitObserver | None = None
        self.defaults = KitDefaults()
        self.projects: KitProjects | None = None  # without it, a caller cannot make the server read a file
        self.keeper: Keeper | None = None
        self.notices: deque[str] = deque(maxlen=_MAX_NOTICES)  # of the kits that have ended


class FreshKits:
    def __init__(self, hook: KitHook | None = None) -> None:
        self._hook = hook or KitHook(None)
        self._observer = self._hook.observer
        self._kits: dict[str, tuple[FreshKit, ThreadLink]] = {}
        self._starting = 0
        # The connection limit already bounds these threads. Trio's default limiter is reserved for the broker.
        self._threads = trio.CapacityLimiter(math.inf)

    def all(self) -> list[FreshKit]:
        return [kit for kit, _ in self._kits.values()]

    async def make(self, options: KitOptions) -> FreshKit:
        """Starts a new kit. Raises HttpError, ValueError, ConfigError, StartError."""
        defaults = self._hook.defaults.of_unnamed() if options.test is None else self._hook.defaults
        projects, path, loaded, used = self._hook.projects, None, None, None
        if projects is None and isinstance(options.project, str):
            raise HttpError(403, "project: only `pykbroker run`, `kits`, `serve` and `up` read a project file")
        if projects and (path := projects.find(options.project, options.directory)):
            from pykbroker.workbench.admin.local.project import kit_project

            loaded = await trio.to_thread.run_sync(kit_project, path, defaults.options.schemas, limiter=self._threads)
        if options.snapshot is not None:
            if projects is None:
                raise HttpError(403, "snapshot: only `pykbroker run`, `kits`, `serve` and `up` read a snapshot")
            find = partial(projects.find_snapshot, options.snapshot, options.directory, path)
            file, saved = await trio.to_thread.run_sync(find, limiter=self._threads)
            options = options._replace(snapshot=file, brokers=saved if options.brokers is None else options.brokers)
        chosen = _chosen(options, defaults.options, loaded.declared if loaded else None)
        _check_room(len(self._kits) + self._starting)
        self._starting += 1
        try:
            link = await self._start(chosen)
            try:
                for prepare in defaults.preparations:
                    await self._call(link, Call(prepare, {}))
                registry = None if options.test is None else await self._call(link, Call(schema_registry_url, {}))
                if observer := self._observer:
                    await trio.to_thread.run_sync(observer.started, link, chosen, options.test, limiter=self._threads)
                servers = await self._call(link, Call(bootstrap_servers, {}))
            except BaseException:  # e.g. the client has disconnected, and so would never delete the kit
                await self._close(link)
                raise
        finally:
            self._starting -= 1
        name = secrets.token_hex(6)
        if projects and loaded:
            declared = loaded.declared
            used = UsedProject(str(declared.path), [*declared.topics], loaded.files, projects.unshown(loaded.notices))
        elif projects and (lines := projects.unshown()):
            used = UsedProject("", [], [], lines)
        kit = FreshKit(name, f"/api/kits/{name}", servers, options.test, registry, used, options.snapshot)
        self._kits[name] = kit, link
        return kit

    async def call(self, name: str, operation: Callable[..., Awaitable[Any]], arguments: dict[str, Any]) -> Any:
        link = self._link(name)
        try:
            return await self._call(link, Call(operation, arguments))
        except Exception:
            if name not in self._kits:
                raise HttpError(404, f"kit {name} was ended during this call") from None
            raise

    async def note_result(self, name: str, result: KitTestResult) -> KitTestReport:
        """Raises BrokerFailure if a broker of the kit has crashed, so that the test fails."""
        link = self._link(name)
        _check_test(result.test)
        text = ""
        if result.outcome == "failed":
            if keeper := self._hook.keeper:
                kept = await trio.to_thread.run_sync(keeper.keep, link.call, result.test, limiter=self._threads)
                text = f"\n{kept.text}"
            text = await self.call(name, report, {}) + text
        if self._observer:
            await trio.to_thread.run_sync(self._observer.tested, link, result, text, limiter=self._threads)
        link.check_brokers()
        return KitTestReport(text)

    async def end(self, name: str) -> None:
        link = self._link(name)
        kit, _ = self._kits.pop(name)
        try:
            # RuntimeError means that the kit's thread has crashed, which closing the kit reports.
            with trio.CancelScope(shield=True), suppress(RuntimeError):
                for line in labelled(await self._call(link, Call(notices, {})), kit.test):
                    self._hook.notices.append(line)
                    LOG.warning("%s", line)
        finally:
            await self._close(link)

    async def close(self) -> None:
        for name in list(self._kits):
            await self.end(name)

    async def _start(self, options: Options) -> ThreadLink:
        try:
            return await trio.to_thread.run_sync(ThreadLink, options, limiter=self._threads)
        except StartError as error:
            if not options.port or error.taken_port is None:
                raise
            cause = error.taken_port.cause  # its advice names options of the command line
            for kit in self.all():
                for address in kit.bootstrap_servers.split(","):
                    if 0 <= int(address.rpartition(":")[2]) - options.port < options.brokers:
                        cause = f"{address} is in use by the kit {kit.test or kit.id}"
            raise StartError(f"{cause}; end that one first, or choose another port") from error

    def _link(self, name: str) -> ThreadLink:
        if name not in self._kits:
            raise HttpError(404, f"there is no kit {name}: POST /api/kits makes one")
        return self._kits[name][1]

    async def _call(self, link: ThreadLink, call: Call) -> Any:
        try:
            return await trio.to_thread.run_sync(
                lambda: link.call(call.run), abandon_on_cancel=True, limiter=self._threads
            )
        except trio.Cancelled:
            call.cancel()
            raise

    async def _close(self, link: ThreadLink) -> None:
        with trio.CancelScope(shield=True):
            try:
                if self._observer:
                    await trio.to_thread.run_sync(self._observer.ending, link, limiter=self._threads)
            finally:
                await trio.to_thread.run_sync(link.close, limiter=self._threads)


def _chosen(options: KitOptions, defaults: Options, project: Project | None) -> Options:
    """Checks the caller's options, and adds the defaults to them. Raises ValueError or ConfigError."""
    settings, topics = as_texts(options.settings), as_topics(options.topics)
    version = defaults.version if options.version is None else options.version
    if version is None and project and KAFKA_VERSION not in defaults.settings:
        version = project.kafka_version
    table = definitions_for(None if version is None else checked_release(version)).broker
    for setting, text in settings.items():
        _check_setting(setting, text, {**BROKER, **table})
    brokers = 1 if options.brokers is None else options.brokers
    if not 1 <= brokers <= MAX_BROKERS:
        raise ValueError(f"brokers: a test kit must have 1 to {MAX_BROKERS} brokers")
    if options.test is not None:
        _check_test(options.test)
    partitions, declared = options.partitions, set()
    if project and options.partitions_are_default:
        partitions = None if "num.partitions" in project.settings else partitions
        declared = {name for name, topic in project.topics.items() if topic.partitions}
    if partitions is not None:
        if not 1 <= partitions < 2**31:
            raise ValueError(f"partitions: a topic cannot have {partitions} partitions: give 1 or more")
        settings = {"num.partitions": str(partitions), **settings}
    topics = {
        name: number or partitions or defaults.topics.get(name)
        for name, number in topics.items()
        if name not in declared
    }
    return Options(
        {**defaults.settings, **with_timing(settings, options.kafka_timing)},
        options.users,
        options.tls,
        version,
        brokers if options.snapshot else max(brokers, defaults.brokers),
        options.port,
        topics={**defaults.topics, **topics},
        project=str(project.path) if project else None,
        schemas=defaults.schemas,
        project_records=options.project_records,
        snapshot=options.snapshot,
    )


def _check_test(name: str) -> None:
    if not name.strip():
        raise ValueError("the name of the test is empty")


def _check_room(kits: int) -> None:
    limit = min(MAX_KITS, max(_ALWAYS_ALLOWED_KITS, system.open_files_limit() // _DESCRIPTORS_PER_KIT))
    if kits >= limit:
        advice = ", or raise the limit on open files with `ulimit -n`" if limit < MAX_KITS else ""
        raise HttpError(
            429,
            f"{limit} kits are already running, which is the limit: list them with GET /api/kits, and "
            f"stop one with DELETE on its path{advice}",
        )


def _check_setting(name: str, text: str, table: Mapping[str, Row]) -> None:
    if name in _HARMLESS_TEXTS or _OF_ONE_LISTENER.fullmatch(name):
        return
    if name in _ADDRESSES:
        entries = text.split(",")
        if len(entries) > MAX_LISTENERS or not all(_FREE_LOCAL_PORT.fullmatch(entry.strip()) for entry in entries):
            raise ValueError(
                f"this value of {name} cannot be given over HTTP: write at most {MAX_LISTENERS} entries, "
                "each NAME://127.0.0.1:0 or NAME://localhost:0"
            )
        return
    if name not in table:
        numbers = (known for known in table if table[known][0] in _NUMBERS_AND_SWITCHES)
        similar = most_similar(name, {*numbers, *_HARMLESS_TEXTS, *_ADDRESSES}, cutoff=0.85)
        hint = f"; did you mean {similar}?" if similar else ""
        if name.startswith("zookeeper."):
            hint = "; remove it, because a kit has no ZooKeeper"
        raise ValueError(f"{name} is not a broker setting that can be given over HTTP{hint}")
    if table[name][0] not in _NUMBERS_AND_SWITCHES and name not in _HARMLESS_OLD_TEXTS:
        others = ", ".join(sorted({*_HARMLESS_TEXTS, *_ADDRESSES}))
        raise ValueError(f"{name} cannot be given over HTTP: only numbers, booleans and {others}")
