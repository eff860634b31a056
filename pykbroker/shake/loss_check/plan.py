"""Chooses the topics whose writes the loss check rejects, from the history of a clean run."""

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.operation import operation
from pykbroker.project.service import Service, matches
from pykbroker.shake.inference import is_output_of
from pykbroker.shake.loss_check import NAME
from pykbroker.shake.loss_check.proof import input_deliveries
from pykbroker.shake.loss_check.rejection import LossCheck
from pykbroker.shake.mishaps.spec import Spec, address_of
from pykbroker.shake.observation.history import History
from pykbroker.shake.plan import NO_CLIENT, MishapPlan, used_names
from pykbroker.shake.service import recorder_of, service_of

_OUTBOX = "the service declares an outbox"
_NO_INPUT = "no group of [service] received input"
_NO_OUTPUT = "the service wrote nothing in response to its input"
NOT_APPLICABLE = (NO_CLIENT, _OUTBOX, _NO_INPUT, _NO_OUTPUT)
NOT_DECLARED = "no service is declared"


@operation(public=False)
async def plan_loss_check(cluster: Cluster) -> MishapPlan:
    """Returns a run for each topic that the service has written. `left_out` has the topics that cannot be checked."""
    recorder, service = recorder_of(cluster), service_of(cluster)
    history, deliveries = recorder.history, input_deliveries(recorder.history)
    plan = MishapPlan([], None, [], [], service=service, used_names=used_names(service, history))
    # A healthy run rarely writes a dead letter. If the topic exists, its name is at least not misspelled.
    topics = [topic.name for node in recorder.kit.nodes.serving() for topic in node.broker.image.topics]
    spare = [(key, pattern) for key in ("dead_letters", "retries") for pattern in getattr(service, key)]
    known = [f"{key}={pattern}" for key, pattern in spare if any(matches(topic, [pattern]) for topic in topics)]
    plan = plan._replace(used_names=[*plan.used_names, *known])
    if not history.has_client or service.is_inferred or service.outbox:
        reason = NOT_DECLARED if service.is_inferred else _OUTBOX
        return plan._replace(not_shaken=reason if history.has_client else NO_CLIENT)
    if (disturbance := recorder.own_disturbance()) or not deliveries:
        return plan._replace(not_shaken=disturbance or _NO_INPUT)
    inputs = {each.partition.topic for each in deliveries}
    early = {write.partition.topic for write in history.writes if write.tick < deliveries[0].tick}
    used = LossCheck.used_names(history, "topic")
    for topic in dict.fromkeys(write.partition.topic for write in history.writes if write.tick > deliveries[0].tick):
        if topic in inputs and (topic in early or not is_output_of(service, topic)):
            continue
        if obstacle := _obstacle(history, service, topic, inputs, early):
            plan.left_out.append(f"{topic} {obstacle}")
        else:
            plan.mishaps.append(Spec(NAME, address_of(topic, used, by_position=False)).text)
            plan.numbered.append(Spec(NAME, address_of(topic, used, by_position=True)).text)
    return plan if plan.mishaps or plan.left_out else plan._replace(not_shaken=_NO_OUTPUT)


def _obstacle(history: History, service: Service, topic: str, inputs: set[str], early: set[str]) -> str | None:
    """Returns why the writes to the topic may be the test's. `early` topics were written before the first input."""
    if not is_output_of(service, topic):
        return "is written, but not declared. If the service writes it, add it to `writes` of [service]"
    if topic in early:
        return "was written before the service had input. Let the test fill it with the kit's produce()"
    if topic not in inputs or service.may_divert_to(topic, is_read=False):
        return None
    fed = inputs & (early | history.written_by_test) - {topic}
    patterns = [pattern for pattern in service.writes if not any(matches(each, [pattern]) for each in fed)]
    if not matches(topic, patterns) or any(history.producers(topic) & history.producers(each) for each in fed):
        return "is also input, which the test may have written. If it is a retry topic, declare it in `retries`"
    return None
