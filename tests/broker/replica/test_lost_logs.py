"""A broker reports logs that were removed while it was stopped, before it can lead them."""

import shutil

import pytest

from pykbroker.broker.replica.directory_loop import DirectoryLoop
from pykbroker.ids import DIRECTORY_LOST, DIRECTORY_UNASSIGNED
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.assign_replicas_to_dirs import AssignReplicasToDirsResponse
from tests.broker.replica.test_directory_move import T0, TwoDirectories, batch


class Controller:
    """Rejects the first request."""

    def __init__(self):
        self.directories = []

    async def call(self, api_key, request):
        code = 0 if self.directories else ErrorCode.NOT_CONTROLLER
        self.directories.append(request.directories[0].id)
        return AssignReplicasToDirsResponse(error_code=code)


@pytest.mark.parametrize("case", ["removed", "emptied", "intact", "moved", "single replica", "deleted topic"])
async def test_only_lost_logs_with_other_replicas_are_reported(tmp_path, nursery, autojump_clock, case):
    before = TwoDirectories(tmp_path)
    before.create("t")
    before.replicas.find(*T0).append(batch(), -1, before.clock.wall_ms())
    before.logs.shutdown(7)
    folder = tmp_path / "one" / str(T0)
    if case == "emptied":
        next(folder.glob("*.log")).write_bytes(b"")
    elif case == "moved":
        shutil.move(folder, tmp_path / "two")
    elif case != "intact":
        shutil.rmtree(folder)
    TwoDirectories(tmp_path).logs.shutdown(7)  # this run overwrites the checkpoints, but reaches no controller

    stand, controller, topic = TwoDirectories(tmp_path), Controller(), before.image.topics.get("t")
    assert stand.logs.previous_broker_epoch() == (7 if case == "intact" else -1)
    replicas = (1,) if case == "single replica" else (1, 2)
    state = topic.partitions[0]._replace(replicas=replicas, directories=(DIRECTORY_UNASSIGNED,) * len(replicas))
    if case != "deleted topic":
        stand.set_topic(topic._replace(partitions={0: state}))
    await nursery.start(DirectoryLoop(stand.directories, controller, stand.metadata, 1, lambda: 8, None).run)
    assert controller.directories.count(DIRECTORY_LOST) == (2 if case in ("removed", "emptied") else 0)
    assert not list(tmp_path.glob("*/lost-logs-checkpoint"))
    stand.close()
