"""Resolves --match to names."""

from argparse import Namespace

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.client import Client
from pykbroker.state.deleting import select_topics
from pykbroker.text import words
from pykbroker.text.globs import select


def topic_names(kafka: Client, options: Namespace) -> list[str]:
    """Returns the topics that the command names or matches. With --if-exists, there may be none."""
    if options.match is None:
        return list(topic_facts.find(kafka, options.names) if options.if_exists else options.names)
    topics = topic_facts.find(kafka)
    names, unmatched = select_topics(options.match, (name for name, topic in topics.items() if not topic.is_internal))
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
    names, unmatched = select(options.match, group_facts.listed(kafka))
    if unmatched:
        raise Failure(f"{_no_match(unmatched[0], 'group')}. Nothing was changed.")
    return _announced(options.match, "group", names)


def _announced(glob: str, noun: str, names: list[str]) -> list[str]:
    """Prints all names to standard error, so that they precede the question also with --json or a pipe."""
    remark(f"{glob!r} matches {words.count(len(names), noun)}: {', '.join(map(words.name, names))}")
    return names


def _no_match(glob: str, noun: str) -> str:
    return f"{glob!r} matches the whole name of no {noun}; `pykbroker {noun}s` lists them"
