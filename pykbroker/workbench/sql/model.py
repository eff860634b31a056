"""The source of a query's records, its result and its errors. This module does not import DuckDB."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.base import Schema
    from pykbroker.workbench.serde.data_types import TopicTypes
    from pykbroker.workbench.serde.framing import SchemaKey
    from pykbroker.workbench.serde.record import Record

LATEST: Final = "latest"  # the schema whose tables have each key's last record
RECORD_COLUMNS: Final = ("_key", "_value", "_headers", "_partition", "_offset", "_timestamp")
LISTED_RECORDS: Final = 1000  # a list of the columns reads only the last records

Parameters = Sequence[Any] | Mapping[str, Any]  # for `?` or `$1`, or for `$name`


class QueryError(ValueError):
    """The query is invalid, or has failed."""


class UndecodableRecord(QueryError):
    """The query names a field, and a record has none. The front end adds its option that skips such records."""


class MissingEngine(QueryError):
    """DuckDB is not installed. The message has the line that installs it."""


class Source(Protocol):
    """The topics of a cluster. All methods block. Their own errors pass through the query."""

    def topics(self) -> Collection[str]:
        """Returns the names of the topics that a query may read."""

    def read(self, topics: list[str]) -> Iterable[list[Record]]:
        """Yields the committed records, including tombstones, up to the ends that the topics have at the call.

        Each list has records of one topic. Those of a partition come in order.
        """

    def hidden(self, topic: str) -> int:
        """Returns the number of offsets that an open transaction has hidden from read()."""

    def types(self, topic: str) -> TopicTypes:
        """Returns the declared types, with their schemas."""

    def schema(self, subject: str, key: SchemaKey) -> Schema:
        """Returns the schema with an id or a GUID. `subject` selects its context. Raises LookupError or ValueError."""

    def version(self, subject: str, number: int) -> int:
        """Returns the version of the subject that has the schema with this id, or 0."""

    def latest_schema(self, subject: str) -> Schema | None:
        """Returns the subject's latest version, if there is one. It gives an empty topic its columns."""


class Column(NamedTuple):
    """`type` is DuckDB's name, such as BIGINT or DECIMAL(9,2)."""

    name: str
    type: str


class TableSummary(NamedTuple):
    """How a topic was read. `records` does not count the `tombstones`, which are no rows.

    `undecodable` records have null fields, or are left out if `is_skipping`. An open transaction has kept `hidden`
    offsets from being read. `renamed` has the column of each field whose name was taken. `doubt` is a sentence if the
    data may mean something else. `first_problem` names an undecodable record.
    """

    topic: str
    records: int
    tombstones: int
    undecodable: int
    is_skipping: bool
    hidden: int
    renamed: dict[str, str]
    doubt: str | None
    first_problem: str | None


class Result(NamedTuple):
    """The names of `columns` are distinct. `rows` can be read once, and may raise QueryError.

    A row has Python's values, such as Decimal and datetime in UTC, and parsed JSON. values.json_row() formats it.
    """

    columns: list[Column]
    rows: Iterator[tuple[Any, ...]]
    tables: list[TableSummary]


def gaps_of(tables: Iterable[TableSummary]) -> Iterator[str]:
    """Yields a sentence for each reason why a result may lack records, or differ from them."""
    for table in tables:
        topic = words.name(table.topic)
        if table.undecodable:
            outcome = "Left out" if table.is_skipping else "Gave null fields to"
            records = words.count(table.undecodable, "record")
            yield f"{outcome} {records} of {topic} that could not be decoded. For example, {table.first_problem}"
        if table.hidden:
            yield f"An open transaction hides the last {words.count(table.hidden, 'offset')} of {topic}."
        for field, column in table.renamed.items():
            yield f"The field {words.name(field)} of {topic} is the column {words.name(column)}."
        if table.doubt:
            yield f"Records of {topic} may be misread. {table.doubt}"
