"""Selects the topics to delete by globs, and explains what a purge does. Sans-I/O."""

from collections.abc import Iterable

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden
from pykbroker.text.globs import Selection, select


def select_topics(globs: str, names: Iterable[str]) -> Selection:
    """Selects by a list of globs, but leaves out the topics that the brokers, the registry and projects need."""
    return select(globs, (name for name in names if not is_hidden(name) and name != SCHEMAS_TOPIC), is_for_topics=True)


def purge_warnings(name: str, *, is_compacted: bool, has_open_transaction: bool) -> list[str]:
    """Returns the side effects of deleting all records of a topic, up to its high watermarks."""
    warnings = []
    if is_compacted:
        warnings.append(f"{name} is compacted. Its consumers get no tombstones, so they keep the keys that they have.")
    if has_open_transaction:
        warnings.append(
            f"{name} has an open transaction, whose records so far are deleted too. If it commits, consumers get only "
            "its later records."
        )
    return warnings
