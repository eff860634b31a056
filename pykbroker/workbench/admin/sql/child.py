"""The program that runs one query. Its argument is its temporary folder.

A message is a pickle after its length. The parent sends a Query, or the name of a topic whose columns it wants. The
child sends (name, arguments): a call of a method of topics.Topics, which gets a response, or finally RESULT or FAILURE.
"""

import os
import pickle
import shutil
import struct
import sys
import threading
import traceback
from collections.abc import Collection, Iterator
from itertools import islice
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.sql.model import Column, QueryError, TableSummary

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.base import Schema
    from pykbroker.workbench.serde.data_types import TopicTypes
    from pykbroker.workbench.serde.framing import SchemaKey

LENGTH: Final = struct.Struct(">Q")
RESULT, FAILURE = "result", "failure"


class Query(NamedTuple):
    """With `is_native`, the result has Python's values instead of their JSON forms."""

    text: str
    parameters: Any
    skip_undecodable: bool
    max_rows: int
    max_memory: int
    is_native: bool


class Rows(NamedTuple):
    """`is_cut` is true if the query has more rows than these."""

    columns: list[Column]
    rows: list[list[Any]]
    is_cut: bool
    tables: list[TableSummary]


def framed(message: object) -> bytes:
    data = pickle.dumps(message, pickle.HIGHEST_PROTOCOL)
    return LENGTH.pack(len(data)) + data


class _Parent:
    """The Source of the query."""

    def __init__(self, folder: Path) -> None:
        # The pipes are moved away from descriptors 0 and 1. On Windows a pending read of descriptor 0 can block the
        # loading of a DLL, and printed text must not reach the parent.
        incoming, self._outgoing = os.dup(0), os.dup(1)
        with open(os.devnull, "r+b") as nothing:
            os.dup2(nothing.fileno(), 0)
            os.dup2(nothing.fileno(), 1)
        self._messages: SimpleQueue[bytes] = SimpleQueue()
        self.listener = threading.Thread(target=self._listen, args=(incoming, folder), name="listener")
        self.listener.start()

    def _listen(self, incoming: int, folder: Path) -> None:
        """Ends this process when the pipe closes. The parent has then been killed, and cannot clean up."""
        with open(incoming, "rb") as pipe:
            while len(head := pipe.read(LENGTH.size)) == LENGTH.size:
                if len(data := pipe.read(size := LENGTH.unpack(head)[0])) == size:
                    self._messages.put(data)
        shutil.rmtree(folder, ignore_errors=True)
        shutil.rmtree(folder, ignore_errors=True)  # the query may have created a file meanwhile
        os._exit(1)

    def receive(self) -> Any:
        return pickle.loads(self._messages.get())

    def send(self, name: str, *arguments: object) -> None:
        try:
            with open(self._outgoing, "wb", closefd=False) as pipe:
                pipe.write(framed((name, arguments)))
        except OSError:  # the parent has been killed
            self.listener.join()

    def _call(self, name: str, *arguments: object) -> Any:
        self.send(name, *arguments)
        return self.receive()

    def topics(self) -> Collection[str]:
        return list(self._call("names"))

    def read(self, topics: list[str]) -> Iterator[list[Record]]:
        self._call("begin", topics)
        new = tuple.__new__  # twice as fast as the constructor
        for topic in topics:
            while (rows := self._call("take", topic)) is not None:
                if rows:
                    yield [new(Record, row) for row in rows]

    def hidden(self, topic: str) -> int:
        return int(self._call("hidden", topic))

    def types(self, topic: str) -> TopicTypes:
        types: TopicTypes = self._call("types", topic)
        return types

    def schema(self, subject: str, key: SchemaKey) -> Schema:
        schema: Schema = self._call("schema_texts", subject, key).cache().schema(key)
        return schema

    def version(self, subject: str, number: int) -> int:
        return int(self._call("version", subject, number))

    def latest_schema(self, subject: str) -> Schema | None:
        texts = self._call("latest_texts", subject)
        return None if texts is None else texts.cache().schema(texts.schemas[0][0])


def _run(parent: _Parent, folder: Path) -> object:
    from pykbroker.workbench.sql import engine, values

    if isinstance(query := parent.receive(), str):
        return engine.columns_of(parent, query, folder=folder)
    options = {"skip_undecodable": query.skip_undecodable, "max_memory": query.max_memory}
    with engine.run_query(parent, query.text, query.parameters, folder=folder, **options) as result:
        first = islice(result.rows, query.max_rows)
        rows = [list(row if query.is_native else map(values.json_value, row)) for row in first]
        return Rows(result.columns, rows, next(result.rows, None) is not None, result.tables)


def main() -> None:
    """Sends the outcome. The parent then kills this process."""
    parent = _Parent(folder := Path(sys.argv[1]))
    try:
        parent.send(RESULT, _run(parent, folder))
    except QueryError as error:
        parent.send(FAILURE, type(error)(str(error)))
    except Exception:  # the parent raises it, because the standard error of this process may reach no one
        parent.send(FAILURE, RuntimeError(f"The query's process has failed:\n{traceback.format_exc()}"))
    parent.listener.join()
