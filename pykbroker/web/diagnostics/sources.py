"""Collects the reports of all brokers."""

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.web.diagnostics.question import Question, Report
from pykbroker.web.diagnostics.report import report


@broker_call(timeout=10.0, when_stopped=True)
async def report_of(local: LocalBroker, question: Question) -> Report:
    return await report(local.broker, question, serves=local.is_serving)


async def reports(cluster: Cluster, question: Question) -> list[Report]:
    by_id = await cluster.brokers.call_all(report_of, question)
    return [by_id.get(number, {"broker": number, "serves": False}) for number in cluster.brokers.ids]
