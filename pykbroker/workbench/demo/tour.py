"""The demo's commands. Each yields its output in paragraphs as it observes what happens."""

import time
from collections.abc import Iterator
from itertools import count

from pykbroker.text import words
from pykbroker.workbench.client.offsets import START
from pykbroker.workbench.demo import shop
from pykbroker.workbench.demo.cluster import BROKERS, DemoError
from pykbroker.workbench.demo.programs import Program, Seller, Service
from pykbroker.workbench.demo.stage import ORDERS, Stage

Answer = Iterator[str]
_CATCH_UP_TIMEOUT = 20.0  # seconds to wait for consumers to catch up before the prompt returns
_ORDERS_AFTER_KILL = 10


def status(stage: Stage) -> Answer:
    yield f"{len(stage.live_brokers())} of {len(BROKERS)} brokers run."
    for program in stage.programs.values():
        state = f"{program.name:<12}{'runs' if program.runs else 'stopped':<9}"
        if isinstance(program, Seller):
            yield f"{state}wrote {program.total:,} to {program.topic}"
        elif isinstance(program, Service):
            yield f"{state}read {program.total:,} from {program.topic}, {stage.lag(program):,} behind"


def stop(stage: Stage, program: Program) -> Answer:
    if not program.runs:
        raise DemoError(f"{program.name} is stopped already. `start {program.name}` starts it.")
    program.stop()
    if isinstance(program, Service):
        yield (
            f"{program.name} has stopped after {words.count(program.total, 'record')}. No other program notices. "
            f"What is written to {program.topic} from now on waits for it: that is its lag."
        )
        yield f"Watch the lag, then type `start {program.name}`: {stage.link('group', program.name)}"
    else:
        yield f"{program.name} writes nothing until you type `start {program.name}`: {stage.link('now')}"


def start(stage: Stage, program: Program) -> Answer:
    if program.runs:
        raise DemoError(f"{program.name} is already running. `stop {program.name}` stops it.")
    if isinstance(program, Service):
        yield f"{program.name} is {words.count(stage.lag(program), 'record')} behind, and starts again."
        yield from _catch_up(stage, program)
    else:
        program.start()
        yield f"{program.name} writes again: {stage.link('now')}"


def replay(stage: Stage) -> Answer:
    names = (f"analytics{number if number > 1 else ''}" for number in count(1))
    service = Service(stage.servers, next(name for name in names if name not in stage.programs), ORDERS)
    yield (
        f"A new service, {service.name}, reads all {words.count(stage.lag(service), 'order')} from the first one. "
        "A queue would have dropped them on delivery; in Kafka, reading removes nothing."
    )
    yield from _catch_up(stage, service)


def _catch_up(stage: Stage, service: Service) -> Answer:
    yield f"Watch it: {stage.link('group', service.name)}"
    ends, before, began = stage.offsets(service.topic), service.total, time.monotonic()
    stage.run(service)
    if stage.comes_true(lambda: not stage.lag(service, ends), _CATCH_UP_TIMEOUT):
        took = words.duration(time.monotonic() - began)
        yield f"{service.name} has caught up: {words.count(service.total - before, 'record')} in {took}."
    else:
        yield f"{service.name} has read {service.total - before:,} so far, and is {stage.lag(service):,} behind."


def kill(stage: Stage, broker: int | None, verb: str = "kill") -> Answer:
    _need_shop(stage)
    if down := set(BROKERS) - stage.live_brokers():
        raise DemoError(
            f"Broker {min(down)} is down already, and the shop needs two copies of each order. `start broker` first."
        )
    before = _leaders(stage)
    broker = broker or before.get(0, BROKERS[0])
    stage.cluster.command(verb, broker)
    began, placed = time.monotonic(), len(stage.shop.placed)
    yield f"Broker {broker} {'is dead, as after a crash' if verb == 'kill' else 'has stopped'}. The shop keeps selling…"
    stage.wait("new leaders", lambda: broker not in stage.live_brokers() | set(_leaders(stage).values()))
    for number, leader in _leaders(stage).items():
        if before.get(number) == broker:
            yield f"Broker {leader} had a copy of partition {number}, and leads it after {_since(began)}."
    stage.wait("more orders", lambda: len(stage.shop.placed) >= placed + _ORDERS_AFTER_KILL)
    meanwhile = stage.shop.placed[placed:]
    stage.wait("the orders to be confirmed", stage.shop.confirm)
    confirmed = stage.shop.confirmed.copy()
    lost = confirmed - {number for number, _ in stage.stored_orders(stage.offsets(ORDERS, START))}
    yield (
        f"The shop took {words.count(len(meanwhile), 'order')} meanwhile. "
        f"Reading back all {len(confirmed):,} finds {len(lost) or 'none'} missing."
    )
    yield f"Look, then type `start broker`: {stage.link('cluster')}"


def revive(stage: Stage, broker: int | None) -> Answer:
    began = time.monotonic()
    wanted = {broker} if broker else set(BROKERS)
    # Without a broker id, start every broker. If all are down, the cluster cannot report which ones to start.
    for number in wanted:
        stage.cluster.command("start", number)
    stage.wait(
        "the copies",
        lambda: all(wanted <= set(partition.in_sync) for partition in stage.partitions(ORDERS).values()),
    )
    who = f"Broker {broker} runs and has" if broker else "All three brokers run, and each has"
    yield f"{who} a full copy of the orders, after {_since(began)}: {stage.link('cluster')}"


def twice(stage: Stage) -> Answer:
    _need_shop(stage)
    order = shop.new_order(number := next(stage.shop.numbers))
    ends = stage.offsets(ORDERS)
    stage.shop.place(order)
    stage.shop.place(order)
    stage.wait("the order to be confirmed", stage.shop.confirm)
    stored = [record for stored_id, record in stage.stored_orders(ends) if stored_id == number]
    if len(stored) != 2:
        raise DemoError(f"The shop sent order {number} twice, but {ORDERS} has it {_times(len(stored))}.")
    first, second = stored
    yield (
        f"{order['customer'].title()} clicks Buy twice. Kafka stores order {number} twice, at offsets {first.offset} "
        f"and {second.offset} of partition {first.partition}."
    )
    readers = [service for service in stage.services() if service.topic == ORDERS]
    stage.comes_true(lambda: all(service.got[number] >= 2 for service in readers if service.runs), _CATCH_UP_TIMEOUT)
    for service in readers:
        got, done = service.got[number], service.done[number]
        why = ": it remembers the ids of orders" if done < got else ""
        yield f"  {service.name} " + (
            f"got it {_times(got)} and acted {_times(done)}{why}" if got else "has not got it yet"
        )
    yield (
        "The producer is idempotent, but that only drops its own retries of one send. Two sends are two records, "
        "and only a reader can know that they mean one order."
    )
    yield f"See both: {stage.link('topic', ORDERS)}"


def _need_shop(stage: Stage) -> None:
    if not stage.shop.runs:
        raise DemoError("That needs orders: `start shop` first.")


def _leaders(stage: Stage) -> dict[int, int]:
    return {number: partition.leader for number, partition in stage.partitions(ORDERS).items()}


def _since(began: float) -> str:
    return words.duration(time.monotonic() - began)


def _times(number: int) -> str:
    return {1: "once", 2: "twice"}.get(number, f"{number} times")
