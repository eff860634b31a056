"""Rejects records that consumers may misread, because their file lacks their schemas, as a dump does.

The target's registry may have given a record's id to another schema, or may do so later.
"""

from collections.abc import Collection, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from pykbroker.text import words
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.transfer.frames import Use, Uses
from pykbroker.workbench.serde.framing import FRAME_BYTES, framed
from pykbroker.workbench.serde.options import FrontEnd
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic

if TYPE_CHECKING:
    from pykbroker.workbench.loading.destination import Lookups
    from pykbroker.workbench.registry.transfer.calls import Call

_MAX_LONGS: Final = 50  # whose first bytes are looked up as ids, because each costs requests
_LONG_BYTES: Final = 8


class ForeignIds:
    """Let all records pass, and call check(). `missing` then has the ids of a saved topic that have no schema."""

    def __init__(self, saved: SavedTopic, topic: str, front_end: FrontEnd, typed_roles: Collection[str]) -> None:
        self._saved, self._topic, self._front_end, self._typed_roles = saved, topic, front_end, typed_roles
        self._stated = {number for number, _ in saved.origin.guids}
        self._known = {key for own in saved.schemas if not own.is_earlier for key in (own.id, own.guid)}
        self._known.update(saved.encoded.ids)
        self._uses = Uses()
        self._firsts: dict[Use, NewRecord] = {}  # the first record of each use
        self.missing: set[str] = set()

    def passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        known = {framed(key, b"") for key in self._known if isinstance(key, int) and key >= 0}
        uses, firsts, stated = self._uses, self._firsts, self._stated
        for record in records:
            value, key = record.value, record.key
            if (
                record.headers
                or (value and (value[0] < 2 or len(value) == _LONG_BYTES) and value[:FRAME_BYTES] not in known)
                or (key and key[0] < 2 and (stated or len(key) != _LONG_BYTES) and key[:FRAME_BYTES] not in known)
            ):
                uses.add((record,))
                if len(uses.samples) > len(firsts):
                    firsts.update({use: record for use in uses.samples if use not in firsts})
            yield record

    def check(self, lookups: Lookups) -> None:
        """Raises ValueError unless each id has the dump's GUID here, or this cluster still has its first record."""
        for role in self._saved.encoded.plain_roles:
            self._check_plain(role, lookups)
        uses = self._uses
        likely = [own for own in uses.samples if self._is_likely(own) and own.key not in self._known]
        longs = [own for own in likely if uses.may_be_numbers(own) and not uses.are_numbers(own)]
        suspects = [own for own in likely if not uses.may_be_numbers(own)] + longs[:_MAX_LONGS]
        doubts = lookups.with_registry(partial(self._doubts, suspects)) if suspects else {}
        for use, doubt in doubts.items():
            if not lookups.holds(self._saved.name, record := self._firsts[use]):
                message = (
                    f"the {use.role} has the schema id {use.key}, {doubt}, so consumers may misread it. No record was "
                    "written. `pykbroker save` with --registry copies the schemas too. To load the ids as they are, "
                    f"use {self._front_end.option('no_schemas')}"
                )
                raise ValueError(record.explain(message))

    def _is_likely(self, use: Use) -> bool:
        """A declared type explains the first bytes. Otherwise an id with a GUID in the dump always counts."""
        return use.is_in_header or (use.role not in self._typed_roles and (use.is_likely or use.key in self._stated))

    def _doubts(self, suspects: list[Use], call: Call) -> dict[Use, str]:
        """Returns the ids that the registry does not confirm, each with the reason."""
        from pykbroker.workbench.registry.transfer.guids import guid_of

        doubts, failure = {}, None
        for use in suspects:
            stated = {guid for number, guid in self._saved.origin.guids if number == use.key}
            try:
                here = None if failure else guid_of(call, use.key, f"{self._topic}-{use.role}")
            except RegistryError as error:  # further calls might each wait for a timeout
                here, failure = None, error
            if here:
                if here != use.key and stated != {here}:
                    doubts[use] = f"which {'means' if stated else 'may mean'} another schema in this registry"
            elif stated or not self._uses.may_be_numbers(use):  # a Long can start like an id
                if self._saved.is_dump:
                    doubts[use] = f"which cannot be looked up ({failure})" if failure else "which this registry lacks"
                else:  # `save` has found no schema for it either
                    self.missing.add(str(use.key))
        return doubts

    def _check_plain(self, role: str, lookups: Lookups) -> None:
        """Raises ValueError if the topic has a subject for data that the dump's tool may have decoded."""
        from pykbroker.workbench.registry.rest import path_of
        from pykbroker.workbench.registry.transfer.calls import NoRegistry, find

        subject = f"{self._topic}-{role}"
        try:
            if not lookups.with_registry(lambda call: find(call, "GET", path_of("subjects", subject, "versions"))):
                return
            problem = f"the registry has {words.name(subject)}, whose deserializers cannot read plain JSON"
        except NoRegistry:
            return
        except RegistryError as error:
            problem = f"the subject {words.name(subject)} cannot be looked up ({error})"
        raise ValueError(
            f"the dump's {role}s may have been decoded, and {problem}. No record was written. To encode them, declare "
            "the topic, and add that schema to your project's `schemas`. To load them as they are, use "
            f"{self._front_end.option('no_schemas')}"
        )
