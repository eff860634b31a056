"""The sweep closes connections that are idle, disconnected, or blocking memory."""

import struct
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.network.memory_budget import MEMORY_WAIT_TIMEOUT
from pykbroker.broker.network.sweep import INTERVAL, UNFINISHED_WORK_TIMEOUT, Sweep
from tests.broker.network.conftest import Server, serving


def sweep_of(server: Any, max_idle: float | None = None) -> Sweep:
    return Sweep(server.connections, server.shared, max_idle)


async def test_idle_connections_are_closed() -> None:
    async with serving() as server:
        idle, waiting = await server.connect(), await server.connect()
        await idle.stream.send_all(b"\0\0")
        await waiting.send(b"wait")
        await trio.testing.wait_all_tasks_blocked(0.01)
        sweep = sweep_of(server, 10.0)
        sweep.once(trio.current_time() + 9)
        assert len(server.connections) == 2
        sweep.once(trio.current_time() + 11)
        await idle.closed()
        server.release.set()
        assert await waiting.receive() == b"wait"


async def test_unauthenticated_connection_times_out_even_if_it_sends(monkeypatch: pytest.MonkeyPatch) -> None:
    """Sending one byte a minute keeps only an authenticated connection open."""
    monkeypatch.setattr(Server, "has_login", True)
    async with serving() as server:
        began = trio.current_time()
        slow, known = await server.connect(), await server.connect()
        await known.send(b"login")
        assert await known.receive() == b"login"
        sweep = sweep_of(server, 600.0)
        for minute in range(1, 10):
            server.clock.ahead = minute * 60.0
            for client in (slow, known):
                await client.stream.send_all(b"\0\0\1\0frame"[minute - 1 : minute])
            await trio.testing.wait_all_tasks_blocked(0.01)
            sweep.once(began + minute * 60)
            assert len(server.connections) == 2
        sweep.once(began + 601)
        await slow.closed()
        assert len(server.connections) == 1


async def test_waiting_request_of_a_disconnected_client_is_cancelled() -> None:
    async with serving() as server:
        gone, patient = await server.connect(), await server.connect()
        await gone.send(b"wait", b"and more behind it")
        await patient.send(b"wait")
        await trio.testing.wait_all_tasks_blocked(0.01)
        sweep = sweep_of(server)
        later = trio.current_time() + 2 * INTERVAL
        sweep.once(later)
        assert len(server.connections) == 2
        await gone.stream.aclose()
        await trio.testing.wait_all_tasks_blocked(0.01)
        sweep.once(later)
        await trio.testing.wait_all_tasks_blocked(0.01)
        assert len(server.connections) == 1
        server.release.set()
        assert await patient.receive() == b"wait"


async def test_unfinished_work_of_a_disconnected_client_is_cancelled_only_after_its_timeout() -> None:
    async with serving() as server:
        gone = await server.connect()
        await gone.send(b"work")
        await trio.testing.wait_all_tasks_blocked(0.01)
        await gone.stream.aclose()
        for seconds, remaining in ((UNFINISHED_WORK_TIMEOUT - 1, 1), (UNFINISHED_WORK_TIMEOUT + 1, 0)):
            sweep_of(server).once(next(iter(server.connections)).last_active + seconds)
            await trio.testing.wait_all_tasks_blocked(0.01)
            assert len(server.connections) == remaining


async def test_half_a_frame_does_not_block_the_memory_for_ever() -> None:
    async with serving(budget=600_000) as server:
        silent = [await server.connect() for _ in range(3)]
        for client in silent:
            await client.stream.send_all(struct.pack(">i", 100 << 20) + b"x" * 100_000)
            await trio.testing.wait_all_tasks_blocked(0.01)
        honest = await server.connect()
        body = b"h" * 200_000
        async with trio.open_nursery() as nursery:
            nursery.start_soon(honest.send, body)
            await trio.testing.wait_all_tasks_blocked(0.01)
            assert server.shared.budget.waiting
            sweep = sweep_of(server)
            for second in range(5):
                sweep.once(trio.current_time() + MEMORY_WAIT_TIMEOUT + 1 + second)
                await trio.testing.wait_all_tasks_blocked(0.01)
            assert await honest.receive() == body
        assert len(server.connections) >= 1


async def test_running_sweep_reports_no_slow_requests_on_an_idle_server(autojump_clock: trio.testing.MockClock) -> None:
    async with serving() as server:
        with trio.move_on_after(3.5):
            await sweep_of(server, 2.0).run()
        assert server.slow == []
