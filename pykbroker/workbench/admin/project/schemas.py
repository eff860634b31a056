"""Registers the schemas of a start: first in memory, to find mistakes, and then in the cluster."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.text.advice import command
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.project.state import Conflict, SchemaFolder, Warn
from pykbroker.workbench.admin.records.saved_schemas import with_registry
from pykbroker.workbench.admin.schemas import registry_of
from pykbroker.workbench.registry.call import Decision
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.settings import LEVEL
from pykbroker.workbench.registry.state import Registered, State
from pykbroker.workbench.registry.transfer import files, registration
from pykbroker.workbench.registry.transfer.calls import Call, in_memory, is_outage
from pykbroker.workbench.registry.transfer.proto_path import ProtoPath
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.workbench.project.model import Project


class Schemas(NamedTuple):
    """A registry for blocking code. `by_subject` returns a version of a subject. Both raise RegistryError.

    `entries` are the project's schema files, if they are known.
    """

    call: Call
    by_subject: Callable[[str, int], Registered]
    entries: Iterable[files.Entry] = ()


class Rehearsal:
    """An empty registry in memory."""

    def __init__(self, folder: SchemaFolder | None = None) -> None:
        self.registry = state = State()
        self._decisions: list[Decision] = []
        self.schemas = Schemas(
            in_memory(state, self._decisions.append), state.by_subject, folder.entries if folder else ()
        )

    def records(self) -> list[NewRecord] | None:
        """Returns what it has written, or None if a real registry would also report a hazard to `why`."""
        if any(decision.hazards for decision in self._decisions):
            return None
        return [NewRecord(value, key) for decision in self._decisions for key, value in decision.records]


@contextmanager
def _naming(folder: SchemaFolder, warn: Warn) -> Iterator[Warn]:
    try:
        yield lambda warning: warn(f"{folder.origin}: {warning}")
    except registration.IncompatibleFile as error:
        delete = command("schemas delete", [error.subject])
        advice = f"To drop the earlier versions instead, start once with the old file and run {delete}"
        problem = one_line(f"{folder.origin}: {str(error).removesuffix('.')}")
        raise Conflict.of(problem, one_line(advice)) from None
    except files.FileError as error:
        raise ConfigError(one_line(f"{folder.origin}: {error}")) from None


def read_folder(folder: SchemaFolder, project: Project | None, warn: Warn, search: ProtoPath) -> SchemaFolder:
    """Returns the folder with its entries, and with those of the project's [subjects]."""
    mapped = project.subjects if project else {}
    if project and mapped:
        search.subjects = project.subjects_by_file()
        folder = folder._replace(origin=str(project.path), has_mapped_files=True)
    with _naming(folder, warn) as named:
        entries = files.read_project(folder.path, mapped.values(), named, search)
    # A registry parses each schema itself, and a parsed schema is large.
    entries = [entry._replace(schema=None) for entry in entries]
    return folder._replace(entries=entries, subjects=[entry.subject for entry in entries])


def add_folder(folder: SchemaFolder, warn: Warn, schemas: Schemas) -> list[registration.Outcome]:
    with _naming(folder, warn) as named:
        return list(registration.register(schemas.call, list(folder.entries), named))


def level_of(schemas: Schemas) -> str:
    return str(schemas.call("GET", "/config")[LEVEL])


def set_level(level: str, schemas: Schemas) -> None:
    """Sets the registry's compatibility level. Raises ConfigError."""
    try:
        if level_of(schemas) != level:
            schemas.call("PUT", "/config", {"compatibility": level})
    except RegistryError as error:
        raise ConfigError(one_line(f"cannot set the compatibility level {level}: {error}")) from None


async def declare_level(cluster: Cluster, level: str | None) -> None:
    if level is not None:
        await with_schemas(cluster, partial(set_level, level))


async def register(cluster: Cluster, folder: SchemaFolder, warn: Warn, *, is_seeded: bool = False) -> None:
    outcomes = await with_schemas(cluster, partial(add_folder, folder, warn))
    folder.report(len(outcomes), sum(is_seeded or outcome.is_new for outcome in outcomes))


async def register_subject(cluster: Cluster, folder: SchemaFolder, subject: str) -> None:
    """Registers the folder's versions of one subject, after those that they import. Raises ValueError."""

    def add(schemas: Schemas) -> None:
        entries = list(folder.entries)
        needed = files.with_imports(entries, [subject])
        try:
            # The start has reported the warnings.
            list(
                registration.register(
                    schemas.call, [each for each in entries if each.subject in needed], lambda _: None
                )
            )
        except files.FileError as error:
            raise ValueError(one_line(f"cannot register the project's schema again after clear(): {error}")) from None

    await with_schemas(cluster, add)


async def with_schemas[T](cluster: Cluster, function: Callable[[Schemas], T]) -> T:
    """Runs a blocking function. Raises BrokerUnavailable if the registry fails while other nodes may be starting."""
    registry, has_peers = await registry_of(cluster), bool(cluster.other_brokers)

    def guarded(request: Callable[..., Any], /, *arguments: Any, **query: bool | str) -> Any:
        try:
            return request(*arguments, **query)
        except RegistryError as error:
            if error.code == Code.STORE_TIMED_OUT or (has_peers and is_outage(error)):
                raise BrokerUnavailable(str(error)) from error
            raise

    by_subject = partial(guarded, trio.from_thread.run, registry.by_subject)
    return await with_registry(cluster, lambda call: function(Schemas(partial(guarded, call), by_subject)))
