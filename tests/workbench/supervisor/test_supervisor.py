"""The supervisor's state machine for broker processes."""

import pytest

from pykbroker.workbench.supervisor.supervisor import (
    STOP_TIMEOUT,
    Announce,
    Answer,
    Effect,
    Finish,
    Kill,
    Say,
    Start,
    State,
    Supervisor,
    Terminate,
)

REQUEST = 77


def serving(count: int = 3) -> Supervisor:
    supervisor = Supervisor(count)
    supervisor.start_all()
    for number in range(1, count + 1):
        supervisor.started(number, 1000 + number)
        supervisor.is_ready(number, f"localhost:{9091 + number}")
    return supervisor


def states(supervisor: Supervisor) -> list[State]:
    return [child.state for child in supervisor.children.values()]


def logged(effects: list[Effect]) -> list[str]:
    return [effect.text for effect in effects if isinstance(effect, Say)]


def actions(effects: list[Effect]) -> list[Effect]:
    """Returns the effects other than log messages."""
    return [effect for effect in effects if not isinstance(effect, Say)]


def test_all_are_announced_when_the_last_is_ready() -> None:
    supervisor = Supervisor(3)
    assert supervisor.start_all() == [Start(1), Start(2), Start(3)]
    assert supervisor.is_ready(2, "h:2") == []
    assert supervisor.is_ready(3, "h:3") == []
    assert states(supervisor) == [State.STARTING, State.SERVING, State.SERVING]
    assert supervisor.is_ready(1, "h:1") == [Announce(("h:1", "h:2", "h:3"))]


def test_a_broker_that_cannot_start_aborts_the_startup() -> None:
    supervisor = Supervisor(3)
    supervisor.start_all()
    supervisor.is_ready(1, "h:1")
    effects = supervisor.exited(2, 2, 0.0)
    assert "broker 2 (pid 0) ended with exit code 2 while it started" in logged(effects)[0]
    assert actions(effects) == [Terminate(3)]
    assert actions(supervisor.exited(3, -15, 0.0)) == [Terminate(1)]
    assert actions(supervisor.exited(1, 0, 0.0)) == [Finish(2)]


def test_a_broker_killed_during_startup_gives_exit_code_1() -> None:
    supervisor = Supervisor(1)
    supervisor.start_all()
    assert actions(supervisor.exited(1, -9, 0.0)) == [Finish(1)]


def test_a_broker_is_stopped_and_started_again() -> None:
    supervisor = serving()
    assert supervisor.stop(2, REQUEST, 0.0) == [Terminate(2)]
    assert states(supervisor)[1] is State.STOPPING
    assert supervisor.exited(2, 0, 1.0) == [Say("broker 2 stopped"), Answer(REQUEST, "")]
    assert states(supervisor)[1] is State.STOPPED
    assert supervisor.start(2, REQUEST) == [Start(2)]
    assert supervisor.is_ready(2, "h:2") == [Answer(REQUEST, ""), Say("broker 2 serves at h:2")]


def test_a_killed_broker_can_be_started_again() -> None:
    supervisor = serving()
    assert supervisor.kill(1, REQUEST) == [Kill(1)]
    assert supervisor.exited(1, -9, 0.0) == [Say("broker 1 was killed"), Answer(REQUEST, "")]
    assert states(supervisor)[0] is State.DIED
    assert supervisor.start(1, REQUEST) == [Start(1)]


def test_a_broker_that_dies_is_logged_and_not_restarted() -> None:
    supervisor = serving()
    effects = supervisor.exited(3, -11, 0.0)
    assert effects == [
        Say("broker 3 (pid 1003) ended by signal 11; `pykbroker cluster start 3` starts it again"),
    ]
    assert states(supervisor)[2] is State.DIED
    assert supervisor.children[3].how == "ended by signal 11"


def test_a_failed_restart_fails_only_the_request() -> None:
    supervisor = serving()
    supervisor.exited(3, -9, 0.0)
    supervisor.start(3, REQUEST)
    assert actions(supervisor.exited(3, 2, 0.0)) == [
        Answer(REQUEST, "broker 3 ended with exit code 2: look for the cause in the cluster's log")
    ]
    assert not supervisor.is_stopping


def test_commands_that_do_not_fit_the_state_are_rejected() -> None:
    supervisor = serving()
    assert supervisor.start(1, REQUEST) == [Answer(REQUEST, "broker 1 is serving already")]
    assert supervisor.stop(4, REQUEST, 0.0) == [Answer(REQUEST, "there is no broker 4, only 1 to 3")]
    supervisor.stop(1, 1, 0.0)
    assert supervisor.stop(1, REQUEST, 0.0) == [Answer(REQUEST, "broker 1 is stopping, not serving")]
    supervisor.exited(1, 0, 0.0)
    assert supervisor.kill(1, REQUEST) == [Answer(REQUEST, "broker 1 is stopped: it has no process")]
    supervisor.shut_down(0.0)
    assert supervisor.start(1, REQUEST) == [Answer(REQUEST, "cannot start a broker: the supervisor is shutting down")]


def test_a_kill_supersedes_a_stop_in_progress() -> None:
    supervisor = serving()
    supervisor.stop(2, 1, 0.0)
    assert supervisor.kill(2, REQUEST) == [Answer(1, "broker 2 was killed meanwhile"), Kill(2)]
    effects = supervisor.exited(2, -9, 0.0)
    assert actions(effects) == [Answer(REQUEST, "")]
    assert supervisor.next_deadline() == float("inf")


def test_shutdown_stops_brokers_one_at_a_time_in_reverse_order() -> None:
    supervisor = serving()
    assert supervisor.shut_down(0.0) == [Terminate(3)]
    assert actions(supervisor.exited(3, 0, 1.0)) == [Terminate(2)]
    assert actions(supervisor.exited(2, 0, 2.0)) == [Terminate(1)]
    assert actions(supervisor.exited(1, 0, 3.0)) == [Finish(0)]


def test_shutdown_waits_for_a_stop_in_progress() -> None:
    supervisor = serving()
    supervisor.stop(1, REQUEST, 0.0)
    assert supervisor.shut_down(0.0) == []
    assert actions(supervisor.exited(1, 0, 0.0)) == [Answer(REQUEST, ""), Terminate(3)]


def test_shutdown_without_running_brokers_finishes_immediately() -> None:
    supervisor = serving(1)
    supervisor.exited(1, -9, 0.0)
    assert supervisor.shut_down(0.0) == [Finish(0)]


def test_a_second_shutdown_request_kills_all_brokers() -> None:
    supervisor = serving()
    supervisor.shut_down(0.0)
    assert supervisor.shut_down(0.0) == [Kill(1), Kill(2), Kill(3)]
    for number in (1, 2):
        assert actions(supervisor.exited(number, -9, 0.0)) == []
    assert actions(supervisor.exited(3, -9, 0.0)) == [Finish(1)]


def test_a_broker_that_does_not_stop_in_time_is_killed() -> None:
    supervisor = serving(2)
    supervisor.shut_down(10.0)
    assert supervisor.next_deadline() == 10.0 + STOP_TIMEOUT
    assert supervisor.on_deadline(10.0 + STOP_TIMEOUT - 1) == []
    effects = supervisor.on_deadline(10.0 + STOP_TIMEOUT)
    assert effects == [Say("broker 2 has not stopped within 60 seconds: killing it"), Kill(2)]
    assert supervisor.next_deadline() == float("inf")
    assert logged(supervisor.exited(2, -9, 80.0)) == ["broker 2 (pid 1002) ended by signal 9 while it stopped"]


@pytest.mark.parametrize("state", [State.STOPPING, State.SERVING])
def test_a_late_ready_line_changes_nothing(state: State) -> None:
    supervisor = serving()
    if state is State.STOPPING:
        supervisor.stop(1, REQUEST, 0.0)
    assert supervisor.is_ready(1, "h:9") == []
    assert supervisor.children[1].state is state


def test_only_an_exit_that_no_command_caused_is_a_failure() -> None:
    supervisor = Supervisor(2)
    supervisor.start_all()
    for number in (1, 2):
        supervisor.is_ready(number, f"localhost:{number}")
    supervisor.kill(1, request=7)
    for number in (1, 2):
        supervisor.exited(number, -9, now=0.0)
    failures = [child.unreported_failure for child in supervisor.children.values()]
    assert failures == ["", "broker 2 has failed: it ended by signal 9"]
