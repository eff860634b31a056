"""`groups evict` and --force remove members that have stopped without leaving their group."""

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client
from tests.support.waiting import eventually
from tests.workbench.client.test_remove_members import join
from tests.workbench.diagnostics.test_group_advice import DELAY

pytestmark = pytest.mark.own_broker
COMMITTING = ["classic", "consumer", "streams"]


@pytest.fixture
def kit():
    with KafkaBroker(topics=["t"], settings={DELAY: 0}) as broker:
        broker.produce("t", "one")
        yield broker


def abandon(kit, kind):
    with Client([kit.bootstrap_servers], {"client.id": "app"}) as client:
        return join(client, kind)


@pytest.mark.parametrize("kind", [*COMMITTING, "share"])
def test_evict_asks_first(cli, kit, kind):
    member = abandon(kit, kind)
    assert "Add --yes" in cli("groups evict g", 2)
    assert cli.json("groups evict g -y") == {"name": "g", "removed": [member]}
    assert cli("groups evict g") == "g has no members to remove.\n"
    assert "there is no group typo" in cli("groups evict typo -y", 1)
    assert "\n  pykbroker-cli" not in kit.report()  # among the recent clients


@pytest.mark.parametrize("kind", COMMITTING)
def test_a_reset_advises_force_which_works(cli, kit, kind):
    abandon(kit, kind)
    assert "g still has 1 member: stop app first. If you have done so, add --force" in cli("groups reset g t --to 1", 1)
    assert "Move the offsets of g, after removing app? Add --yes" in cli("groups reset g t --to 1 --force", 2)
    cli("groups reset g t --to 1 --force --dry-run")
    assert cli.remarks == "Would remove app from g.\n"
    assert cli.json("groups g")["members"]
    assert cli.json("groups reset g t --to 1 --force -y")["changed"]
    assert (cli.remarks, kit.committed("g", "t")) == ("Removed 1 member from g.\n", {0: 1})


@pytest.mark.parametrize("kind", [*COMMITTING, "share"])
def test_a_deletion_advises_force_which_works(cli, kit, kind):
    abandon(kit, kind)
    assert "add --force" in cli("groups delete g -y", 1)
    assert cli("groups delete g --force --dry-run") == "Would delete g.\n"
    assert cli.remarks == "Would remove app from g.\n"
    assert cli.json("groups g")["members"]
    assert cli("groups delete g --force -y") == "Deleted g.\n"
    assert cli.json("groups") == []


@pytest.mark.parametrize("kind", COMMITTING)
def test_a_deletion_of_offsets_advises_force_which_works(cli, kit, kind):
    cli("groups reset g t --to 0 -y")
    abandon(kit, kind)  # the streams member has no tasks yet, so its description names no topic
    assert "add --force" in cli("groups delete g --topic t -y", 1)
    cli("groups delete g --topic t --force --dry-run")
    assert cli.remarks == "Would remove app from g.\n"
    cli("groups delete g --topic t --force -y")
    assert kit.committed("g", "t") == {}


@pytest.mark.parametrize("kind", ["consumer", "streams"])
def test_the_successor_of_a_killed_static_member_is_advised_to_evict(cli, kit, kind):
    with Client([kit.bootstrap_servers], {}) as client:
        join(client, kind, "old", "one")
        with pytest.raises(AssertionError):
            join(client, kind, "new", "one")
        eventually(lambda: "run `pykbroker groups evict g" in kit.report())
        cli("groups evict g -y")
        join(client, kind, "new", "one")
