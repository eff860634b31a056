"""A follower has removed records from its log, because an unclean election chose a leader that lacks them.

Only followers report this, for an hour: as an error if they know that the records were committed, or else as a warning.
The rule saved_records names the copy of the records, for as long as it exists.
"""

from pykbroker.events.replicas import ReplicaTruncated
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_REPORTED_FOR = 3600.0  # seconds


class UncleanElection(Rule):
    EVENTS = (ReplicaTruncated,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, ReplicaTruncated)
        if event.committed_end <= event.start:
            text = (
                f"This broker has deleted offsets {event.start} to {event.end - 1} of partition {event.partition} of "
                f"topic {words.name(event.topic)}, because broker {event.leader} lacks them and became the leader in "
                "an unclean election. They are not known to have been acknowledged, and writes in flight are normally "
                "dropped when all replicas crash. Check for missing records only if you use acks=0 or acks=1, or if "
                f"broker {event.leader} was out of sync or lost its power or its disk. This broker has saved a copy."
            )
            yield Finding((event.topic, "unconfirmed"), text, topic=event.topic, lasts=_REPORTED_FOR)
            return
        text = (
            f"Topic {words.name(event.topic)} has lost records. Broker {event.leader} became the leader of partition "
            f"{event.partition} in an unclean election, and lacks offsets {event.start} to {event.end - 1}, so this "
            "broker has deleted them too, after saving a copy. Load the copy, or produce them again. The log names "
            "each partition that lost records, and its copy."
        )
        yield Finding(event.topic, text, "error", topic=event.topic, lasts=_REPORTED_FOR)
