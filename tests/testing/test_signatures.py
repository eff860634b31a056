"""The calls shown in the manual match the real signatures of the test kit."""

import inspect
import re
from ast import literal_eval
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.testing import Fault, KafkaBroker
from pykbroker.testing.api.fault import AsyncFault
from pykbroker.testing.api.timing import AsyncKafkaClock, KafkaClock
from pykbroker.testing.kafka_broker import AsyncKafkaBroker

MANUAL = Path(__file__).resolve().parents[2] / "pykbroker" / "manual"
CLASSES = {"blocking": (KafkaBroker, Fault, KafkaClock), "aio": (AsyncKafkaBroker, AsyncFault, AsyncKafkaClock)}


def shown_calls() -> Iterator[str]:
    for page in ("testing.md", "fixtures.md", "faults.md", "clock.md"):
        text = (MANUAL / page).read_text("utf-8")
        yield from re.findall(r"`(?:await )?[a-z.]*?\b([a-z_]+\([^`]*\))`", text)


def check(call: str, classes: tuple[type, ...]) -> None:
    """Raises unless `call` matches the method's signature.

    `name` and `name=default` are positional parameters, and `name=` is a keyword. A call with a literal or `...` among
    its positional arguments is an example, so its keywords only need to exist.
    """
    name, _, inside = call.removesuffix(")").partition("(")
    [method] = [getattr(owner, name) for owner in classes if hasattr(owner, name)]
    signature = inspect.signature(method)
    parameters = list(signature.parameters.values())[1:]
    arguments = [argument.partition("=") for argument in inside.split(", ") if argument]
    is_example = False
    keywords = {}
    for position, (word, equals, default) in enumerate(arguments):
        if not word.isidentifier():
            is_example = True
        elif equals and (is_example or not default):
            keywords[word] = None
        else:
            parameter = parameters[position]
            assert (parameter.name, parameter.kind) == (word, parameter.POSITIONAL_OR_KEYWORD), signature
            assert not equals or parameter.default == literal_eval(default), signature
    positional = [word for word, _, _ in arguments if word != "..." and word not in keywords]
    signature.bind_partial(None, *positional, **keywords)


@pytest.mark.parametrize("face", CLASSES)
@pytest.mark.parametrize("call", sorted(set(shown_calls())))
def test_a_call_in_the_manual_fits_the_signature(call: str, face: str) -> None:
    check(call, CLASSES[face])


def test_calls_are_extracted_from_the_manual() -> None:
    assert {"create_topic", "wait_until_fired", "advance"} <= {call.partition("(")[0] for call in shown_calls()}


@pytest.mark.parametrize(
    "call",
    [
        "produce(topic, value, key=None)",
        "create_topic(name=None, replicas=1)",
        "create_topic(name=None, partitions=2)",
        "records(topic, offset=)",
    ],
    ids=["keyword-only", "order", "default", "unknown keyword"],
)
def test_a_wrong_signature_is_noticed(call: str) -> None:
    with pytest.raises((AssertionError, TypeError)):
        check(call, CLASSES["blocking"])


@pytest.mark.slow
@pytest.mark.parametrize("process", [False, True], ids=["thread", "process"])
def test_positional_arguments_take_effect(process: bool, tmp_path: Path) -> None:
    with KafkaBroker(process=process) as kafka:
        kafka.create_topic("orders", 3, 1, {"retention.ms": 60_000})
        about = kafka.describe_topic("orders")
        assert (about.partitions, about.settings) == (3, {"retention.ms": "60000"})
        kafka.produce("orders", "first", partition=0)
        kafka.produce("orders", "second", partition=2)
        assert [record.text for record in kafka.records("orders", 2)] == ["second"]
        [found] = kafka.wait_for_records("orders", 1, lambda record: record.partition == 0)
        assert found.text == "first"
        with pytest.raises(TimeoutError, match="billing"):
            kafka.wait_until_consumed("billing", "orders", timeout=0)
        kafka.save("orders", tmp_path / "saved")
        kafka.load(tmp_path / "saved", "copy")
        assert len(kafka.records("copy")) == 2


async def test_positional_arguments_take_effect_through_aio() -> None:
    async with KafkaBroker().aio as kafka:
        await kafka.create_topic("orders", 3)
        await kafka.produce("orders", "first", partition=0)
        await kafka.produce("orders", "second", partition=2)
        assert [record.text for record in await kafka.records("orders", 2)] == ["second"]
