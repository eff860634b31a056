"""Runs the tests of tests/broker/handlers/broker over a socket, and adds one that needs a real fsync."""

from tests.broker.handlers.broker.test_dead_letters import *  # noqa: F403
from tests.broker.handlers.broker.test_dead_letters import taken
from tests.support.requests.configs import DONE, TOPIC
from tests.support.requests.dead_letters import DeadLetters, alter
from tests.support.requests.share_member import REJECT
from tests.support.requests.socket_asker import SocketAsker


def test_dead_letters_are_written_to_a_topic_with_flush_messages(sharing: SocketAsker) -> None:
    shared = DeadLetters(sharing)
    assert alter(sharing, TOPIC, shared.queue.name, flush_messages="1") == DONE
    assert taken(shared, 3).acknowledged((0, 2, [REJECT])) == DONE
    assert len(shared.letters(3)) == 3
