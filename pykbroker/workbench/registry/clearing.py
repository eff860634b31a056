"""Empties the registry between tests, although serializers and deserializers remember its ids.

Each id moves to a softly deleted version of one subject. So it stays readable and is not reused, and the versions of
the other subjects start at 1 again.
"""

from itertools import count
from typing import Final

from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.call import Decision
from pykbroker.workbench.registry.content import Reference
from pykbroker.workbench.registry.records import CONFIG, MODE, Key, Version, schema_record
from pykbroker.workbench.registry.state import State

CLEARED: Final = "_cleared"


def clear(state: State) -> Decision:
    versions = [version for name in state.subject_names() for version in state.versions(name, deleted=True)]
    homes = {(version.context, version.id): version for version in versions if _is_cleared(version)}
    numbers = count(max((home.version for home in homes.values()), default=0) + 1)
    moved = []
    for version in versions:
        if (version.context, version.id) not in homes:
            subject = subjects.join(version.context, CLEARED)
            moved.append(version._replace(subject=subject, version=next(numbers), is_deleted=True))
            homes[version.context, version.id] = moved[-1]

    def redirected(context: str, reference: Reference) -> Reference:
        if (target := state.find(subjects.within(context, reference.subject), reference.version, deleted=True)) is None:
            return reference
        home = homes[target.context, target.id]
        return reference._replace(subject=home.subject, version=home.version)

    records = []
    for version in moved:
        content = version.content
        references = tuple(redirected(version.context, reference) for reference in content.references)
        former_guid = content.guid() if references else ""  # a GUID depends on the references
        records.append(
            schema_record(version._replace(content=content._replace(references=references), former_guid=former_guid))
        )
    keys = [version.key for version in versions if not _is_cleared(version)]
    keys += [*(Key(CONFIG, name) for name in state.configs), *(Key(MODE, name) for name in state.modes)]
    return Decision(None, records + [record for key in keys for record in state.tombstones(key)])


def _is_cleared(version: Version) -> bool:
    return version.is_deleted and subjects.split(version.subject)[1] == CLEARED
