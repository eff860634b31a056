"""The endpoints that read records. Two are POST only because their arguments can be too long for a query.

A text search matches the records as they are shown. A value above 4 kB is decoded only when its record is
opened. The page then shows 20 kB, or more on request, but it downloads and copies the whole value.
"""

import time
from functools import partial
from importlib import import_module
from typing import NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.records import saved_schemas
from pykbroker.workbench.admin.records.decoded import (
    MAX_DECODED_BYTES,
    Given,
    filtered_step,
    with_decoded,
    with_typed_key,
)
from pykbroker.workbench.admin.records.found import whole_record
from pykbroker.workbench.admin.records.reader import COMMITTED
from pykbroker.workbench.admin.records.search import MAX_STEP_WORK, NoSuchTopic, Search, Step, step
from pykbroker.workbench.admin.schemas import has_registry
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.filtering.notice import Notice
from pykbroker.workbench.serde.options import PAGE
from pykbroker.workbench.serde.position import OffsetChanges
from pykbroker.workbench.serde.record import SentBytes
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.schema_file import parse_given, read_schema_file
from pykbroker.workbench.serde.type_codecs.windows import shown_key
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.topics.describing import metadata_of
from pykbroker.workbench.web.messages import Response

_MAX_RECORDS = 500
_MAX_PART_RECORDS = 5000  # of a saved file, from each broker; a search step also limits their bytes
_QUICK_STEP_WORK = 6 << 20


class SavedPart(NamedTuple):
    """A part of a file. While `left` is not 0, call again with this `low` and `high`, and append the `lines`.

    `notices` and `resolved` are as in the response of /api/records/find.
    """

    lines: str
    records: int
    low: dict[int, int]
    high: dict[int, int]
    left: int
    notices: list[Notice]
    resolved: list[str]


class CheckedSchema(NamedTuple):
    """`warnings` has the guesses about the file that may be wrong."""

    text: str
    warnings: list[str]


@endpoint("POST", "/api/records/find", public=True)
async def find_records(
    cluster: Cluster,
    topic: str,
    partition: int | None = None,
    key: SentBytes | bytes | None = None,
    text: str = "",
    at: str = "",
    utc_offset: int = 0,
    low: dict[int, int] | None = None,
    high: dict[int, int] | None = None,
    oldest_first: bool = False,
    limit: int = 50,
    cut: int = 4000,
    quick: bool = False,
    schema: str = "",
    key_schema: str = "",
    utc_offset_changes: OffsetChanges = (),
    where: str = "",
    key_type: str = "",
) -> Step:
    """Runs one step of a search for records, newest first. It changes nothing.

    `key` must be the whole key, as it is stored or as it is decoded. The key type encodes it.
    A key in base64 is compared only with the stored bytes.
    `text` may appear in the key, the value or a header, in upper or lower case, and with JSON's escapes.
    It is also found in the JSON of a key or value that has a schema.
    `where` filters by the fields of the decoded value, as in `customer.id = 7 and price > 10`.
    The search covers each partition from `low` to before `high`. Without `low` it starts `at` an offset, -10, 5m,
    14:00 or a date, in the zone `utc_offset` seconds east of UTC. For a zone with daylight saving time,
    `utc_offset_changes` lists pairs of a time in seconds since 1970 and the UTC offset from then on.

    A step does bounded work, a tenth of it if `quick`, and so may end with fewer than `limit` records. To continue,
    pass the response's `low` as `high`; with `oldest_first`, its `high` as `low`.

    Keys, values and headers end after `cut` bytes. `schema` and `key_schema` are for Avro that names no known schema.
    `key_type` is a type of `pykbroker consume --key-type`, but not a file (default: the project's).
    """
    if not (1 <= limit <= _MAX_RECORDS and 0 <= cut <= MAX_DECODED_BYTES):
        raise ValueError(f"limit must be from 1 to {_MAX_RECORDS}, and cut from 0 to {MAX_DECODED_BYTES}")
    position = _position(at, utc_offset, utc_offset_changes)
    given = await (await Given.of(key_schema, schema)).for_topic(cluster, topic, key_type)
    search = Search(topic, partition, None, text, position, low, high, oldest_first, limit, cut)
    search = await _with_key(cluster, search._replace(work=_QUICK_STEP_WORK if quick else MAX_STEP_WORK), key, given)
    result = await filtered_step(cluster, search, where, given)
    return result._replace(records=await with_decoded(cluster, topic, result.records, given))


@endpoint("GET", "/api/records/value")
async def record_value(cluster: Cluster, topic: str, partition: int, offset: int) -> Response:
    """Returns all bytes of one record's value."""
    result = await step(cluster, Search(topic, partition, low={partition: offset}, high={partition: offset + 1}))
    _need_leaders(cluster, result)
    if not result.records or (value := result.records[0].value) is None:
        raise LookupError(f"partition {partition} of {topic} has no value at offset {offset}")
    return Response(200, value.data, "application/octet-stream", (("Content-Disposition", "attachment"),))


@endpoint("POST", "/api/records/save", public=True)
async def save_records(
    cluster: Cluster,
    topic: str,
    partition: int | None = None,
    key: SentBytes | bytes | None = None,
    text: str = "",
    at: str = "",
    utc_offset: int = 0,
    low: dict[int, int] | None = None,
    high: dict[int, int] | None = None,
    utc_offset_changes: OffsetChanges = (),
    where: str = "",
    schema: str = "",
    key_schema: str = "",
    key_type: str = "",
) -> SavedPart:
    """Returns a part of a file for `pykbroker load`, with the committed records that /api/records/find would find."""
    given = await (await Given.of(key_schema, schema)).for_topic(cluster, topic, key_type)
    search = Search(topic, partition, None, text, _position(at, utc_offset, utc_offset_changes), low, high)
    search = await _with_key(cluster, search, key, given)
    search = search._replace(oldest_first=True, limit=_MAX_PART_RECORDS, is_limit_per_broker=True)
    result = await filtered_step(cluster, search, where, given)
    _need_leaders(cluster, result)
    records = [record for record in result.records if record.transaction in (None, COMMITTED)]
    notices = list(result.notices)
    head = await _head(cluster, topic, await _schemas(cluster, search, result, notices)) if low is None else ""
    lines = await in_thread(lambda: "".join(map(saved_topic.record_line, map(whole_record, records))))
    end = "" if result.left else saved_topic.END_LINE
    rest = result.high, high or result.end, result.left
    return SavedPart(head + lines + end, len(records), *rest, notices, result.resolved)


@endpoint("POST", "/api/records/check_schema")
async def check_schema(_: Cluster, content: bytes) -> CheckedSchema:
    """Returns the text of an Avro schema file in any encoding, or an error that says what is wrong with it."""
    warnings: list[str] = []

    def check() -> str:
        file = read_schema_file(content, warnings.append, ".avsc")
        if text := (file.body or file.text).strip():
            parse_given(text)
        return text

    return CheckedSchema(await in_thread(check), warnings)


async def _with_key(cluster: Cluster, search: Search, key: bytes | None, given: Given) -> Search:
    if not isinstance(key, SentBytes) or key.is_base64:
        return search._replace(key=key)
    if not (declared := given.types.key):
        return await with_typed_key(cluster, search, bytes(key), given)
    if declared.window and declared.has_schema_id:
        return await with_typed_key(cluster, search, await in_thread(partial(shown_key, declared.window, key)), given)

    def encode() -> bytes:
        from pykbroker.workbench.serde.schema_records import stored_key

        return stored_key(declared, key, PAGE)

    return search._replace(key=await in_thread(encode))


def _position(at: str, utc_offset: int, changes: OffsetChanges) -> tuple[str, float, int, OffsetChanges] | None:
    return (at, time.time(), utc_offset, changes) if at.strip() else None


def _need_leaders(cluster: Cluster, result: Step) -> None:
    if result.absent and cluster.other_brokers:
        advice = "use the page of its leader, or `pykbroker save`"
        raise BrokerUnavailable(f"this node does not lead partition {result.absent[0]}: {advice}")
    if result.absent:
        raise BrokerUnavailable(f"the leader of partition {result.absent[0]} does not respond")


async def _schemas(cluster: Cluster, search: Search, first: Step, notices: list[Notice]) -> list[SavedSchema]:
    """Searches ahead, because the first part of a file has the schemas of all parts. Appends to `notices`."""
    uses = await saved_schemas.uses_in(list(map(whole_record, first.records)))
    if first.left and await has_registry(cluster):
        await in_thread(lambda: import_module("pykbroker.workbench.admin.records.schema_uses"))
        from pykbroker.workbench.admin.records.schema_uses import add_uses

        rest = search._replace(low=first.high, high=search.high or first.end)
        if not await add_uses(cluster, rest, uses) and uses.samples:
            notices.append(Notice("The file may lack the schemas of the newest records. `pykbroker save` saves all."))
    return await saved_schemas.exported(cluster, search.topic, uses, lambda text: notices.append(Notice(text)))


async def _head(cluster: Cluster, name: str, schemas: list[SavedSchema]) -> str:
    if (topic := await cluster.brokers.call_any(metadata_of, name)) is None:
        raise NoSuchTopic(name)
    own = {config.name: config.value for config in topic.configs if config.is_own and config.value is not None}
    return saved_topic.head_line(name, topic.partitions, own, schemas)
