"""Sends every broker API as users with random ACLs, and compares what is denied or hidden with Kafka's results.

`python -m tests.authorization.record` records those results.
"""

import json
from collections import defaultdict
from pathlib import Path

import pytest
import trio

from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from tests.authorization.interview import interview
from tests.authorization.questions import LEFT_OUT
from tests.authorization.settings import settings
from tests.authorization.verdicts import codes
from tests.broker.node.test_broker import running
from tests.support.golden_data import golden_lines

# These APIs never deny a request. They filter the response by the user's permissions.
FILTERING_APIS = {"DescribeCluster", "DescribeDelegationToken", "ListGroups", "ListTransactions"}
DENIALS = {
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
    ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH,
    ErrorCode.GROUP_AUTHORIZATION_FAILED,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}


def test_recording_has_denied_and_allowed_results_for_every_api() -> None:
    """Otherwise, the comparison with Kafka would prove little for that API."""
    error_codes = defaultdict(set)
    shown = defaultdict(set)
    for _, api, version, answer in golden_lines("authorization/verdicts.jsonl.gz"):
        error_codes[api] |= codes(answer)
        shown[api, version].add(json.dumps(answer))
    assert error_codes.keys() == {info.name for info in API_TABLE.values() if "broker" in info.listeners} - LEFT_OUT
    assert {api for api, seen in error_codes.items() if not seen & DENIALS} == FILTERING_APIS
    assert all(seen - DENIALS for seen in error_codes.values())
    assert {api for (api, _), answers in shown.items() if len(answers) > 1} >= FILTERING_APIS


@pytest.mark.slow
@pytest.mark.real_clock("a client in another thread waits for fetches to expire")
async def test_authorization_results_match_kafka(tmp_path: Path) -> None:
    async with running(tmp_path, **settings(0)) as (_, client):
        host, port = client.stream.socket.getpeername()
        answers = await trio.to_thread.run_sync(lambda: list(interview(f"{host}:{port}")))
    golden = [tuple(line) for line in golden_lines("authorization/verdicts.jsonl.gz")]
    assert [row[:3] for row in answers] == [row[:3] for row in golden], "other questions than those recorded"
    different = defaultdict(list)
    for (user, api, version, ours), (*_, kafkas) in zip(answers, golden, strict=True):
        if ours != kafkas:
            different[api].append(f"{user}, v{version}\n  ours:    {ours}\n  Kafka's: {kafkas}")
    assert not different, "\n".join(f"{api}, {len(rows)} times: {rows[0]}" for api, rows in different.items())
