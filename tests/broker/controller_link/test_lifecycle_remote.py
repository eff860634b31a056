"""Tests the broker lifecycle with a remote controller that rejects requests, does not respond, or is down."""

from collections.abc import Callable
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.controller_link.lifecycle_loop import REGISTRATION_PAUSE, LifecycleLoop
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatResponse
from pykbroker.protocol.messages.broker_registration import BrokerRegistrationResponse
from tests.broker.controller.images import broker
from tests.broker.metadata.history import uuid
from tests.support.controller_nodes import CLUSTER, ENDPOINT
from tests.support.metadata_logs import config

GONE = KafkaError(ErrorCode.REQUEST_TIMED_OUT, "No controller answered within 9 s: a:1: refused")
UNFENCED = BrokerHeartbeatResponse(is_caught_up=True, is_fenced=False)


class Controller:
    """Responds with `answer(api key, request)`, or raises it if it is an exception. GONE takes nine seconds."""

    def __init__(self, answer: Callable[[int, Any], Message | Exception]) -> None:
        self.answer = answer
        self.asked: list[tuple[float, int, Any]] = []

    async def call(self, api_key: int, request: Any) -> Message:
        self.asked.append((round(trio.current_time(), 3), api_key, request))
        answer = self.answer(api_key, request)
        if answer is GONE:
            await trio.sleep(9)
        if isinstance(answer, Exception):
            raise answer
        return answer

    @property
    def times(self) -> list[float]:
        return [time for time, *_ in self.asked]


def lifecycle(answer: Callable[[int, Any], Message | Exception], **images: Any) -> tuple[LifecycleLoop, Controller]:
    controller = Controller(answer)
    image = MetadataImage.empty(CLUSTER)._replace(**images)
    loop = LifecycleLoop(
        link=controller,
        config=config(),
        image=lambda: image,
        node_id=2,
        cluster_id=CLUSTER,
        incarnation_id=uuid(7),
        directory_ids=[uuid(1)],
        endpoints=[ENDPOINT],
    )
    return loop, controller


async def test_registration_is_retried_until_the_previous_session_expires(
    autojump_clock: trio.testing.MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    answers: list[Any] = [KafkaError(ErrorCode.DUPLICATE_BROKER_REGISTRATION)] * 4
    answers.append(BrokerRegistrationResponse(broker_epoch=33))
    loop, controller = lifecycle(lambda *_: answers.pop(0))
    assert await loop.register() == 33
    assert controller.times == [0, 2, 4, 6, 8]
    (line,) = [record.message for record in caplog.records]
    assert "another process is registered with node.id=2" in line
    assert "its session ends within 9 s" in line
    assert "give each broker a node.id of its own" in line


async def test_registration_gives_up_after_its_timeout(autojump_clock: trio.testing.MockClock) -> None:
    loop, controller = lifecycle(lambda *_: KafkaError(ErrorCode.DUPLICATE_BROKER_REGISTRATION))
    with pytest.raises(KafkaError, match="Broker 2 cannot register with the controller: another process") as caught:
        await loop.register()
    assert caught.value.code == ErrorCode.DUPLICATE_BROKER_REGISTRATION
    assert controller.times[-1] == 60 - REGISTRATION_PAUSE


async def test_registration_is_retried_while_the_controller_is_unreachable(
    autojump_clock: trio.testing.MockClock,
) -> None:
    loop, controller = lifecycle(lambda *_: GONE)
    with pytest.raises(KafkaError, match="a:1: refused"):
        await loop.register()
    assert controller.times == [0, 11, 22, 33, 44, 55]


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (ErrorCode.INCONSISTENT_CLUSTER_ID, f"another cluster than this broker's data, whose cluster.id is {CLUSTER}"),
        (ErrorCode.INVALID_REGISTRATION, "its log directories, listeners or features do not suit the cluster"),
        (ErrorCode.UNSUPPORTED_VERSION, "the cluster has finalized a feature level that this pykbroker does not have"),
    ],
)
async def test_permanent_registration_error_is_raised_without_a_retry(
    code: ErrorCode, message: str, autojump_clock: trio.testing.MockClock
) -> None:
    loop, controller = lifecycle(lambda *_: KafkaError(code, "as the controller put it"))
    with pytest.raises(KafkaError) as caught:
        await loop.register()
    assert message in str(caught.value.message)
    assert controller.times == [0]


async def test_heartbeats_continue_while_the_controller_is_unreachable(
    nursery: trio.Nursery, autojump_clock: trio.testing.MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO")
    answers: list[Any] = [UNFENCED, GONE, GONE, UNFENCED, UNFENCED]
    loop, controller = lifecycle(lambda *_: answers.pop(0))
    await nursery.start(loop.run)
    await trio.sleep(29)
    assert controller.times == [2, 4, 15, 26, 28]
    assert [record.message for record in caplog.records] == [
        "No heartbeat reaches the controller: No controller answered within 9 s: a:1: refused. Trying again.",
        "The controller responds to heartbeats again",
    ]
    nursery.cancel_scope.cancel()


async def test_broker_stops_when_a_newer_process_registers_its_id(autojump_clock: trio.testing.MockClock) -> None:
    loop, _ = lifecycle(
        lambda key, _: (
            BrokerRegistrationResponse(broker_epoch=33)
            if key == ApiKey.BROKER_REGISTRATION
            else KafkaError(ErrorCode.STALE_BROKER_EPOCH)
        ),
        brokers={2: broker(2, epoch=34)},
    )
    await loop.register()
    with pytest.raises(KafkaError, match=r"another process has registered with node\.id=2"):
        await loop.run()


async def test_stale_epoch_error_is_retried_while_the_local_image_lags(autojump_clock: trio.testing.MockClock) -> None:
    answers: list[Any] = [
        BrokerRegistrationResponse(broker_epoch=33),
        KafkaError(ErrorCode.STALE_BROKER_EPOCH),
        UNFENCED,
    ]
    loop, controller = lifecycle(lambda *_: answers.pop(0), brokers={2: broker(2, epoch=30)})
    await loop.register()
    await loop.unfence()
    assert len(controller.asked) == 3


async def test_unfencing_waits_for_an_unreachable_controller(autojump_clock: trio.testing.MockClock) -> None:
    answers: list[Any] = [GONE, BrokerHeartbeatResponse(is_fenced=True), UNFENCED]
    loop, controller = lifecycle(lambda *_: answers.pop(0), brokers={2: broker(2)})
    await loop.unfence()
    assert controller.times == [0, 9.05, 9.1]


# Controlled shutdown


async def test_controlled_shutdown_waits_as_long_as_the_controller_responds(
    autojump_clock: trio.testing.MockClock,
) -> None:
    answers = [BrokerHeartbeatResponse(should_shut_down=False)] * 400 + [BrokerHeartbeatResponse(should_shut_down=True)]
    loop, controller = lifecycle(lambda *_: answers.pop(0))
    await loop.controlled_shutdown()
    assert controller.times[-1] == pytest.approx(0.05 * 399)
    assert all(request.want_shut_down for *_, request in controller.asked)


async def test_controlled_shutdown_times_out_without_a_controller(
    autojump_clock: trio.testing.MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    loop, controller = lifecycle(lambda *_: GONE)
    await loop.controlled_shutdown()
    assert (controller.times, trio.current_time()) == ([0], 9)
    assert "Stopping without controlled shutdown: no response from the controller for 9 s" in caplog.text


async def test_controlled_shutdown_times_out_if_the_controller_stops_responding(
    autojump_clock: trio.testing.MockClock,
) -> None:
    answers: list[Any] = [BrokerHeartbeatResponse(), *[KafkaError(ErrorCode.REQUEST_TIMED_OUT, "refused")] * 1000]
    loop, _ = lifecycle(lambda *_: answers.pop(0))
    await loop.controlled_shutdown()
    assert trio.current_time() == pytest.approx(9, abs=0.1)


async def test_replaced_broker_skips_controlled_shutdown(
    autojump_clock: trio.testing.MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    loop, _ = lifecycle(lambda *_: KafkaError(ErrorCode.STALE_BROKER_EPOCH), brokers={2: broker(2, epoch=34)})
    await loop.controlled_shutdown()
    assert "Stopping without controlled shutdown: another process has registered with node.id=2" in caplog.text
