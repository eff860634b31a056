"""The page's uploads, which are a line of JSON followed by the file's bytes."""

import json
import subprocess
import sys

import pytest

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.web.api.records import uploading
from pykbroker.workbench.web.connection import MAX_BODY_BYTES
from pykbroker.workbench.web.messages import JSON, MAX_SAVED_TOPIC_BYTES, UPLOAD, UPLOAD_PATH
from tests.support.http_broker import served

pytestmark = pytest.mark.slow
EMPTY_RECORD = saved_topic.record_line(NewRecord(b"", b"", partition=0, timestamp=0))


@pytest.fixture(scope="module")
def broker():
    with served("--topic=t", "--topic=large") as broker:
        yield broker


def upload(broker, content, headers=None, **options):
    fields = json.dumps({"topic": "t", "name": "a.txt", **options})
    return broker.ask(UPLOAD_PATH, f"{fields}\n{content}".encode(), {"Content-Type": UPLOAD, **(headers or {})})


def test_the_largest_download_is_within_the_limit_of_records():
    assert MAX_SAVED_TOPIC_BYTES / len(EMPTY_RECORD) < uploading._MAX_SAVED_RECORDS


def test_a_saved_topic_may_be_larger_than_other_requests(broker):
    values = [bytes([letter]) * 900_000 for letter in b"abcdefghijklmnopqrs"]
    lines = [saved_topic.record_line(NewRecord(value, partition=0)) for value in values]
    saved = saved_topic.head_line("t", 1, {}, []) + "".join(lines)
    assert len(saved) > MAX_BODY_BYTES
    assert upload(broker, saved, topic="large")[0] == 400  # its end is missing
    assert upload(broker, saved + saved_topic.END_LINE, topic="large") == (200, 19)
    command = [sys.executable, "-m", "pykbroker", "consume", "large", "-e", "-b", broker.bootstrap]
    assert subprocess.check_output(command).split() == values


@pytest.mark.full
def test_only_a_saved_topic_may_have_more_than_200_000_records(broker):
    saved = saved_topic.head_line("t", 1, {}, []) + EMPTY_RECORD * 200_001 + saved_topic.END_LINE
    assert upload(broker, saved, now=True) == (200, 200_001)
    assert "more than 10 MB" in upload(broker, saved, input="lines")[1]["message"]


def test_an_upload_passes_the_same_checks_as_json(broker):
    assert upload(broker, "a\nb\n") == (200, 2)
    assert upload(broker, "a", {"Origin": "http://localhost:1"})[0] == 403
    assert "more than 10 MB" in upload(broker, "a" * 10_000_001)[1]["message"]
    for body in b"", b"[]\na", b"{\na":
        assert broker.ask(UPLOAD_PATH, body, {"Content-Type": UPLOAD})[0] == 400


@pytest.mark.parametrize(
    ("path", "kind", "size", "status"),
    [
        (UPLOAD_PATH, UPLOAD, MAX_BODY_BYTES + MAX_SAVED_TOPIC_BYTES + 1, 413),
        (UPLOAD_PATH, JSON, MAX_BODY_BYTES + 1, 413),
        ("/api/records/produce", UPLOAD, MAX_BODY_BYTES + 1, 415),
    ],
)
def test_only_an_upload_gets_the_higher_limit(broker, path, kind, size, status):
    assert broker.ask(path, b"", {"Content-Type": kind, "Content-Length": str(size)})[0] == status
