"""A new version of a schema passes the compatibility check, but changes the meaning of existing records."""

from pykbroker.events.schemas import SchemaHazard
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_EPISODE_SECONDS = 900.0
_MAX_TEXT_LENGTH = 500


class SchemaHazardRule(Rule):
    EVENTS = (SchemaHazard,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SchemaHazard)
        subject, previous, version, change = event
        change = "".join(letter if letter.isprintable() else "?" for letter in change[:_MAX_TEXT_LENGTH])
        text = (
            f"Version {version} of subject {words.name(subject)} was accepted, but it misreads records that were "
            f"written with version {previous}. {change[:1].upper()}{change[1:]}"
        )
        topic, _, part = subject.rpartition("-")
        yield Finding(event, text, topic=topic if part in ("key", "value") else None, lasts=_EPISODE_SECONDS)
