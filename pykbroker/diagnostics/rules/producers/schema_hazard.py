"""A new version of a schema passes the compatibility check, but changes the meaning of existing records."""

from pykbroker.diagnostics.events.schemas import SchemaHazard
from pykbroker.diagnostics.rule import Rule, Said, Sentence
from pykbroker.diagnostics.view import View
from pykbroker.text import words

_LASTS = 900.0
_MAX_TEXT_LENGTH = 500


class SchemaHazardRule(Rule):
    HAPPENINGS = (SchemaHazard,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, SchemaHazard)
        subject, previous, version, change = happening
        change = "".join(letter if letter.isprintable() else "?" for letter in change[:_MAX_TEXT_LENGTH])
        text = (
            f"Version {version} of subject {words.name(subject)} was accepted, but it misreads records that were "
            f"written with version {previous}. {change[:1].upper()}{change[1:]}"
        )
        topic, _, part = subject.rpartition("-")
        yield Sentence(happening, text, topic=topic if part in ("key", "value") else None, lasts=_LASTS)
