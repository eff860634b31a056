"""The notes of `pykbroker why`. A note is not a problem, so it is no event and does not change the exit code.

One note suggests --kafka-timing if a member has missed its group's short first rebalance, and a commit has failed.
"""

import os
from pathlib import Path

import trio

from pykbroker.broker.config.directories import metadata_directory
from pykbroker.broker.config.sources.hosts import VOLUME_NOTE_VARIABLE
from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.log.log_manager import METADATA_DIRECTORY
from pykbroker.broker.node.stray_partitions import stray_note
from pykbroker.broker.raft.quorum.origin import PRECAUTION, is_precaution
from pykbroker.text import words
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.diagnostics.clients.model import Account, Failure
from pykbroker.workbench.state.groups import GroupView, coordinated_groups, subscribed_topics

_RECENT_SECONDS = 600.0


@broker_call(timeout=10.0)
async def rebalanced_early(local: LocalBroker, name: str | None) -> list[str]:
    """Returns the groups with a recent rebalance that Kafka's initial delay would have avoided."""
    since = local.broker.clock.monotonic() - _RECENT_SECONDS
    return [
        view.name
        for view in coordinated_groups(local.broker)
        if view.group.group_type == "classic" and view.group.early_rebalance_at > since and _concerns(view, name)
    ]


def _concerns(group: GroupView, name: str | None) -> bool:
    return name in (None, group.name, *subscribed_topics(group.members), *(member.client for member in group.members))


def early_rebalance_note(groups: list[str], account: Account) -> str | None:
    """Returns the note for those of the groups in which a rebalance has rejected a commit, and is not still waiting."""
    rejected = (client for client in account.clients if any(map(_is_rejected_commit, client.errors)))
    harmed = {use.group for client in rejected for use in client.groups}.intersection(groups)
    if not (names := harmed.difference(rebalance.group for rebalance in account.rebalances)):
        return None
    return (
        f"{'Group' if len(names) == 1 else 'Groups'} {words.names(names)} rebalanced again for a member that Kafka's "
        "initial delay would have included in the first rebalance, and a commit failed. To get that delay, use "
        "--kafka-timing (test kit: kafka_timing=True)."
    )


def _is_rejected_commit(failure: Failure) -> bool:
    return failure.api.endswith("OffsetCommit") and failure.error in ("ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS")


@broker_call(timeout=10.0)
async def failed_checks(local: LocalBroker) -> list[str]:
    """Reports rules that crashed or could not get another broker's facts, because their silence proves nothing."""
    since, period = local.broker.clock.monotonic() - _RECENT_SECONDS, words.duration(_RECENT_SECONDS)
    causes = []
    if errors := local.broker.why.query_errors(since):
        causes.append(
            f"{len(errors)} of its queries about groups and topics failed in the last {period}. "
            f"The last error was {errors[-1]}."
        )
    if rules := local.broker.why.failed_rules(since):
        causes.append(
            f"{'the rule' if len(rules) == 1 else 'the rules'} {words.names(rules)} crashed in the last {period}. "
            "This is a bug in pykbroker, and the broker's log has the traceback."
        )
    return [f"Broker {local.broker.node_id} may have missed a problem, because {cause}" for cause in causes]


def unused_volume() -> str | None:
    return os.environ.get(VOLUME_NOTE_VARIABLE)


@broker_call(timeout=15.0)
async def stray_partitions(local: LocalBroker) -> str | None:
    return await stray_note(local.broker, local.broker.image)


@broker_call(timeout=15.0)
async def saved_metadata(local: LocalBroker) -> str | None:
    log = Path(metadata_directory(local.broker.config), METADATA_DIRECTORY)
    return await trio.to_thread.run_sync(describe_saved_metadata, log)


def describe_saved_metadata(metadata_log: Path) -> str | None:
    """Reports precautionary copies of metadata. This is only a note, for the same reason as for strays."""
    try:
        copies = list(filter(is_precaution, copies_in(str(metadata_log))))
    except OSError as error:
        return f"{metadata_log} cannot be searched for saved metadata: {error}."
    if not copies:
        return None
    return (
        f"The broker has set metadata aside in {', '.join(copy.path for copy in copies)}. "
        f"{PRECAUTION} Its log says what the cluster lacks. If nothing is missing, delete the "
        "copy to end this report."
    )
