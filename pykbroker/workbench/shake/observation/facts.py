"""Finds the facts of a run for the table. Does no I/O, and reads no clock."""

from collections import Counter
from collections.abc import Sequence
from math import inf
from typing import NamedTuple

from pykbroker.workbench.admin.shaken_waits import RECOVERY_SECONDS
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.observation import damage as checks
from pykbroker.workbench.shake.observation.evidence import Evidence
from pykbroker.workbench.shake.observation.findings import never_delivered, reordered, uncommitted_delivered
from pykbroker.workbench.shake.observation.history import Commit, Start
from pykbroker.workbench.shake.runs.table import Fact, Ruling, decide

# A client that gives up after waiting this long may have a timeout of the test. Sooner, it takes a pause for the end.
TIMEOUT_SECONDS = 1.6
_RESPONSE_SECONDS = 0.25  # A consumer that is removed at a commit learns of it within this time.
_SHUTDOWN_SECONDS = 10.0  # A service that stops on an error has closed its consumer after this time.
_FACTS_OF_DAMAGE = {
    checks.COMMITTED_UNWRITTEN: {Fact.LOST},
    checks.NEVER_WRITTEN: {Fact.LOST},
    checks.UNREPORTED_LOSS: {Fact.DROPPED},
    checks.WRITTEN_TWICE: {Fact.DUPLICATED},
    checks.SKIPPED_INPUT: {Fact.MISPLACED},
    checks.PARTITION_UNCOMMITTED: {Fact.MISPLACED},
    checks.AWAY: {Fact.AWAY},
    checks.LEFT_GROUP: {Fact.AWAY, Fact.STOPPED},
}


class Strike(NamedTuple):
    """The mishap of a run, and the times around it."""

    name: str
    tick: int = 0
    evicted_groups: Sequence[str] = ()
    awaits_retry: bool = False
    seconds: float = 0.0  # the longest delay that it causes
    reached_at: float = 0.0
    ended_at: float = inf  # when the test ended
    closed_at: float = inf  # when the last consumer of input closed
    progress: Sequence[float] = ()  # when records were written or delivered
    has_longer_waits: bool = False  # whether the test uses the kit's waits, which allow for the delay


def facts_of(run: Evidence, strike: Strike, damage: Sequence[checks.Damage]) -> set[Fact]:
    history, groups, evicted = run.history, run.service_groups, strike.evicted_groups
    facts = {fact for each in damage for fact in (Fact.DAMAGED, *_FACTS_OF_DAMAGE[each.kind])}
    is_reordered, is_unfinished = any(reordered(run)), _is_unfinished(run, strike)
    is_harmed = is_reordered or Fact.STOPPED in facts or (Fact.DUPLICATED in facts and not history.declared)
    present = [history.attendance[group].is_present for group in groups if group in history.attendance]
    is_same = not damage and _has_clean_output(run)
    has_group = bool(history.commits and run.outputs) or any(start.tick <= strike.tick for start in history.starts)
    own_retries = run.baseline.redelivered if run.baseline and history.declared and not evicted else 0
    finished = [group for group in groups if (clean := run.clean_groups.get(group)) and clean.has_committed_all]
    lagging = [group for group in finished if not run.has_committed_all(group)]
    holds = {
        Fact.UNCOMMITTED: not all(map(run.has_committed_all, groups)),
        Fact.LAGGING: bool(lagging),
        Fact.STALLED: any(_has_idled(run, strike, group) for group in lagging),
        Fact.COMMIT_FAILED: any(commit.error and commit.group in groups for commit in history.commits),
        Fact.SILENT: Fact.DROPPED in facts and not has_group,
        Fact.RETRIABLE: Fact.DROPPED in facts and strike.name != "write-failed",
        Fact.READING: not groups and _has_kept_reading(run, strike),
        Fact.PENDING: bool(checks.given_up(run)) and not facts & {Fact.LOST, Fact.DROPPED},
        Fact.DIVERTED: checks.has_diverted(run),
        Fact.REDELIVERED: run.redelivered > own_retries,
        Fact.UNSEEN_REDELIVERY: strike.name == "evict-before-commit" and _may_have_asserted_early(run, strike),
        Fact.REORDERED: is_reordered,
        Fact.READ_ABORTED: any(uncommitted_delivered(run, run.inputs)),
        Fact.ABORTED_OUTPUT: any(uncommitted_delivered(run, run.stored.keys() - run.inputs)),
        Fact.SAME_OUTPUT: is_same and not is_unfinished,
        Fact.OTHER_OUTPUT: any({*run.clean_topics.get(each, ())} - {*run.checksums(each)} for each in run.outputs),
        Fact.UNCHECKED: run.gap is not None,
        Fact.FINAL_ERROR: _has_final_error(run, strike),
        Fact.UNFINISHED: is_unfinished,
        Fact.CLOSED: not (present and all(present)),
        Fact.LATE: bool(strike.seconds) and not is_harmed and _is_late(run, strike),
        Fact.AT_CLOSE: not damage and any(_has_failed_to_close(run, each) for each in _not_resumed(run, strike)),
        Fact.OWN_CLIENT: bool(evicted) and not set(evicted) & set(groups),
    }
    return facts | {fact for fact, is_true in holds.items() if is_true}


def reportable(service: Service | None, damage: Sequence[checks.Damage], facts: set[Fact]) -> list[checks.Damage]:
    """Judges each damage alone, so that one that is allowed or in doubt hides no other."""
    rest = facts.difference(*_FACTS_OF_DAMAGE.values()) | {Fact.DAMAGED}
    rows = ((each, decide(service, True, rest.union(_FACTS_OF_DAMAGE.get(each.kind, ())))) for each in damage)
    return [each for each, row in rows if row.ruling in (Ruling.WARNING, Ruling.BROKE)]


def _not_resumed(run: Evidence, strike: Strike, until_tick: float = inf) -> set[str]:
    """Returns the evicted groups that have neither fetched nor committed since."""
    events: list[Start | Commit] = [*run.history.starts, *run.history.moves]
    return set(strike.evicted_groups) - {each.group for each in events if strike.tick < each.tick <= until_tick}


def _may_have_asserted_early(run: Evidence, strike: Strike) -> bool:
    """Returns whether input is repeated only after the test has last used a wait of the kit or read output."""
    reads = (each.tick for each in run.history.deliveries if each.partition.topic in {*run.outputs} - {*run.inputs})
    is_repeated = run.redelivered > 0 or not all(map(run.has_committed_all, run.service_groups))
    return is_repeated and bool(_not_resumed(run, strike, max([run.history.waited_tick, *reads])))


def _has_idled(run: Evidence, strike: Strike, group: str) -> bool:
    """Returns whether the group kept its consumer, without progress, for longer than clients get to recover."""
    if (attendance := run.history.attendance.get(group)) is None:
        return False
    ended = min(strike.ended_at, attendance.left_at or inf)
    times = [*strike.progress, *(move.time for move in run.history.moves), attendance.join_began_at]
    idle_since = max([strike.reached_at + strike.seconds, *(each for each in times if each < ended)])
    return ended - idle_since > RECOVERY_SECONDS


def _has_kept_reading(run: Evidence, strike: Strike) -> bool:
    has_had_time = strike.ended_at > strike.reached_at + checks.ABSENT_SECONDS
    has_stayed = strike.closed_at > min(strike.ended_at, strike.reached_at + _SHUTDOWN_SECONDS)
    return has_had_time and has_stayed and any(each.tick <= strike.tick for each in run.input_deliveries)


def _has_final_error(run: Evidence, strike: Strike) -> bool:
    """Sarama does not retry KAFKA_STORAGE_ERROR, and any library gives up if an outage lasts long enough."""
    is_storage_error = any(write.error == "KAFKA_STORAGE_ERROR" for write in run.history.writes)
    return strike.name == "write-failed" or (
        strike.awaits_retry and (strike.name == "write-outage" or (is_storage_error and bool(run.service_groups)))
    )


def _is_unfinished(run: Evidence, strike: Strike) -> bool:
    history = run.history
    errors = [write.error for write in history.writes] + [commit.error for commit in history.commits]
    if not (any(errors) or strike.evicted_groups or strike.name in ("transaction-timeout", "coordinator-loading")):
        return False
    if _not_resumed(run, strike) or checks.given_up(run):
        return True
    if run.service_groups and all(map(run.has_committed_all, run.service_groups)):
        return False
    # A test may end before the last commit, so any sign that the service has continued is enough.
    has_written = any(write.tick > strike.tick and not write.error for write in history.writes)
    return not (has_written or strike.evicted_groups or any(move.tick > strike.tick for move in history.moves))


def _is_late(run: Evidence, strike: Strike) -> bool:
    """Returns whether a timeout of the test's own could explain a failure."""
    began, ended, history = strike.reached_at, min(strike.ended_at, strike.closed_at), run.history
    if strike.name == "slow-first-join":  # A service that fetches after the delay has outlasted it.
        return any(start.tick > strike.tick and start.group in run.service_groups for start in history.starts)
    last = max(strike.progress, default=began)
    is_unread = any(never_delivered(run))
    has_outlasted = strike.name.startswith("write-") or (strike.name == "delivery-pause" and not is_unread)
    if has_outlasted and last > began and not (strike.has_longer_waits or run.refused):
        return True  # The broker cannot see when the test stopped looking.
    evicted = [history.attendance[group] for group in strike.evicted_groups if group in history.attendance]
    is_held = is_unread or last > ended or strike.awaits_retry
    learned_at = min((each.learned_at or inf for each in evicted), default=0.0)
    if is_held and learned_at > max(ended, began + _RESPONSE_SECONDS):
        return True  # A consumer cannot react before it has learned of its removal.
    is_away = bool(_not_resumed(run, strike))
    may_return = last > ended or (is_away and not strike.has_longer_waits)
    over_at = began + (checks.RETURN_SECONDS if may_return else strike.seconds)
    over_at = max([over_at, *(each.join_ended_at for each in evicted)])
    # A consumer that closes as soon as a heartbeat fails has not waited for anything.
    failed = [each.heartbeat_failed_at or inf for each in evicted if each.join_began_at < began]
    waited = ended - max([began, *(time for time in (*strike.progress, *failed) if time < ended)])
    return (is_held or is_away) and waited >= TIMEOUT_SECONDS and ended < over_at + TIMEOUT_SECONDS


def _has_clean_output(run: Evidence) -> bool:
    same = (Counter(run.checksums(each)) == Counter(run.clean_topics.get(each)) for each in run.outputs)
    return bool(run.baseline and run.outputs) and all(same)


def _has_failed_to_close(run: Evidence, group: str) -> bool:
    """Returns whether the group has left after a failed commit, as it has after its last commit in the clean run."""
    clean, attendance = run.clean_groups.get(group), run.history.attendance.get(group)
    failed = [commit for commit in run.history.commits if commit.group == group and commit.error]
    tried = {partition: offset for commit in failed for partition, offset in commit.offsets.items()}
    is_all = all(offset < tried.get(at, 0) for at in run.inputs_of(group) for offset in run.uncommitted(group, at))
    return bool(clean and clean.commits_at_close and attendance and attendance.left_at and tried and is_all)
