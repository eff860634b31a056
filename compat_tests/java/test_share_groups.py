"""Java's share consumer and `kafka-share-groups`, unchanged: join, share, describe, reset, delete."""

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from kafka import KafkaProducer

from compat_tests.java.tools import ToolShell, command
from compat_tests.java.tools import run as run_alone
from tests.support.waiting import eventually

pytestmark = pytest.mark.java

TOOL = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
TOPICS = "org.apache.kafka.tools.TopicCommand"
PRODUCER = "org.apache.kafka.tools.ConsoleProducer"
CONSUMER = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"


def rows(output: str, group: str) -> list[list[str]]:
    """Returns the columns of the output lines that start with the group's name."""
    return [line.split() for line in output.splitlines() if line.startswith(group)]


def test_share_group_is_listed_described_reset_and_deleted(bootstrap: str, unique: Callable[[str], str]) -> None:
    with ToolShell() as shell:
        check_group_lifecycle(bootstrap, unique, shell.run)


def check_group_lifecycle(bootstrap: str, unique: Callable[[str], str], run: Callable[..., str]) -> None:
    topic, group = unique("topic"), unique("share")
    server = ("--bootstrap-server", bootstrap)
    of_group = (*server, "--group", group)
    run_alone(TOPICS, *server, "--create", "--topic", topic, "--partitions", "1")
    run_alone(PRODUCER, *server, "--topic", topic, stdin="".join(f"m{n}\n" for n in range(5)))

    printed = run(TOOL, *of_group, "--reset-offsets", "--topic", topic, "--to-earliest", "--execute", expect=0)
    assert re.search(rf"{group}\s+{topic}\s+0\s+0", printed), printed
    assert rows(run(TOOL, *server, "--list"), group) == [[group]]
    assert rows(run(TOOL, *server, "--list", "--state"), group) == [[group, "Empty"]]
    (row,) = rows(run(TOOL, *of_group, "--describe", "--offsets"), group)
    assert row == [group, topic, "0", "0", "5"]

    with subprocess.Popen(
        command(CONSUMER, *of_group, "--topic", topic), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    ) as consumer:
        try:
            assert consumer.stdout is not None
            assert [consumer.stdout.readline().strip() for _ in range(5)] == [f"m{n}" for n in range(5)]
            assert rows(run(TOOL, *server, "--list", "--state", "stable"), group) == [[group, "Stable"]]
            state = rows(run(TOOL, *of_group, "--describe", "--state", "--verbose"), group)
            assert state[0][-2:] == ["Stable", "1"] or state[0][-1] == "1", state
            (member,) = rows(run(TOOL, *of_group, "--describe", "--members", "--verbose"), group)
            assert "/127.0.0.1" in member, member
            assert f"{topic}:0" in " ".join(member), member
            refused = run(TOOL, *of_group, "--delete")
            assert f"Share group '{group}' is not EMPTY" in refused, refused
        finally:
            consumer.terminate()
            consumer.wait(30)
    eventually(lambda: rows(run(TOOL, *server, "--list", "--state", "empty"), group))
    (row,) = rows(run(TOOL, *of_group, "--describe", "--verbose"), group)
    assert (row[:3], row[-1]) == ([group, topic, "0"], "0"), row

    planned = run(TOOL, *of_group, "--reset-offsets", "--all-topics", "--to-earliest", "--dry-run")
    assert re.search(rf"{group}\s+{topic}\s+0\s+0", planned), planned
    (row,) = rows(run(TOOL, *of_group, "--describe"), group)
    assert row[-1] == "0", row
    printed = run(
        TOOL, *of_group, "--reset-offsets", "--topic", topic, "--to-datetime", "2020-01-01T00:00:00.000", "--execute"
    )
    assert re.search(rf"{group}\s+{topic}\s+0\s+0", printed), printed
    printed = run(TOOL, *of_group, "--reset-offsets", "--topic", topic, "--to-latest", "--execute")
    assert re.search(rf"{group}\s+{topic}\s+0\s+5", printed), printed
    (row,) = rows(run(TOOL, *of_group, "--describe"), group)
    assert row == [group, topic, "0", "5", "0"], row

    printed = run(TOOL, *of_group, "--delete-offsets", "--topic", topic)
    assert re.search(rf"{topic}\s+Successful", printed), printed
    assert "Deletion of requested share groups" in run(TOOL, *of_group, "--delete")
    assert group not in run(TOOL, *server, "--list")


@pytest.mark.since_4_4
def test_offsets_are_reset_exported_and_imported_into_another_group(
    bootstrap: str, unique: Callable[[str], str], tmp_path: Path
) -> None:
    topic, first, second = unique("topic"), unique("share"), unique("share")
    server = ("--bootstrap-server", bootstrap)
    with KafkaProducer(bootstrap_servers=bootstrap) as producer, ToolShell() as shell:

        def reset(group: str, *arguments: str) -> str:
            return shell.run(TOOL, *server, "--group", group, "--reset-offsets", *arguments)

        def starts(group: str) -> list[str]:
            """Returns the start offsets of partitions 0 and 1."""
            return [row[3] for row in sorted(rows(shell.run(TOOL, *server, "--group", group, "--describe"), group))]

        shell.run(TOPICS, *server, "--create", "--topic", topic, "--partitions", "2")
        for partition in (0, 0, 0, 0, 1, 1):
            producer.send(topic, b"x", partition=partition).get(60)
        reset(first, "--topic", topic, "--to-earliest", "--execute")
        reset(first, "--topic", f"{topic}:0", "--to-offset", "3", "--execute")
        assert starts(first) == ["3", "0"]
        reset(first, "--topic", f"{topic}:1", "--to-offset", "99", "--execute")  # capped at the log end offset
        assert starts(first) == ["3", "2"]

        exported = reset(first, "--all-topics", "--to-current", "--dry-run", "--export")
        lines = sorted(line for line in exported.splitlines() if topic in line)
        assert lines == [f"{topic},0,3", f"{topic},1,2"], exported
        file = tmp_path / "offsets.csv"
        file.write_text("\n".join(lines))
        reset(second, "--from-file", str(file), "--execute")
        assert starts(second) == ["3", "2"]
