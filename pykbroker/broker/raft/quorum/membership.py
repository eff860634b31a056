"""A follower keeps its own entry in the voter set current, and may ask to become a voter (KIP-853, auto-join)."""

from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.raft.quorum.voter_set import VoterNode, VoterSet, is_voter
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.raft.metadata_log import MetadataLog
    from pykbroker.broker.raft.quorum.quorum_messages import QuorumMessages
    from pykbroker.protocol.message import Message

LOG = get_logger("pykbroker.raft")
# Seconds between two requests.
PAUSE: Final = 0.2
# These errors mean that another change or an election came first.
_TRANSIENT: Final = (
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.DUPLICATE_VOTER,
    ErrorCode.VOTER_NOT_FOUND,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.UNKNOWN_LEADER_EPOCH,
    ErrorCode.BROKER_NOT_AVAILABLE,
)


class Membership:
    """Decides which voter change a follower requests from the leader."""

    def __init__(
        self, local: VoterNode, messages: QuorumMessages, log: MetadataLog, config: BrokerConfig, *, joins: bool
    ) -> None:
        self._local = local
        self._messages = messages
        self._log = log
        self._config = config
        self._joins = joins
        self._not_before = 0.0
        self._reported_in_epoch = -1
        self._logged_error = 0

    def next_request(self, voters: VoterSet, epoch: int, now: float) -> Message | None:
        """Returns the request to send to the leader, if any. Call it only when the log has caught up."""
        if now < self._not_before or (request := self._request(voters, epoch)) is None:
            return None
        self._not_before = now + PAUSE
        return request

    def _request(self, voters: VoterSet, epoch: int) -> Message | None:
        local = self._local
        if not self._log.quorum.kraft_version:
            # The leader of a static quorum needs each voter's directory id before it can raise kraft.version.
            is_due = local.id in voters and self._reported_in_epoch != epoch
            return self._messages.update_voter(epoch) if is_due else None
        if is_voter(voters, local.id, local.directory_id):
            # Without the setting, a node joins only once, so that an operator can remove it while it runs.
            if self._log.is_quorum_committed and not self._config.controller_quorum_auto_join_enable:
                self._joins = False
            return None if voters[local.id] == local else self._messages.update_voter(epoch)
        if not self._joins:
            return None
        if local.id in voters:  # the entry is from before this node lost its disk
            return self._messages.remove_voter(voters[local.id])
        return self._messages.add_voter(self._config.controller_quorum_request_timeout_ms)

    def on_response(self, api_key: int, response: Any, epoch: int) -> None:
        code = response.error_code
        if api_key == ApiKey.UPDATE_RAFT_VOTER and code in (ErrorCode.NONE, ErrorCode.UNSUPPORTED_VERSION):
            self._reported_in_epoch = epoch
        elif code and code != self._logged_error:
            detail = getattr(response, "error_message", None) or ""
            # A new voter that the leader cannot reach would otherwise stay an observer without a word.
            if code not in _TRANSIENT or detail.startswith("Cannot reach"):
                self._logged_error = code
                name = API_TABLE[api_key].name
                LOG.warning("The leader rejects this node's %s with %s. %s", name, error_of(code).name, detail)
