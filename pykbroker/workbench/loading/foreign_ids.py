"""Checks the schema ids that records have although their file has no such schemas, as in a dump.

The target's registry may have given such an id to another schema, and consumers would then misread the records.
"""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from pykbroker.text import words
from pykbroker.workbench.registry.transfer.frames import Use, Uses
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.framing import FRAME_BYTES, framed
from pykbroker.workbench.serde.options import FrontEnd
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import KEY, VALUE
from pykbroker.workbench.serde.saved_topic import SavedTopic

if TYPE_CHECKING:
    from pykbroker.workbench.loading.destination import Lookups
    from pykbroker.workbench.registry.transfer.export import Meaning

_MAX_IDS: Final = 50  # that are looked up, because each costs requests
_LONG_BYTES: Final = 8


class ForeignIds:
    """Let all records pass, and call check(). Then report `warning`, if there is one."""

    def __init__(self, saved: SavedTopic, topic: str, front_end: FrontEnd, rules: WriteRules) -> None:
        self._saved, self._topic, self._front_end, self._rules = saved, topic, front_end, rules
        self._known = {key for own in saved.schemas if not own.is_earlier for key in (own.id, own.guid)}
        self._known.update(saved.encoded.ids)
        self._uses = Uses()
        self._firsts: dict[Use, NewRecord] = {}  # the first record of each use
        self._holds: bool | None = None
        self.warning = ""

    def passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        known = {framed(key, b"") for key in self._known if isinstance(key, int) and key >= 0}
        uses, firsts = self._uses, self._firsts
        for record in records:
            value, key = record.value, record.key
            if (
                record.headers
                or (value and (value[0] < 2 or len(value) == _LONG_BYTES) and value[:FRAME_BYTES] not in known)
                or (key and key[0] < 2 and len(key) != _LONG_BYTES and key[:FRAME_BYTES] not in known)
            ):
                uses.add((record,))
                if len(uses.samples) > len(firsts):
                    firsts.update({use: record for use in uses.samples if use not in firsts})
            yield record

    def check(self, lookups: "Lookups") -> None:
        """Raises ValueError if the registry has an id only for other topics, and the records are not from here."""
        uses = self._uses
        likely = [own for own in uses.samples if own.is_likely and own.key not in self._known]
        suspects = sorted((own for own in likely if not uses.are_numbers(own)), key=uses.may_be_numbers)[:_MAX_IDS]
        if not suspects:
            return
        from pykbroker.workbench.registry.transfer.export import meanings

        doubted = set()
        found = lookups.with_registry(lambda call: meanings(call, self._topic, suspects, uses))
        for use in suspects:
            meaning = found.get(use)
            fits = meaning is not None and meaning.fits
            if uses.may_be_numbers(use) and not fits:  # a Long can start like an id, so this is no reason to reject
                doubted |= {str(use.key)} if meaning else set()
                continue
            if meaning and self._is_foreign(use, meaning) and not self._is_held(use, lookups):
                raise ValueError(self._firsts[use].explain(self._rejection(use, meaning)))
            if not (fits and (self._saved.is_handwritten or self._is_held(use, lookups))):
                doubted.add(str(use.key))
        if doubted:
            self.warning = (
                f"the records seem to have schema ids ({words.names(doubted)}) whose schemas are not in the file. "
                "If the records come from another registry, consumers may misread them. `pykbroker save` and "
                "`pykbroker clone` copy the schemas, if you give them --registry"
            )

    def _is_held(self, use: Use, lookups: "Lookups") -> bool:
        """Returns whether this cluster has the file's records, as it has dead letters that are sent back."""
        if self._holds is None:
            record = self._firsts[use]
            is_stored = record.partition is not None and record.timestamp is not None and record.timestamp >= 0
            self._holds = is_stored and lookups.holds(self._saved.name, record)
        return self._holds

    def _is_foreign(self, use: Use, meaning: "Meaning") -> bool:
        """Returns whether each subject with the id is named after a topic that has nothing to do with the records."""
        from pykbroker.workbench.loading.dead_letters import source_candidates

        if isinstance(use.key, str) or not {self._rules.schema, self._rules.key_schema}.isdisjoint(meaning.subjects):
            return False  # a GUID means the same schema in every registry
        names, headers = (self._topic, self._saved.name), self._firsts[use].headers or ()
        related = {*names, *(source for name in names for source in source_candidates(name, headers))}
        return all((topic := _topic_of(own, meaning.names)) and topic not in related for own in meaning.subjects)

    def _rejection(self, use: Use, meaning: "Meaning") -> str:
        return (
            f"the {use.role} has the schema id {use.key}, whose schema is not in the file. In this registry that id "
            f"belongs to {words.names(set(meaning.subjects))}, so consumers would misread the records. No record was "
            "written. `pykbroker save` with --registry copies the schemas too. If the id is right here, use "
            f"{self._front_end.option('no_schemas')}"
        )


def _topic_of(subject: str, record_names: list[str]) -> str | None:
    """Returns the topic of a subject TOPIC-key, TOPIC-value or TOPIC-RECORD. Any topic may use another subject."""
    from pykbroker.workbench.registry.transfer.restore import original_subject, topic_of

    subject = original_subject(subject)
    return topic_of(subject) if subject.rpartition("-")[2] in (KEY, VALUE, *record_names) else None
