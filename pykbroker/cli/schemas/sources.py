"""Gets schemas for produce and consume: from a registry's REST API, or else by replaying `_schemas` through Kafka."""

from abc import ABC, abstractmethod
from argparse import Namespace
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any
from urllib.parse import urlencode

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka, describe
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas import location
from pykbroker.cli.schemas.rest import Client, Unreachable
from pykbroker.cli.schemas.retries import MAX_WAIT_SECONDS
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.client.offsets import END, START, Offsets, list_offsets
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.rest import decide, path_of
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.schemas.base import Schema
from pykbroker.workbench.serde.schema_cache import MAX_REFERENCED_SCHEMAS, Place, SchemaCache, SchemaTexts, StoredSchema

_NO_TEXTS = SchemaTexts()


class SchemaReader(ABC):
    """Fetches schemas with their references, and caches them. `found` has those that exist, even invalid ones."""

    def __init__(self) -> None:
        self._caches: dict[str, SchemaCache] = {}
        self.found: set[Place] = set()

    @abstractmethod
    def get(self, path: str, **query: bool | str) -> Any:
        """Returns all pages of the response to a GET. Raises RegistryError for an unknown schema or subject."""

    def schema(self, place: Place, subject: str) -> Schema:
        """Returns a parsed schema. `subject` selects the context of an id, as in deserializers. Raises SchemaError."""
        if subject not in self._caches:
            self._caches[subject] = SchemaCache(partial(self._stored, subject))
        return self._caches[subject].schema(place)

    def texts(self, places: Sequence[Place], subject: str, known: SchemaTexts = _NO_TEXTS) -> SchemaTexts:
        """Adds schemas and their references after the `known` ones. Raises RegistryError or SchemaError."""
        stored, pending = dict(known.schemas), list(places)
        while pending and len(stored) <= MAX_REFERENCED_SCHEMAS:  # the parser reports a missing reference
            if (place := pending.pop()) not in stored:
                stored[place] = self._stored(subject, place)
                pending += [(reference.subject, reference.version) for reference in stored[place].references]
        return SchemaTexts(tuple(stored.items()))

    def _stored(self, subject: str, place: Place) -> StoredSchema:
        response = self.response(subject, place)
        self.found.add(place)
        stored, context = StoredSchema.of(response), subjects.context_of(str(response.get("subject")))
        references = (ref._replace(subject=subjects.within(context, ref.subject)) for ref in stored.references)
        return stored._replace(references=tuple(references))

    def response(self, subject: str, place: Place) -> Any:
        if isinstance(place, tuple):
            return self.get(path_of("subjects", place[0], "versions", place[1]), deleted=True)
        if isinstance(place, str):
            return self.get(path_of("schemas", "guids", place))
        try:
            return self.get(path_of("schemas", "ids", place), subject=subject)
        except RegistryError:  # retry without `subject`, which is only guessed from the topic's name
            return self.get(path_of("schemas", "ids", place))


class Source(SchemaReader):
    """A registry, which is read-only without a URL. Raises Failure if the registry cannot be read.

    The retries of a request wait for at most `max_wait` seconds in all.
    """

    def __init__(
        self, kafka: Kafka, options: Namespace, response_timeout: float, max_wait: float = MAX_WAIT_SECONDS
    ) -> None:
        super().__init__()
        self._kafka = kafka
        self._client: Client | None = None
        self._state = State()
        self._replayed: Offsets = {}
        with suppress(location.NoRegistry):  # without a registry URL, the topic _schemas is read instead
            registry = location.find(options, kafka.config, kafka)
            self._client = Client(registry, options.timeout, response_timeout, max_wait=max_wait)

    @property
    def has_url(self) -> bool:
        return self._client is not None

    def report_cut_lists(self, report: Callable[[str], object]) -> None:
        """Passes the message about a list that may be incomplete to `report`, instead of printing a warning."""
        if self._client is not None:
            self._client.on_cut_list = report

    def close(self) -> None:
        if self._client is not None:
            self._client.close()

    def get(self, path: str, **query: bool | str) -> Any:
        if self._client is not None:
            return self._client.call("GET", path, **query)
        if not self._replayed:  # an empty registry would return empty lists
            self._catch_up()
        try:
            return decide(self._state, "GET", path, urlencode(query)).body
        except RegistryError:
            self._catch_up()
        return decide(self._state, "GET", path, urlencode(query)).body

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        """Works like get(), for any method."""
        if method == "GET":
            return self.get(path, **query)
        if self._client is None:
            raise Unreachable("the cluster's registry is not known: give --registry URL")
        return self._client.call(method, path, body, **query)

    def _catch_up(self) -> None:
        try:
            topics = topic_facts.find(self._kafka, [SCHEMAS_TOPIC])
            if not topics:
                raise location.NoRegistry("the topic does not exist")
            self._replay(list_offsets(self._kafka, topic_facts.chosen(topics.values()), END))
        except (Failure, ClientError) as error:
            kind = location.NoRegistry if isinstance(error, location.NoRegistry) else Failure
            raise kind(
                f"no schemas can be read from {SCHEMAS_TOPIC} ({describe(error)}): give --registry URL"
            ) from None

    def _replay(self, ends: Offsets) -> None:
        if ends == self._replayed:
            return
        with closing(Reader(self._kafka, ends, "read_uncommitted")) as reader:
            reader.assign(self._replayed or list_offsets(self._kafka, ends, START))
            while not reader.is_done:
                for record in reader.poll():
                    with suppress(ValueError):  # skip an invalid record, as the registries do
                        self._state.replay(record.key or b"", record.value, record.timestamp)
        self._replayed = ends
