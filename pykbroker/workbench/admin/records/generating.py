"""The operation that writes random records. It imports the generator in a thread, when it is first needed."""

from collections.abc import Iterable, Iterator
from functools import cache, partial
from itertools import batched
from typing import Any
from zlib import crc32

import trio

from pykbroker.text import words
from pykbroker.text.duration import milliseconds
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.records.appending import send_all
from pykbroker.workbench.admin.records.destination import OwnTopic, in_waiting_thread, log_warning
from pykbroker.workbench.admin.records.loading import limits_of
from pykbroker.workbench.admin.records.sending import Batch, Target
from pykbroker.workbench.admin.records.types import rules_of, topic_types
from pykbroker.workbench.admin.sql.topics import Topics
from pykbroker.workbench.admin.topics import describe_topics, no_such_topic
from pykbroker.workbench.loading.content import Rows
from pykbroker.workbench.serde.encoders import Choice, encoders_for_rows
from pykbroker.workbench.serde.framing import SchemaKey
from pykbroker.workbench.serde.options import KIT, ReadOptions
from pykbroker.workbench.serde.record import NewRecord, Record

_PIECE_RECORDS = 5000


@operation
async def generate(
    cluster: Cluster,
    topic: str,
    rules: dict[str, str] | None = None,
    count: int = 10,
    key: str | None = None,
    seed: int | None = None,
    over: str | None = None,
    schema: str | None = None,
    key_schema: str | None = None,
    message: str | None = None,
    key_message: str | None = None,
) -> int:
    """Writes `count` random records, as `pykbroker generate` does, and returns their number.

    `rules` has a rule for each field, such as {"id": "c-{n}", "amount": "1.00..99.99"}. With a schema, no rule is
    needed. `key` names the field that holds the record key. `over` spreads the timestamps and {now} over a past
    duration, such as "2h". The default `seed` derives from the topic's name and its first {n}, so a test gets the same
    records in each run, and other ones in a second call.

    `schema`, `key_schema`, `message`, `key_message` and the project's declarations apply as in `produce`.
    A rule that cannot work is rejected before the first write."""
    if count < 1:
        raise ValueError(f"`count` must be 1 or more, not {count}")
    span = None if over is None else milliseconds(over)
    if over is not None and not span:
        raise ValueError(f"`over` must be a duration, such as 90s, 2h or 7d, not {over!r:.40}")
    described = (await describe_topics(cluster, [topic])).get(topic)
    offsets = [(own.start, own.end) for own in described.offsets.values()] if described else []
    declared, (_, now) = rules_of(cluster, topic), await limits_of(cluster, topic)

    def content() -> Rows:
        from pykbroker.workbench.admin.records.decoded import OwnSchemas
        from pykbroker.workbench.generating.generator import Generator, Recipe, first_number

        first = first_number(offsets)
        own_seed = crc32(f"{topic} {first}".encode(errors="replace")) if seed is None else seed
        recipe = Recipe(rules or {}, own_seed, count, key, first, span)
        choices = Choice(schema, message), Choice(key_schema, key_message)
        encoders = encoders_for_rows(OwnSchemas(cluster, topic), declared, *choices, ReadOptions(), has_keys=bool(key))
        return Generator(recipe, encoders, partial(_keys_of, cluster), KIT, lambda: now).content(declared)

    return await _Topic(cluster, topic).fill(await in_waiting_thread(content), partial(log_warning, topic))


def _keys_of(cluster: Cluster, topic: str) -> list[Any]:
    from pykbroker.workbench.admin.records.decoded import KnownSchemas, registered_schemas
    from pykbroker.workbench.generating.topic_keys import live_keys
    from pykbroker.workbench.serde.decoding import Decoded, decode

    run, topics = trio.from_thread.run, Topics(cluster)
    if topic not in run(topics.names):
        raise ValueError(run(no_such_topic, cluster, topic))
    run(topics.begin, [topic])
    declared = run(topic_types, cluster, topic).key

    def records() -> Iterator[Record]:
        while rows := run(topics.take, topic):
            yield from map(Record._make, rows)

    @cache
    def known(key: SchemaKey) -> KnownSchemas:
        return run(registered_schemas, cluster, topic, [key])

    def decoded(record: Record) -> Decoded:
        return decode(record.key, record.headers, lambda key: known(key).schema(key), is_key=True, declared=declared)

    return live_keys(records(), decoded)


class _Topic(OwnTopic):
    """Writes the records in pieces, so that memory does not grow with their number."""

    _written = 0

    def write(self, records: Iterable[NewRecord]) -> int:
        try:
            for piece in batched(records, _PIECE_RECORDS, strict=False):
                self._written = super().write(piece)
        except ValueError as error:
            raise ValueError(f"{error}; {words.count(self._written, 'record')} written") from None
        return self._written

    async def _send(self, target: Target, records: list[NewRecord], batches: list[Batch]) -> int:
        return await send_all(self._cluster, target, records, batches, lambda _: None, self._written)
