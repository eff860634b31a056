"""The Avro schemas that a schema registry keeps in the topic _schemas. The registry itself is never called."""

import json
from functools import partial
from typing import NamedTuple

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.records.found import FoundRecord
from pykbroker.admin.records.search import NoSuchTopic, Search, step
from pykbroker.pending import in_thread

_MAX_CACHED_BYTES = 32_000_000
_MAX_STEPS = 40  # for one request; the next request continues
Version = tuple[str, int]  # subject and version number


class _Schema(NamedTuple):
    text: str
    references: list[Version]


class Registry:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._reading = trio.Lock()
        self._start_over("")

    def _start_over(self, topic_id: str) -> None:
        self._topic_id, self._room = topic_id, _MAX_CACHED_BYTES
        self._read: dict[int, int] = {}
        self._schemas: dict[int | Version, _Schema] = {}

    async def schemas(self, ids: set[int]) -> dict[int, tuple[str, ...]]:
        """Returns the texts of each known schema: first those that it refers to, then its own."""
        async with self._reading:
            try:
                await self._catch_up()
            except NoSuchTopic:
                self._start_over("")
            return {number: tuple(dict.fromkeys(self._texts(number, set()))) for number in ids & self._schemas.keys()}

    async def _catch_up(self) -> None:
        for _ in range(_MAX_STEPS):
            result = await step(self._cluster, Search("_schemas", low=self._read, oldest_first=True, limit=500))
            if result.topic_id != self._topic_id:
                self._start_over(result.topic_id)
                continue
            await in_thread(partial(self._learn, result.records))
            self._read |= result.high
            if not result.left:
                return

    def _learn(self, records: list[FoundRecord]) -> None:
        for value in (record.value for record in records if record.value and record.value.size <= self._room):
            try:
                entry = json.loads(value.data)
                references = [(str(ref["subject"]), int(ref["version"])) for ref in entry.get("references") or ()]
                schema = _Schema(str(entry["schema"]), references)
                number, version = int(entry["id"]), (str(entry["subject"]), int(entry["version"]))
            except (ValueError, KeyError, TypeError, AttributeError, RecursionError, OverflowError):
                continue  # the topic also holds the registry's settings and deletions
            if entry.get("schemaType") in (None, "AVRO"):
                self._schemas[number] = self._schemas[version] = schema
                self._room -= value.size

    def _texts(self, name: int | Version, seen: set[int | Version]) -> list[str]:
        if name in seen or name not in self._schemas or len(seen) > 200:
            return []
        seen.add(name)
        schema = self._schemas[name]
        return [*(text for ref in schema.references for text in self._texts(ref, seen)), schema.text]
