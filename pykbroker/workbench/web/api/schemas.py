"""The endpoints of the Schemas view. Those that only read never create the topic _schemas."""

from collections.abc import Callable, Sequence
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.schemas import registry_of
from pykbroker.workbench.admin.topics import topic_id
from pykbroker.workbench.schemas.difference import difference, lines_of
from pykbroker.workbench.serde.schema_cache import Reference
from pykbroker.workbench.serde.schema_file import read_schema_file
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.listing import Listing, name_matches, page_of
from pykbroker.workbench.web.api.topics.subjects import topic_of

if TYPE_CHECKING:  # the registry is loaded on first use, because the other views do not need it
    from pykbroker.workbench.registry.records import Version
    from pykbroker.workbench.registry.service_loop import Registry
    from pykbroker.workbench.registry.state import State

_LATEST = -1


class ListedSubject(NamedTuple):
    """A subject. `format` and `id` are those of its latest version. `versions` does not count deleted ones, so
    it is 0 for a softly deleted subject.
    """

    name: str
    format: str
    compatibility: str
    versions: int
    id: int


class SubjectList(NamedTuple):
    total: int
    subjects: list[ListedSubject]


class SchemaReference(NamedTuple):
    name: str
    subject: str
    version: int


class SchemaVersion(NamedTuple):
    """A version of a subject. `is_deleted` means softly deleted: its id still decodes records."""

    version: int
    id: int
    format: str
    references: list[SchemaReference]
    is_deleted: bool


class SubjectDetail(NamedTuple):
    """`versions` is one page of all `total` versions, newest first. `deleted` of them are softly deleted.

    An unknown `shown` or `other` is null.
    `topic` is the existing topic that the subject is named after, or null. `is_deleted`: all versions are deleted.
    """

    compatibility: str
    total: int
    deleted: int
    versions: list[SchemaVersion]
    shown: SchemaVersion | None
    other: SchemaVersion | None
    topic: str | None
    is_deleted: bool


class Registration(NamedTuple):
    """`is_new` is false if the subject had the schema already. `warnings` are about the file and changed meanings."""

    id: int
    version: int
    is_new: bool
    warnings: list[str]


class LineRun(NamedTuple):
    """Consecutive lines that are added (`sign` is +), removed (-) or unchanged (a space)."""

    sign: str
    lines: list[str]


class SchemaDifference(NamedTuple):
    """`hazards` has a sentence for each change that is compatible but changes the meaning of data."""

    runs: list[LineRun]
    hazards: list[str]


@endpoint("GET", "/api/schemas")
async def list_subjects(
    cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100, deleted: bool = False
) -> SubjectList:
    """Lists the registry's subjects whose name contains each word of `match` or fits it as a glob, in order.

    Softly deleted subjects are listed only with `deleted`.
    """
    listing = Listing(match, skip, limit).checked()

    def row(state: State, latest: Version) -> ListedSubject:
        name, schema_type = latest.subject, latest.content.schema_type
        return ListedSubject(name, schema_type, _level(state, name), len(state.versions(name)), latest.id)

    def page(state: State) -> SubjectList:
        names = (name for name in state.subject_names() if listing.fits(name) or name_matches(name, match))
        found = [latest for name in names if (latest := state.find(name, _LATEST, deleted=deleted))]
        return SubjectList(len(found), [row(state, latest) for latest in listing.cut(found)])

    return await _read(cluster, page)


@endpoint("GET", "/api/schemas/subject")
async def describe_subject(
    cluster: Cluster, name: str, version: int = _LATEST, other: int | None = None, skip: int = 0, limit: int = 100
) -> SubjectDetail | None:
    """Returns a subject's versions, including softly deleted ones, or null if there is no such subject.

    The versions `version` (-1 is the latest) and `other` are also returned if they are not on the page.
    """
    page = page_of(skip, limit)

    def detail(state: State) -> SubjectDetail | None:
        def chosen(number: int | None) -> SchemaVersion | None:
            stored = None if number is None else state.find(name, number, deleted=True)
            return None if stored is None else _described(stored)

        if not (versions := list(state.newest_first(name, deleted=True))):
            return None
        listed = [_described(stored) for stored in versions[page]]
        level, topic, is_deleted = _level(state, name), topic_of(state, versions[0]), state.latest(name) is None
        deleted = len(versions) - len(state.versions(name))
        return SubjectDetail(level, len(versions), deleted, listed, chosen(version), chosen(other), topic, is_deleted)

    subject = await _read(cluster, detail)
    if subject and subject.topic and await cluster.brokers.call_any(topic_id, subject.topic) is None:
        return subject._replace(topic=None)
    return subject


@endpoint("GET", "/api/schemas/text")
async def schema_text(cluster: Cluster, name: str, version: int = _LATEST) -> str:
    """Returns the text of a subject's version, laid out with a line for each field."""
    stored = await _read(cluster, lambda state: state.version_at(name, version, deleted=True))
    return await in_thread(lambda: "\n".join(_lines(stored)))


@endpoint("GET", "/api/schemas/diff")
async def compare_versions(cluster: Cluster, name: str, old: int, new: int) -> SchemaDifference:
    """Returns the lines of two versions of a subject and their references, with the changes from `old` to `new`."""

    def load(state: State) -> tuple[Version, Version, Callable[[], list[str]]]:
        before, after = (state.version_at(name, number, deleted=True) for number in (old, new))
        return before, after, _hazard_check(state, before, after)

    before, after, check = await _read(cluster, load)

    def compare() -> SchemaDifference:
        runs = groupby(difference(_compared(before), _compared(after)), attrgetter("sign"))
        return SchemaDifference([LineRun(sign, [line.text for line in lines]) for sign, lines in runs], check())

    return await in_thread(compare)


@endpoint("POST", "/api/schemas/register")
async def register_version(
    cluster: Cluster,
    name: str,
    content: bytes,
    file_name: str = "",
    schema_type: str | None = None,
    references: Sequence[Reference] = (),
) -> Registration:
    """Registers a schema file in any encoding under the subject `name`, if its compatibility level allows that.

    `schema_type` is AVRO, JSON or PROTOBUF. If it is null, it is inferred from `file_name` and the content.
    """
    registry, path = await registry_of(cluster), _subject_path(name)
    warnings: list[str] = []
    file = await in_thread(lambda: read_schema_file(content, warnings.append, file_name, schema_type))
    previous = await registry.read(lambda state: state.latest(name))
    stored = await _call(registry, "POST", f"{path}/versions", file.request(references))
    is_new = previous is None or stored["version"] > previous.version
    if previous and is_new:
        warnings += (await compare_versions(cluster, name, previous.version, stored["version"])).hazards
    return Registration(stored["id"], stored["version"], is_new, warnings)


@endpoint("POST", "/api/schemas/delete")
async def delete_versions(cluster: Cluster, name: str, version: int | None = None, permanent: bool = False) -> None:
    """Softly deletes a version of a subject, or all versions for null. Their records stay readable.

    `permanent` removes versions that are softly deleted already, so that their ids may no longer decode records.
    """
    from pykbroker.workbench.registry.errors import Code, RegistryError

    registry, path = await registry_of(cluster), _subject_path(name)
    try:
        await _call(registry, "DELETE", path if version is None else f"{path}/versions/{version}", permanent=permanent)
    except RegistryError as error:  # the registry's advice names a parameter of its REST API
        what = name if version is None else f"Version {version} of {name}"
        if error.code in (Code.SUBJECT_SOFT_DELETED, Code.VERSION_SOFT_DELETED):
            raise RegistryError(error.code, f"{what} is already soft-deleted.") from None
        if error.code in (Code.SUBJECT_NOT_SOFT_DELETED, Code.VERSION_NOT_SOFT_DELETED):
            raise RegistryError(error.code, f"{what} is not soft-deleted, so it was not deleted permanently.") from None
        raise


async def _call(registry: Registry, method: str, path: str, body: Any = None, **query: object) -> Any:
    """Calls the REST API. Raises RegistryError with plain sentences, because Confluent's format is for programs."""
    from pykbroker.workbench.registry.errors import RegistryError
    from pykbroker.workbench.registry.transfer.responses import rejection

    try:
        return await registry.call(method, path, body, **query)
    except RegistryError as error:
        raise RegistryError(error.code, rejection(error)) from None


def _subject_path(name: str) -> str:
    from pykbroker.workbench.registry.rest import path_of

    if not name:
        raise ValueError("The subject has no name. The values of the topic orders use the subject orders-value")
    return path_of("subjects", name)


def _hazard_check(state: State, before: Version, after: Version) -> Callable[[], list[str]]:
    """Parses both versions, and returns the comparison as a function, which can run while the registry is unlocked."""
    if before.content.schema_type != after.content.schema_type:
        return list
    try:
        previous, schema = state.parser.stored(before), state.parser.stored(after)
    except ValueError as error:  # another registry may have stored a text that ours cannot parse
        problem = f"The versions are compared only as text. {error}"
        return lambda: [problem]
    return lambda: schema.hazards(previous)


async def _read[T](cluster: Cluster, function: Callable[[State], T]) -> T:
    return await (await registry_of(cluster)).read(function)


def _level(state: State, subject: str) -> str:
    from pykbroker.workbench.registry.settings import LEVEL, config_for

    return str(config_for(state, subject)[LEVEL])


def _lines(stored: Version) -> list[str]:
    return lines_of(stored.content.schema_type, stored.content.text)


def _compared(stored: Version) -> list[str]:
    references = stored.content.references
    lines = [f"reference {name}: subject {subject}, version {number}" for name, subject, number in references]
    return lines + _lines(stored)


def _described(stored: Version) -> SchemaVersion:
    from pykbroker.workbench.registry.subjects import within

    content = stored.content
    references = [
        SchemaReference(name, within(stored.context, subject), number) for name, subject, number in content.references
    ]
    return SchemaVersion(stored.version, stored.id, content.schema_type, references, stored.is_deleted)
