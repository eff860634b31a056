"""The short path of Produce has the same responses and effects as the general one, and needs each of its conditions."""

import ast
import copy
import gc
import inspect
import re
import textwrap
import weakref
from collections import Counter
from contextlib import closing

import pytest

from pykbroker.broker.dispatch import session
from pykbroker.broker.dispatch.session import MAX_KNOWN_START_BYTES, MAX_KNOWN_STARTS, Session
from pykbroker.broker.handlers.broker import produce
from pykbroker.broker.log.segment import LogSegment
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.replica.partition import Partition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.fast_produce import Destination
from pykbroker.protocol.headers import encode_request_header
from tests.broker.handlers.broker.produce_twins import EVENTS, Observed, compare, topic_id
from tests.support.requests.asker import TIMESTAMP, Topic, batch, for_version, produce_request

SEEDS = range(25)
# These changes only leave more requests to slower code, so the results stay the same.
SAVE_ONLY_TIME = [
    "key in self.untapped -> False",
    "tap is None -> False",
    "isinstance(topic, str) -> True",
    "length > 127 -> False",
    "-> length < 1 << 14",
    "partition.append_plain(records, acks, now_ms)) -> False",
    "acks == ACKS_ALL -> True",
    "log.high_watermark <= info.last_offset -> True",
    "self._has_new_entry -> True",
    "self._has_full_index() -> True",
]
SHORT_PATH = [
    produce.handle_frame,
    produce.handle_known,
    produce.Target.find,
    Destination.records_in,
    Partition.append_plain,
    UnifiedLog.append_plain,
    LogSegment.try_append,
]


async def compare_all(folder):
    return sum([await compare(folder / str(seed), seed) for seed in SEEDS], Counter())


@pytest.mark.slow
async def test_random_requests_get_the_same_outcome_on_both_paths(tmp_path, autojump_clock):
    uses = await compare_all(tmp_path)
    assert uses.keys() == {*EVENTS, "fill_disk", "short_append"}
    assert uses["short_append"] > 500


def removals(test, neutral):
    """Yields each condition within `test`, and its replacements. Each lacks the condition, or one bound of a range."""
    if isinstance(test, ast.BoolOp):
        for operand in test.values:
            yield from removals(operand, isinstance(test.op, ast.And))
    elif isinstance(test, ast.UnaryOp):
        yield from removals(test.operand, not neutral)
    elif isinstance(test, ast.Compare) and len(test.ops) == 2:
        (first, second), (value, high) = test.ops, test.comparators
        yield test, ast.Compare(test.left, [first], [value])
        yield test, ast.Compare(value, [second], [high])
    else:
        yield test, ast.Constant(neutral)


def mutants(function, only=lambda name: True):
    """Yields a parameter for each condition of `function`, with the code that lacks it."""
    tree = ast.parse(textwrap.dedent(inspect.getsource(function)))
    for node in [node for node in ast.walk(tree) if isinstance(node, ast.If | ast.IfExp)]:
        # Without its condition, a statement is skipped, and an expression has its first value.
        for condition, replacement in removals(node.test, isinstance(node, ast.IfExp)):
            name = f"{function.__qualname__}: {ast.unparse(condition)} -> {ast.unparse(replacement)}"
            if only(name) and not any(text in name for text in SAVE_ONLY_TIME):
                changed = ast.fix_missing_locations(copy.deepcopy(tree, {id(condition): replacement}))
                yield pytest.param(function, changed, id=name)


MUTANTS = [
    *(mutant for function in SHORT_PATH for mutant in mutants(function)),
    *mutants(Session.begin, lambda name: re.search("known is|key in self.untapped|tap is None", name)),
]


@pytest.mark.full
@pytest.mark.parametrize(("function", "changed"), MUTANTS)
async def test_the_comparison_fails_without_a_condition(tmp_path, autojump_clock, monkeypatch, function, changed):
    names = {}
    exec(compile(changed, "<mutant>", "exec"), function.__globals__, names)
    monkeypatch.setattr(function, "__code__", names[function.__name__].__code__)
    with pytest.raises((AssertionError, AttributeError, TypeError, UnboundLocalError)):
        await compare_all(tmp_path)


def frame_for(name, index=0, client_id="app"):
    frame = bytearray()
    encode_request_header(frame, ApiKey.PRODUCE, 12, 1, client_id)
    request = produce_request(Topic(name, topic_id(name, 0)), [(index, batch())], acks=1)
    for_version(request, 12).encode_into(frame, 12)
    return bytes(frame)


async def test_a_repeated_start_is_decoded_once(tmp_path, monkeypatch):
    with closing(Observed(tmp_path, has_short_path=True)) as broker:
        broker.create("a-longer-name")
        for slower in [(UnifiedLog, "append_as_leader"), (Session, "_read_header"), (UnifiedLog, "write")]:
            monkeypatch.delattr(*slower)
            for name in ("plain", "a-longer-name"):
                await broker.outcome(frame_for(name))
        assert [broker.partition(name).log.high_watermark for name in ("plain", "a-longer-name")] == [3, 3]


async def test_a_connection_keeps_no_deleted_partition_alive(tmp_path):
    with closing(Observed(tmp_path, has_short_path=True)) as broker:
        await broker.outcome(frame_for("plain"))
        partition = weakref.ref(broker.partition("plain"))
        broker.delete("plain")
        gc.collect()
        assert broker.session._known
        assert partition() is None


async def test_a_connection_remembers_only_a_bounded_number_of_short_starts(tmp_path, monkeypatch):
    monkeypatch.setattr(session, "MAX_MISSES", 3)
    with closing(Observed(tmp_path, has_short_path=True)) as broker:
        sizes = []
        for index in range(MAX_KNOWN_STARTS + 4):
            await broker.outcome(frame_for("plain", index))
            sizes.append(len(broker.session._known))
        assert sizes[-5:] == [MAX_KNOWN_STARTS] * 3 + [0, 1]
        await broker.outcome(frame_for("plain", client_id="x" * MAX_KNOWN_START_BYTES))
        assert not broker.session._known


async def test_a_truncated_segment_rolls_by_its_new_first_timestamp(tmp_path):
    with closing(Observed(tmp_path, has_short_path=True)) as broker:
        for _ in range(2):
            await broker.outcome(frame_for("plain"))
        segment = broker.partition("plain").log.active
        assert segment.try_append(batch(base_offset=2), 2, TIMESTAMP)
        segment.truncate_to(0)
        assert not segment.try_append(batch(), 0, TIMESTAMP)
