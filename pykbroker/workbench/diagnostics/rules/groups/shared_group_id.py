"""Two applications use the same group.id, so each gets only a part of the records."""

import re
from itertools import combinations, islice

from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.rules.groups.stable_groups import StableGroups
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

_AFTER = 10.0
_ROLLING_UPDATE = 60.0  # seconds for which old and new subscriptions may coexist
_MAX_COMPARED_MEMBERS = 12
_MAX_ID_LENGTH = 100


class SharedGroupId(Rule):
    CAUSED_BY = ("dead_member", "unnoticed_topic")

    def __init__(self) -> None:
        self._groups = StableGroups(_unrelated_members)

    def sweep(self, view: View) -> Findings:
        return [finding for _, finding in self._groups.findings(view)]


def _unrelated_members(group: GroupView, view: View) -> Finding | None:
    kinds = {(_words_of(member.client), member.topics): member for member in group.members if member.partitions}
    entries = [
        (key[0], member, {tp.topic for tp in member.partitions})
        for key, member in islice(kinds.items(), _MAX_COMPARED_MEMBERS)
    ]
    for (own_words, member, own_topics), (other_words, other, other_topics) in combinations(entries, 2):
        split = own_topics & other_topics
        if not split:
            continue
        if own_words and other_words and own_words.isdisjoint(other_words):
            sign, after = words.names([member.client, other.client]), _AFTER
        elif member.topics and other.topics and member.topics != other.topics:
            sign, after = f"only some members subscribe to {words.names(member.topics ^ other.topics)}", _ROLLING_UPDATE
        else:
            continue
        text = (
            f"Group {words.name(group.name)} is probably used by two applications ({sign}), so each gets only a part "
            f"of {words.names(split)}. Give each application its own group.id."
        )
        return Finding(group.name, text, group=group.name, topic=min(split), after=after)
    return None


def _words_of(client_id: str) -> frozenset[str]:
    """Returns the words of a client.id, without counters, very short words and random hexadecimal parts."""
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", client_id[:_MAX_ID_LENGTH]).lower()
    parts = (part.rstrip("0123456789") for part in re.split(r"[\W_]+", spaced))
    return frozenset(part for part in parts if len(part) > 2 and part.isalpha() and part.strip("abcdef"))
