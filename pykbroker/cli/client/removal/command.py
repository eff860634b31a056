"""Checks that the removal is safe or that the user accepts the loss, and repeats its steps until they are done."""

import time
from argparse import Namespace
from collections.abc import Collection
from shlex import join

from pykbroker.broker.controller.election.longest_log.election import LogEnd
from pykbroker.cli.client import screen
from pykbroker.cli.client.connection import Kafka, describe
from pykbroker.cli.client.removal import requests
from pykbroker.cli.client.removal.plan import Plan, best_first, plan_removal
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.client.topic_changes import binding_min_isr
from pykbroker.cli.common.output import as_json
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.client.errors import ConnectionFailed

_PAUSE = 0.2  # seconds
_UNCHANGED = "Nothing was changed."


def run(kafka: Kafka, options: Namespace) -> None:
    gone = set(options.brokers)
    if not requests.sees_all_topics(kafka):
        raise Failure(f"the broker's ACLs do not allow this user to describe all topics. {_UNCHANGED}")
    _await_fencing(kafka, gone)
    plan = _checked_plan(kafka, gone, _UNCHANGED)
    _check_ids(kafka, gone, plan)
    passed_over = requests.passed_over(kafka, gone) - plan.leaderless
    _check_loss(kafka, options, plan, passed_over, _UNCHANGED)
    candidates = _candidates(kafka, plan, _UNCHANGED)
    # This comes first, because an internal topic that loses a registered broker counts as reassigned by the user.
    in_order = [*sorted(plan.holders), *sorted(gone - plan.holders)]  # see _check_ids
    removed = plan.holders | {broker_id for broker_id in in_order if requests.unregister(kafka, broker_id)}
    if not removed:
        raise _unknown(gone)
    elected = _carry_out(kafka, options, plan, candidates)
    text = f"Removed {words.brokers(removed)} from the cluster and from {words.count(len(plan.targets), 'partition')}."
    if emptied := plan.emptied & elected:
        text += f" No other broker had a replica of {_described(emptied)}, so those records are lost."
    if behind := (elected - emptied) | passed_over:
        text += f" Records may be missing in {_described(behind)}."
    fields = {"emptied": sorted(map(str, emptied)), "unclean": sorted(map(str, behind))}
    screen.result(options, text, brokers=sorted(removed), partitions=len(plan.targets), **fields)
    if gone != removed:
        screen.warn(f"The cluster did not have {words.brokers(gone - removed)}")
    _warn_of_voters(kafka, gone)
    _warn_of_min_isr(kafka, plan)


def _await_fencing(kafka: Kafka, gone: set[int]) -> None:
    """Waits for the controller to notice killed brokers, which it lists as running until their sessions expire."""
    deadline, has_waited = time.monotonic() + kafka.stall_timeout, False
    while (listed := gone & kafka.listed.keys()) and time.monotonic() < deadline:
        if any(requests.responds(kafka, broker_id) for broker_id in listed):
            return
        if not has_waited:
            screen.remark(f"Waiting for the controller to notice the stop of {words.brokers(listed)}.")
        has_waited = True
        time.sleep(_PAUSE)
        kafka.metadata([])


def _checked_plan(kafka: Kafka, gone: set[int], state: str) -> Plan:
    """Returns the plan for the cluster as it is now. Raises Failure, which ends with `state`, if it must not be run."""
    partitions, running = requests.read_cluster(kafka)
    if alive := gone & running:
        raise Failure(f"only stopped brokers can be removed: stop {words.brokers(alive)} first. {state}")
    plan = plan_removal(partitions, running, gone)
    if plan.stopped:
        raise Failure(
            f"these partitions also have replicas on the stopped {words.brokers(plan.stopped)}. Start "
            f"{words.brokers(plan.stopped)} and run this command again, or else run "
            f"{_removal(gone | plan.stopped)}. {state}"
        )
    return plan


def _check_ids(kafka: Kafka, gone: set[int], plan: Plan) -> None:
    """Rejects unknown ids, unless an interrupted run may have finished with them.

    Such a run has left replicas on a broker that is no longer registered.
    """
    registered = requests.registered(kafka)
    if registered is not None and plan.holders <= registered and (unknown := gone - registered):
        raise _unknown(unknown)


def _unknown(broker_ids: set[int]) -> Failure:
    return Failure(f"the cluster does not have {words.brokers(broker_ids)}. {_UNCHANGED}")


def _check_loss(kafka: Kafka, options: Namespace, plan: Plan, passed_over: set[TopicPartition], state: str) -> None:
    if (plan.leaderless or passed_over) and not options.accept_loss:
        if options.json:  # kafka-reassign-partitions reads this format
            moves = [{**key._asdict(), "replicas": plan.targets[key]} for key in sorted(plan.emptied)]
            print(as_json({"version": 1, "partitions": moves}))
        raise Failure(f"{_explain_loss(kafka, options, plan, passed_over)} {state}")


def _explain_loss(kafka: Kafka, options: Namespace, plan: Plan, passed_over: set[TopicPartition]) -> str:
    gone, behind = options.brokers, plan.behind | passed_over
    losses = [f"all records of {_described(plan.emptied)}"] if plan.emptied else []
    losses += [f"the newest records of {_described(behind)}"] if behind else []
    steps = [f"start {words.brokers(gone)}"]
    if plan.emptied:
        connection = ["--bootstrap-server", kafka.connection().address]
        connection += ["--command-config", options.config] if options.config else []
        move = f"pykbroker kafka-reassign-partitions {join(connection)} --execute --reassignment-json-file moves.json"
        steps = [f"save the output of {_removal(gone, '--json')} as moves.json", *steps, f"run `{move}`"]
    steps += ["wait until all replicas are in sync", f"stop only {words.brokers(gone)}"]
    saved = ""
    if passed_over:
        saved = (
            f"Another replica now leads {_described(passed_over)}, and nothing shows that it has all records. If it "
            "lacks some, a broker that you start moves them to saved copies. Its log then says how to load them: do "
            "that before you stop it. "
        )
    return (
        f"{words.brokers(gone)} may have the only copy of {', and of '.join(losses)}. To keep those records, "
        f"{', '.join(steps)}, and run this command again. {saved}"
        f"To give them up, run {_removal(gone, '--accept-loss')}."
    )


def _carry_out(
    kafka: Kafka, options: Namespace, plan: Plan, candidates: dict[TopicPartition, list[int]]
) -> set[TopicPartition]:
    """Returns the partitions for which it has requested an unclean election."""
    unfinished = "The removal is not finished."
    elected: set[TopicPartition] = set()
    deadline = time.monotonic() + kafka.stall_timeout
    while plan.targets:
        if time.monotonic() > deadline:
            raise Failure(
                f"the remaining replicas of {_described(plan.targets)} are not in sync yet. {unfinished} "
                "Run this command again. If that does not help, run `pykbroker why`"
            )
        requests.reassign(kafka, plan.moves | candidates)
        requests.elect_uncleanly(kafka, plan.leaderless)
        elected |= plan.leaderless
        time.sleep(_PAUSE)
        left, plan = len(plan.targets), _checked_plan(kafka, set(options.brokers), unfinished)
        _check_loss(kafka, options, plan, set(), unfinished)
        candidates = _candidates(kafka, plan, unfinished)
        if len(plan.targets) < left:
            deadline = time.monotonic() + kafka.stall_timeout
    return elected


def _candidates(kafka: Kafka, plan: Plan, state: str) -> dict[TopicPartition, list[int]]:
    """Returns the replicas of each leaderless partition that has several, with the most recent log first."""
    choices = {key: plan.targets[key] for key in plan.behind if len(plan.targets[key]) > 1}
    ends: dict[TopicPartition, dict[int, LogEnd]] = {key: {} for key in choices}
    denied: set[str] = set()
    for broker_id in sorted({replica for replicas in choices.values() for replica in replicas}):
        own = {key for key in choices if broker_id in choices[key]}
        try:
            found = requests.log_ends(kafka, broker_id, own)
        except ConnectionFailed as error:
            raise _uncompared(broker_id, describe(error), state) from error
        if unread := own - found.keys():
            raise _uncompared(broker_id, f"it has returned an error for {_described(unread)}", state)
        for key, end in found.items():
            if end is None:
                denied.add(key.topic)
            else:
                ends[key][broker_id] = end
    if denied:
        raise Failure(
            f"cannot find the replicas with the newest records, because the ACLs do not allow this user to read "
            f"{words.names(sorted(denied))}. Run this command as a user who has Read on those topics. {state}"
        )
    return {key: best_first(replicas, ends[key]) for key, replicas in choices.items()}


def _uncompared(broker_id: int, cause: str, state: str) -> Failure:
    return Failure(
        f"cannot find the replicas with the newest records, because the logs of broker {broker_id} cannot be read: "
        f"{words.ended(cause)} Run this command again. If that does not help, run `pykbroker why`. {state}"
    )


def _warn_of_voters(kafka: Kafka, gone: set[int]) -> None:
    for node_id in sorted(gone & requests.voters(kafka)):
        screen.warn(
            f"Node {node_id} is still a voter, so the quorum survives fewer failures. "
            "`pykbroker help cluster` shows how to change the voters"
        )


def _warn_of_min_isr(kafka: Kafka, plan: Plan) -> None:
    fewest: dict[str, int] = {}
    for key, replicas in plan.targets.items():
        fewest[key.topic] = min(len(replicas), fewest.get(key.topic, len(replicas)))
    minimums = binding_min_isr(kafka, sorted(fewest))
    if unread := [name for name, min_isr in minimums.items() if min_isr is None]:
        screen.warn(
            f"This user cannot read min.insync.replicas of {words.names(unread)}. If fewer replicas remain, Apache "
            "Kafka before 3.7 rejects acks=all"
        )
    for name, min_isr in minimums.items():
        if min_isr is not None and min_isr > fewest[name]:
            alter = command("topics alter", [name], ["-c", f"min.insync.replicas={fewest[name]}"])
            screen.warn(
                f"{words.name(name)} now has fewer replicas than its min.insync.replicas. Apache Kafka before 3.7 then "
                f"rejects acks=all. To allow such writes, run {alter}"
            )


def _described(partitions: Collection[TopicPartition]) -> str:
    return f"{words.count(len(partitions), 'partition')} of {words.names(key.topic for key in partitions)}"


def _removal(broker_ids: Collection[int], *options: str) -> str:
    return command("cluster remove", list(map(str, sorted(set(broker_ids)))), options)
