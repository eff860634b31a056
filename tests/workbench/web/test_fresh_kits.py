"""The limit on the number of kits, and the result of a test whose broker has crashed."""

import pytest
import trio

from pykbroker import system
from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.workbench.kit_server import fresh_kits
from pykbroker.workbench.kit_server.fresh_kits import FreshKits, KitOptions, KitTestResult
from pykbroker.workbench.web.messages import HttpError


def with_kit(check):
    async def main():
        kits = FreshKits()
        try:
            await check(kits, await kits.make(KitOptions()))
        finally:
            await kits.close()

    trio.run(main)


@pytest.mark.parametrize(("most", "files", "ending"), [(1, 10**6, "on its path"), (1000, 31, "`ulimit -n`")])
def test_the_number_of_kits_is_limited_also_by_the_open_files(monkeypatch, most, files, ending):
    async def check(kits, _):
        with monkeypatch.context() as patch:
            patch.setattr(fresh_kits, "MAX_KITS", most)
            patch.setattr(fresh_kits, "_ALWAYS_ALLOWED_KITS", 1)
            patch.setattr(system, "open_files_limit", lambda: files)
            with pytest.raises(HttpError, match=f"1 kits are already running.*{ending}$") as raised:
                await kits.make(KitOptions())
        assert raised.value.response.status == 429

    with_kit(check)


@pytest.mark.parametrize("outcome", ["passed", "failed"])
def test_a_crashed_broker_fails_the_test(outcome):
    async def crash(cluster):
        cluster.nodes.failure = BrokerFailure("broker 1 has crashed")

    async def check(kits, kit):
        await kits.call(kit.id, crash, {})
        with pytest.raises(BrokerFailure):
            await kits.note_result(kit.id, KitTestResult("a", outcome))

    with_kit(check)
