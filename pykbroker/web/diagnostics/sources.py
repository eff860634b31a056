"""Who is asked for reports."""

from typing import TYPE_CHECKING

import trio

from pykbroker.web.diagnostics.question import Question, Report

if TYPE_CHECKING:
    from pykbroker.node.broker import Broker
    from pykbroker.supervisor.findings import Findings

_PATIENCE = 10.0  # seconds for a console's broker to answer


async def ask_broker(broker: "Broker", question: Question, *, serves: bool = True) -> list[Report]:
    from pykbroker.web.diagnostics.report import report

    return [await report(broker, question, serves=serves and not broker.is_stopping)]


async def ask_cluster(findings: "Findings", question: Question) -> list[Report]:
    from pykbroker.web.diagnostics.client import Client, NoAnswer

    reports: dict[int, Report] = {number: {"broker": number, "serves": False} for number in findings.ports}

    async def ask(number: int, client: Client) -> None:
        try:
            [reports[number]] = await trio.to_thread.run_sync(
                client.ask, "/reports", question._asdict(), abandon_on_cancel=True, limiter=trio.CapacityLimiter(1)
            )
        except NoAnswer:
            return  # reported as not serving

    async with trio.open_nursery() as nursery:
        for number, port in findings.ports.items():
            if port is not None:
                nursery.start_soon(ask, number, Client(*port, _PATIENCE))
    return [reports[number] for number in sorted(reports)]
