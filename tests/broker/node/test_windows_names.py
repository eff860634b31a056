"""Topics with reserved or long names, whose directories need an extended-length path on Windows."""

import builtins
import errno
import os
import re
import sys
from pathlib import Path

import pytest

from pykbroker.cli.offline import check_dir, dump_log
from pykbroker.isolation.unpatched import real_os
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from pykbroker.system import paths
from tests.broker.node.test_broker import create, fetched, produce, running

TOPICS = ["con.x", "aux.events", "com1.a", "t" * 249]
# Replaces the extended-length prefix on other systems.
MARK = "/./"


@pytest.fixture
def refused(monkeypatch):
    """Rejects the paths that Windows would reject, and collects them, because os.path.exists hides the error."""
    found = []

    def strict(call):
        def checked(path, *arguments, **options):
            is_plain = isinstance(path, str) and not path.startswith((MARK, "\\\\?\\")) and "dir_fd" not in options
            if is_plain and (len(path) >= 260 or re.search(r"[\\/](con|aux|com1)\.", path)):
                found.append(path)
                raise OSError(errno.EINVAL, "Windows refuses this path", path)
            return call(path, *arguments, **options)

        return checked

    def marked(path):
        return MARK + os.path.abspath(path)

    if not paths.HAS_DRIVES:
        # The commands import these late, and only loaded modules can be patched.
        import pykbroker.broker.raft.inspection.data_check
        import pykbroker.broker.raft.inspection.dump  # noqa: F401

        for name, module in list(sys.modules.items()):
            if name.startswith("pykbroker.") and module is not paths and vars(module).get("native") is paths.native:
                monkeypatch.setattr(module, "native", marked)
    for name in ("stat", "listdir", "scandir", "mkdir", "utime"):
        for module in (os, real_os):
            monkeypatch.setattr(module, name, strict(getattr(module, name)))
    monkeypatch.setattr(builtins, "open", strict(open))
    return found


@pytest.mark.slow
async def test_reserved_and_long_topic_names_can_be_stored_inspected_and_deleted(
    tmp_path, monkeypatch, capsys, refused
):
    monkeypatch.chdir(tmp_path)
    async with running(Path()) as (_, client):
        for topic in TOPICS:
            await create(client, topic)
            await produce(client, topic, topic.encode())
    assert {f"{topic}-0" for topic in TOPICS} <= set(os.listdir("data"))
    assert check_dir.main(["data"]) == 0
    assert f"sound: {len(TOPICS) + 1} logs" in capsys.readouterr().out
    for topic in TOPICS:
        segment = f"data/{topic}-0/{0:020}.log"
        assert dump_log.main([segment]) == 0
        assert capsys.readouterr().out.startswith(f"== {segment}:")
    async with running(Path()) as (_, client):
        for topic in TOPICS:
            assert await produce(client, topic, b"second") == 1
    os.unlink("data/.kafka_cleanshutdown")
    async with running(Path()) as (_, client):
        for topic in TOPICS:
            assert topic.encode() in await fetched(client, topic)
            await client.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name=topic)], timeout_ms=10_000), 6)
            await create(client, topic)
            assert await produce(client, topic, b"anew") == 0
        (described,) = (await client.ask(DescribeLogDirsRequest(topics=None), 4)).results
        assert (described.error_code, tmp_path / described.log_dir) == (0, tmp_path / "data")
    assert refused == []
