"""AddRaftVoter on a static quorum, forwarded by a broker, with Apache Kafka's responses."""

import pytest

from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.add_raft_voter import AddRaftVoterRequest, Listener
from tests.support.requests.asker import Asker

SOME = Uuid(range(16))


@pytest.mark.parametrize("version", [0, 1])
@pytest.mark.parametrize(
    ("cluster_id", "voter", "directory", "code", "message"),
    [
        (None, 2, SOME, ErrorCode.UNSUPPORTED_VERSION, "adding voter because the kraft.version feature is 0"),
        (None, -1, SOME, ErrorCode.INVALID_REQUEST, "Add voter request didn't include a valid voter"),
        (None, 2, ZERO_UUID, ErrorCode.INVALID_REQUEST, "Add voter request didn't include a valid voter"),
        ("other", 2, SOME, ErrorCode.INCONSISTENT_CLUSTER_ID, None),
    ],
)
def test_a_voter_cannot_be_added_to_a_static_quorum(
    cluster: Asker, version: int, cluster_id: str | None, voter: int, directory: Uuid, code: int, message: str | None
) -> None:
    listeners = [Listener(name="CONTROLLER", host="localhost", port=9093)]
    request = AddRaftVoterRequest(
        cluster_id=cluster_id, timeout_ms=1000, voter_id=voter, voter_directory_id=directory, listeners=listeners
    )
    response = cluster.ask(request, version)
    assert (response.throttle_time_ms, response.error_code) == (0, code)
    if message is not None:
        assert response.error_message.endswith(message)
