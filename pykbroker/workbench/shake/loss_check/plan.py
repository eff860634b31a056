"""Chooses the topics whose writes the loss check rejects, from the history of a clean run."""

from dataclasses import replace
from math import inf

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.project.service import Service, matches
from pykbroker.workbench.shake.loss_check import NAME
from pykbroker.workbench.shake.loss_check.declaration import evidence_of_clean_run, propose, regular_outputs
from pykbroker.workbench.shake.loss_check.proof import Source, deliveries_to_service
from pykbroker.workbench.shake.loss_check.rejection import LossCheck
from pykbroker.workbench.shake.mishaps.spec import Spec, address_of
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.inspection import gather_evidence
from pykbroker.workbench.shake.observation.recorder import Recorder
from pykbroker.workbench.shake.runs.inference import is_output_of
from pykbroker.workbench.shake.runs.plan import NO_CLIENT, MishapPlan, used_names
from pykbroker.workbench.shake.runs.service import recorder_of, service_of

NOT_DECLARED = "no service is declared"
_OUTBOX = "the service declares an outbox"
_NO_INPUT = "no group of [service] received input"
_NO_OUTPUT = "the service wrote nothing in response to its input"
NOT_APPLICABLE = (NO_CLIENT, _OUTBOX, _NO_INPUT, _NO_OUTPUT)


@operation(public=False)
async def plan_loss_check(cluster: Cluster) -> tuple[MishapPlan, Baseline]:
    """Returns a run for each topic that the service has written, and what those runs must know about the clean one.

    `left_out` has the topics that cannot be checked. Without a declaration, the runs only look for dead letters.
    """
    recorder, service = recorder_of(cluster), service_of(cluster)
    history = recorder.history
    if service.is_inferred:
        evidence = evidence_of_clean_run(history, service)
        proposed, _ = propose([service], evidence)
        plan = _plan(recorder, replace(history, declared=proposed), proposed)
        reason = NOT_DECLARED if history.has_client else NO_CLIENT
        plan = plan._replace(not_shaken=reason, left_out=[], service=service, used_names=evidence)
        return plan, (await _baseline(recorder))._replace(outputs=regular_outputs(history, service), service=proposed)
    if (plan := _plan(recorder, history, service)).mishaps:
        await _wait_for_commits(recorder, service)
    return plan, await _baseline(recorder)


async def _baseline(recorder: Recorder) -> Baseline:
    run, history = await gather_evidence(recorder, None), recorder.history
    groups = {group for each in deliveries_to_service(history) for group in each.groups}
    return Baseline({topic: run.checksums(topic) for topic in history.topics}, {}, [])._replace(
        uncommitted=_uncommitted_sources(history),
        may_commit_only_at_close=any(map(history.may_commit_only_at_close, groups)),
    )


def _uncommitted_sources(history: History) -> list[Source]:
    """Returns the topics that a group of the service has received and has not tried to commit, each after its group."""
    received = {(group, each.partition.topic) for each in deliveries_to_service(history) for group in each.groups}
    return sorted(received - {(each.group, partition.topic) for each in history.commits for partition in each.offsets})


async def _wait_for_commits(recorder: Recorder, service: Service) -> None:
    """Gives a service that outlives its test the time for its first automatic commit of each topic."""
    history, deadline = recorder.history, recorder.active_at + service.wait_seconds

    def may_commit(group: str) -> bool:
        return history.attendance[group].is_present if group in history.attendance else recorder.has_connections

    async def has_committed() -> bool | None:
        return not any(may_commit(group) for group, _ in _uncommitted_sources(history)) or None

    await recorder.kit.within(deadline - MACHINE.monotonic(), has_committed)


def _plan(recorder: Recorder, history: History, service: Service) -> MishapPlan:
    deliveries = deliveries_to_service(history)
    # A healthy run rarely writes a dead letter. If the topic exists, its name is at least not misspelled.
    topics = [topic.name for node in recorder.kit.nodes.serving() for topic in node.broker.image.topics]
    spare = [(key, pattern) for key in ("dead_letters", "retries") for pattern in getattr(service, key)]
    known = [f"{key}={pattern}" for key, pattern in spare if any(matches(topic, [pattern]) for topic in topics)]
    plan = MishapPlan([], None, [], [], service=service, used_names=[*used_names(service, history), *known])
    if not history.has_client or service.outbox:
        return plan._replace(not_shaken=_OUTBOX if history.has_client else NO_CLIENT)
    if disturbance := recorder.own_disturbance():
        return plan._replace(not_shaken=disturbance)
    inputs, began = {each.partition.topic for each in deliveries}, deliveries[0].tick if deliveries else inf
    inputs.update(*(topics for group, topics in history.topics_by_group.items() if service.has_group(group)))
    early = {write.partition.topic for write in history.writes if write.tick < began}
    used = LossCheck.used_names(history, "topic")
    for topic in dict.fromkeys(write.partition.topic for write in history.writes if write.tick > began):
        if topic in inputs and (topic in early or not is_output_of(service, topic)):
            continue
        if obstacle := _obstacle(history, service, topic, inputs, early):
            plan.left_out.append(f"{topic} {obstacle}")
        else:
            plan.mishaps.append(Spec(NAME, address_of(topic, used, by_position=False)).text)
            plan.numbered.append(Spec(NAME, address_of(topic, used, by_position=True)).text)
    if plan.mishaps or plan.left_out:
        return plan
    # The declaration may lack the service's group, and then this test is no producer without input.
    last = max((write.tick for write in history.writes if is_output_of(service, write.partition.topic)), default=0)
    read = (each for each in history.deliveries if each.tick < last and not is_output_of(service, each.partition.topic))
    if others := {group for each in read for group in each.groups if not service.has_group(group)}:
        return plan._replace(not_shaken=f"group {words.names(others)} read before the writes, but is not in `groups`")
    return plan._replace(not_shaken=_NO_OUTPUT if deliveries else _NO_INPUT)


def _obstacle(history: History, service: Service, topic: str, inputs: set[str], early: set[str]) -> str | None:
    """Returns why the writes to the topic may be the test's. `early` topics were written before the first input."""
    if not is_output_of(service, topic):
        return "is written, but not declared. If the service writes it, add it to `writes` of [service]"
    if topic in early:
        return (
            "was written before the service had input. If the test fills it, use the kit's produce(). If another test "
            "writes it, give each test its own kit"
        )
    fed = inputs & (early | history.written_by_test) - {topic}
    declared = (*service.writes, *service.dead_letters, *service.retries)
    patterns = [pattern for pattern in declared if not any(matches(each, [pattern]) for each in fed)]
    is_shared = any(history.producers(topic) & history.producers(each) for each in fed)
    # A test that has a producer for one input may have another for this one. The service's producer also writes output.
    outputs = (each for each in history.written if each not in inputs and is_output_of(service, each))
    is_own = any(history.producers(topic) & history.producers(each) for each in outputs)
    is_doubtful = not (is_own or inputs.isdisjoint(early))
    if topic in inputs and (is_shared or is_doubtful or not matches(topic, patterns)):
        return "is also input, so the test may write it. Send all input with the kit's produce(), and narrow globs"
    return None
