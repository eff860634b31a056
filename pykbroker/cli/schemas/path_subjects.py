"""Finds the subjects that JSON Schema files got when their whole folder was registered.

Such a subject is the file's path in that folder. A file that is given alone does not show where the folder began.
"""

import json
from collections.abc import Callable

from pykbroker.cli.schemas.checking import subjects_of_path
from pykbroker.cli.schemas.doubts import is_same_type
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.transfer.calls import Call
from pykbroker.workbench.registry.transfer.files import Entry
from pykbroker.workbench.registry.transfer.responses import saved_schema
from pykbroker.workbench.schemas.base import JSON
from pykbroker.workbench.serde.saved_schema import SavedSchema


def with_registered_subjects(
    call: Call, entries: list[Entry], known: Callable[[], list[str]], *, only_imports: bool
) -> list[Entry]:
    """Gives each file the subject under which the registry has it. `known` lists all subjects. Raises RegistryError."""
    imported = {subject for entry in entries for subject in entry.references.values()}
    renamed: dict[str, str] = {}
    result = []
    for entry in entries:
        subject, is_imported = entry.subject, entry.subject in imported
        is_open = entry.lacks_folder and entry.content.type == JSON and not entry.is_mapped
        # A file that is named after a topic has that subject in every folder.
        if is_open and (
            is_imported or not (only_imports or subject.endswith(("-key", "-value")) or subject in known())
        ):
            subject = _registered_subject(call, entry, known(), is_imported=is_imported)
        renamed[entry.subject] = subject
        references = {name: renamed[target] for name, target in entry.references.items()}
        result.append(entry._replace(subject=subject, references=references))
    return result


def _registered_subject(call: Call, entry: Entry, known: list[str], *, is_imported: bool) -> str:
    """Returns the end of the file's path that has its schema. For an import, an earlier version of it counts too."""
    paths = [subject for subject in subjects_of_path(entry.path, known) if subject.endswith(entry.path.name)]
    if paths == [entry.subject]:
        return entry.subject
    paths.sort(key=lambda subject: subject != entry.subject)
    latest = [saved_schema(call("GET", path_of("subjects", subject, "versions", "latest"))) for subject in paths]
    fitting = [version for version in latest if _is_unchanged(entry, version)]
    fitting += [version for version in latest if is_imported and is_same_type(entry, version)]
    return fitting[0].subject if fitting else entry.subject


def _is_unchanged(entry: Entry, version: SavedSchema) -> bool:
    try:
        return bool(json.loads(version.text) == json.loads(entry.content.text))
    except ValueError:  # the subject has another format
        return False
