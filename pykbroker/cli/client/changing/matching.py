"""Resolves --match to names, and checks after a question that the same is selected. Repeated options add up."""

from argparse import Namespace
from collections.abc import Callable, Collection

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.text import words
from pykbroker.text.globs import Selection, select
from pykbroker.workbench.client import Client
from pykbroker.workbench.state.deleting import select_topics
from pykbroker.workbench.state.model import Topic
from pykbroker.workbench.state.previews import TopicBasis, outdated_topic


def topic_names(kafka: Client, options: Namespace) -> list[str]:
    """Returns the topics that the command names or matches. With --if-exists, there may be none."""
    if options.match is None:
        return list(topic_facts.find(kafka, options.names) if options.if_exists else options.names)
    topics = topic_facts.find(kafka)
    names, unmatched = _matching_topics(options, topics)
    for glob in unmatched:
        problem = _no_match(glob, "topic")
        if internal := select(glob, topics).names:
            problem = f"{glob!r} matches only {words.names(internal)}, and --match leaves out internal topics"
        if not options.if_exists:
            raise Failure(f"{problem}. Nothing was changed.")
        remark(f"{problem}.")
    return _announced(options.match, "topic", names) if names else []


def group_names(kafka: Client, options: Namespace) -> list[str]:
    """Returns the groups that the command names or matches. Raises Failure if a glob matches none."""
    if options.match is None:
        return list(options.names)
    names, unmatched = _matching(options, select, group_facts.listed(kafka))
    if unmatched:
        raise Failure(f"{_no_match(unmatched[0], 'group')}. Nothing was changed.")
    return _announced(options.match, "group", names)


def unchanged_topics(
    kafka: Client, options: Namespace, shown: list[Topic], readers: dict[str, list[str]] | None = None
) -> list[Topic]:
    """Counts the topics' records again after a question. Raises Failure if its facts no longer apply.

    `readers` has the groups of each topic, if the question has shown them.
    """
    if options.yes:
        return shown
    names = [topic.name for topic in shown]
    if options.match is not None:
        _require_same(names, _matching_topics(options, topic_facts.find(kafka)).names)
    current = topic_facts.counted(kafka, list(topic_facts.find(kafka, names).values()))
    readers_now = None if readers is None else group_facts.readers(kafka)
    bases = {topic.name: _basis(topic, readers_now) for topic in current}
    for topic in shown:
        require_unchanged(outdated_topic(topic.name, _basis(topic, readers), bases.get(topic.name)))
    return current


def _basis(topic: Topic, readers: dict[str, list[str]] | None) -> TopicBasis:
    starts = [partition.offsets.start if partition.offsets else None for partition in topic.partitions.values()]
    return TopicBasis(topic.id, starts, topic.readable, None if readers is None else readers.get(topic.name, []))


def require_unchanged(change: str | None) -> None:
    if change:
        raise Failure(f"{change}: run the command again. Nothing was changed.")


def require_same_groups(kafka: Client, options: Namespace, shown: Collection[str]) -> None:
    """Raises Failure if --match selects other groups after the question than before it."""
    if options.match is not None and not options.yes:
        _require_same(shown, _matching(options, select, group_facts.listed(kafka)).names)


def _require_same(shown: Collection[str], current: Collection[str]) -> None:
    changes = {"now also matches": set(current) - set(shown), "no longer matches": set(shown) - set(current)}
    if parts := [f"{change} {words.names(sorted(names))}" for change, names in changes.items() if names]:
        require_unchanged(f"--match {' and '.join(parts)}")


def _matching_topics(options: Namespace, topics: dict[str, Topic]) -> Selection:
    return _matching(options, select_topics, [name for name, topic in topics.items() if not topic.is_internal])


def _matching(
    options: Namespace, choose: Callable[[str, Collection[str]], Selection], known: Collection[str]
) -> Selection:
    """Selects for each option on its own, because a comma in one of them may be a part of a group's name."""
    selections = [choose(text, known) for text in options.match]
    names = {name for selection in selections for name in selection.names}
    return Selection(sorted(names), [glob for selection in selections for glob in selection.unmatched])


def _announced(globs: list[str], noun: str, names: list[str]) -> list[str]:
    """Prints all names to standard error, so that they precede the question also with --json or a pipe."""
    remark(f"{','.join(globs)!r} matches {words.count(len(names), noun)}: {', '.join(map(words.name, names))}")
    return names


def _no_match(glob: str, noun: str) -> str:
    return f"{glob!r} matches the whole name of no {noun}; `pykbroker {noun}s` lists them"
