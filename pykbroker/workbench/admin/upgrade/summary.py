"""Parses the value of --kafka-versions, and formats the summary of the runs. No I/O."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.releases.tolerance import OWN_SETTINGS
from pykbroker.broker.config.values import checked_release
from pykbroker.events.removed import MAX_USES, OTHER_CLIENTS, RemovedInKafka4
from pykbroker.protocol import LATEST_KAFKA
from pykbroker.text import words
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.upgrade.observation import Observation

Outcomes = Mapping[str, Mapping[str, str]]  # "passed", "failed" or "skipped", by version and test

_TARGET = f"Kafka {LATEST_KAFKA}"
_MAX_SUBJECTS = 3
_NOT_COVERED = (
    "This does not cover changed behavior, such as the limit on future timestamps, or the move from ZooKeeper to KRaft."
)


def read_versions(text: str) -> list[str]:
    """Returns the distinct releases in a list with commas or spaces. Raises ConfigError."""
    if not (entries := re.findall(r"[^\s,]+", text)):
        raise ConfigError(f"the list is empty: give versions, such as 2.8,3.9-zookeeper,{LATEST_KAFKA}")
    return list(dict.fromkeys(str(checked_release(entry)) for entry in entries))


def fails_run(versions: Sequence[str], observations: Sequence[Observation]) -> bool:
    """Returns whether a release had no client or has rejected a request version, which passing tests can hide."""
    return any(not _is_tested(version, observations) or _rejected(version, observations) for version in versions)


def summary(
    results: Mapping[str, str], outcomes: Outcomes, observations: Sequence[Observation], gaps: Sequence[str]
) -> list[str]:
    """Returns the lines. `results` describes the run of each version, and `gaps` says what was not observed."""
    lines = [f"Kafka {version}: {_verdict(version, result, observations)}" for version, result in results.items()]
    lines += tolerated_lines(observations)
    if any(each.is_incomplete for each in observations):
        gaps = [*gaps, f"a broker has recorded only its first {MAX_USES:,} request versions and settings"]
    uses = [use for each in observations for use in each.uses]
    failed = [version for version, tests in outcomes.items() if _number(version) >= (4,) and "failed" in tests.values()]
    blockers = _use_lines(use for use in uses if use.kind != "ignored setting") + _failure_lines(failed, outcomes)
    if blockers:
        lines += [f"These would stop an upgrade to {_TARGET}:", *blockers]
    elif failed or gaps or fails_run(list(results), observations):
        lines.append(f"It is not known whether anything would stop an upgrade to {_TARGET}.")
    else:
        lines += [f"No client has used a request version or setting that {_TARGET} rejects.", _NOT_COVERED]
    if ignored := sorted({use.name for use in uses if use.kind == "ignored setting"}):
        lines.append(f"{_TARGET} ignores these broker settings: {', '.join(ignored)}")
    return [one_line(line) for line in (*lines, *(f"Incomplete: {gap}." for gap in gaps))]


def _verdict(version: str, result: str, observations: Sequence[Observation]) -> str:
    if rejected := _rejected(version, observations):
        return f"failed, because the broker rejected {words.listed(rejected)} (the tests: {result})"
    if not _is_tested(version, observations):
        return f"{result}; not tested, because none of your clients has connected"
    return result


def _is_tested(version: str, observations: Sequence[Observation]) -> bool:
    return any(each.has_had_client for each in observations if each.version == version)


def _rejected(version: str, observations: Sequence[Observation]) -> list[str]:
    uses = (use for each in observations if each.version == version for use in each.uses)
    return sorted({use.name for use in uses if use.kind == "request version" and not use.was_accepted})


def _number(version: str) -> tuple[int, ...]:
    return tuple(map(int, checked_release(version).name.split(".")))


def _failure_lines(versions: Sequence[str], outcomes: Outcomes) -> list[str]:
    """Returns a line for each of `versions` with failed tests that have passed on an older release."""
    lines = []
    for version in versions:
        older = [tests for other, tests in outcomes.items() if _number(other) < _number(version)]
        passed = {test for tests in older for test, outcome in tests.items() if outcome == "passed"}
        if names := sorted(test for test in passed if outcomes[version].get(test) == "failed"):
            more = f" and {words.count(len(names) - 1, 'other')}" if names[1:] else ""
            lines.append(f"  {names[0]}{more} failed on Kafka {version}, but passed on an older release")
    return lines


def tolerated_lines(observations: Sequence[Observation]) -> list[str]:
    """Returns, for each release, what pykbroker has accepted although that release would not have."""
    found: defaultdict[tuple[str, bool], defaultdict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    for each in observations:
        for use in each.tolerated:
            found[str(each.version), use.is_ignored][use.what].add(use.subject)
    lines = []
    for (version, is_ignored), uses in sorted(found.items()):
        lines.append(f"Apache Kafka {version} would have {'ignored' if is_ignored else 'rejected'} these:")
        for what, subjects in sorted(uses.items()):
            shown = sorted(subjects)[:_MAX_SUBJECTS] + ["others"] * (len(subjects) > _MAX_SUBJECTS)
            lines.append(f"  {what} ({words.listed(shown)})")
    return lines


def _use_lines(uses: Iterable[RemovedInKafka4]) -> list[str]:
    names: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    for use in uses:
        names[_user(use.client_id), use.kind].add(use.name)
    # Clients with the same uses share a line, because libraries often number their clients.
    users: defaultdict[str, list[str]] = defaultdict(list)
    for (user, kind), used in sorted(names.items()):
        users[f"the {kind}{'s' if len(used) > 1 else ''} {words.listed(sorted(used))}"].append(user)
    return [f"  {words.listed(each)} used {text}" for text, each in users.items()]


def _user(client_id: str | None) -> str:
    special = {None: OWN_SETTINGS, "": "a client without an id", OTHER_CLIENTS: "other clients"}
    return special.get(client_id) or f"client {words.name(client_id or '')}"
