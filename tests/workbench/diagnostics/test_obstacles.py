"""`pykbroker why` has notes on injected faults and lagging groups, which leave its exit code alone."""

import pytest

from pykbroker.cli.main import main
from tests.support import http_broker
from tests.support.waiting import eventually


@pytest.mark.slow
def test_faults_and_lagging_groups_give_notes(capsys):
    def why(*name):
        capsys.readouterr()
        assert main(["why", "--url", api.url, *name]) == 0
        return capsys.readouterr()

    def after_a_write():
        api.call("produce", topic="orders", value="tea")
        return why().out

    with http_broker.served("--topic=orders", "--topic=other") as api:
        assert main(["groups", "reset", "billing", "orders", "--to=start", "--yes", "-b", api.bootstrap]) == 0
        api.call("faults/on", kind="fail", api="Produce", error="NOT_ENOUGH_REPLICAS")
        assert why().out.startswith("The injected fault")
        assert not why().err
        assert "fail(Produce, NOT_ENOUGH_REPLICAS) is on" in why("orders").err
        assert "is well" not in why("orders").out
        api.call("faults/off")
        assert why().out.startswith("No rule has a diagnosis")

        assert after_a_write().startswith("Group billing has no members: 1 behind.\nThese clients were here")
        assert [bool(why(name).err) for name in ("billing", "orders", "other")] == [True, True, False]
        api.get("flow")
        eventually(after_a_write, lambda notes: "has no members while records arrive" in notes)
