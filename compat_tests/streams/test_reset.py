"""Compares kafka-streams-application-reset with Kafka's, on WordCountDemo."""

import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from compat_tests.streams.word_count import INPUT, OUTPUT, Application, running, say
from pykbroker.cli.main import main
from pykbroker.ids import TopicPartition
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, offsets
from tools.oracle.jars import java

pytestmark = [pytest.mark.own_broker, pytest.mark.full, pytest.mark.java, pytest.mark.timeout(600)]
OF_ANOTHER_APPLICATION = "count-v2-store-changelog"  # both tools delete it, because its name matches
Tool = Callable[[list[str]], tuple[int, str]]

# Runs Kafka's tool for each line of its input, which saves a JVM for each.
RUNNER = """\
public class Runner {
    public static void main(String[] args) {
        for (var lines = new java.util.Scanner(System.in); lines.hasNextLine(); ) {
            int code = new org.apache.kafka.tools.StreamsResetter().execute(lines.nextLine().split("\\t"));
            System.out.println("exit " + code);
        }
    }
}
"""
CASES = f"""\
--dry-run --input-topics {INPUT}
--to-latest
--input-topics {INPUT} --to-latest
--input-topics {INPUT} --to-offset 1
--input-topics {INPUT} --to-offset 3
--input-topics {INPUT} --shift-by -1
--input-topics {INPUT} --shift-by -7
--input-topics {OUTPUT} --shift-by -1
--input-topics {INPUT} --to-datetime 2020-01-01T00:00:00.000
--input-topics {INPUT} --by-duration PT0S
--input-topics {INPUT} --from-file PLAN
--input-topics {INPUT},missing --intermediate-topics {OUTPUT},absent
--input-topics missing
--input-topics CHANGELOG
--internal-topics CHANGELOG
"""


@contextmanager
def kafkas_tool(folder: Path) -> Iterator[Tool]:
    (source := folder / "Runner.java").write_text(RUNNER, "utf-8")
    with subprocess.Popen(java(str(source)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as jvm:

        def run(arguments: list[str]) -> tuple[int, str]:
            assert jvm.stdin is not None
            assert jvm.stdout is not None
            print(*arguments, sep="\t", file=jvm.stdin, flush=True)
            output = ""
            for line in jvm.stdout:
                if line.startswith("exit "):
                    return int(line.split()[1]), output
                output += "" if line.startswith("WARN: ") else line
            raise AssertionError(f"Kafka's tool has ended: {output}")

        yield run


def test_the_output_and_the_results_are_kafkas(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    def ours(arguments: list[str]) -> tuple[int, str]:
        return main(["kafka-streams-application-reset", *arguments]), capsys.readouterr().out

    def outcome(tool: Tool, words: list[str]) -> object:
        code, output = tool(["--bootstrap-server", kafka.bootstrap_servers, "--application-id", "count", *words])
        # Kafka's tool lists partitions and topics in the order of their hashes.
        lines = sorted(sorted(line.replace("[", ", ").replace("]", "").split(", ")) for line in output.splitlines())
        return code, lines, sorted(kafka.topics()), offsets.committed(client, "count")

    (plan := tmp_path / "plan.csv").write_text(f"{INPUT},0,1\n{INPUT},1,99\n", "utf-8")
    with (
        KafkaBroker(topics={INPUT: 2, OUTPUT: 2}) as kafka,
        Client([kafka.bootstrap_servers], {}) as client,
        kafkas_tool(tmp_path) as kafkas,
    ):
        say(kafka.bootstrap_servers, ["all streams lead to kafka"] * 6)
        settings = {"processing_guarantee": "at_least_once", "commit_interval_ms": "100"}
        after_a_kill = []
        for name, tool in (("kafkas", kafkas), ("ours", ours)):
            folder = tmp_path / name
            with running(
                Application(kafka.bootstrap_servers, "count", folder, session_timeout_ms="300000", **settings)
            ):
                kafka.wait_until_consumed("count", INPUT, timeout=240)
                kafka.wait_for_records(OUTPUT, timeout=120)
            internal = sorted(set(kafka.topics()) - {INPUT, OUTPUT})
            assert tool(["--bootstrap-server", kafka.bootstrap_servers, "--application-id", "count"]) == (1, "")
            after_a_kill.append(outcome(tool, ["--input-topics", INPUT, "--force"]))
            assert (sorted(kafka.topics()), kafka.committed("count", INPUT)) == ([INPUT, OUTPUT], {0: 0, 1: 0})
        assert after_a_kill[1] == after_a_kill[0]

        changelog, _repartition = internal
        for case in CASES.splitlines():
            words = [{"PLAN": str(plan), "CHANGELOG": changelog}.get(word, word) for word in case.split()]
            outcomes = []
            for tool in (kafkas, ours):
                assert main(["groups", "delete", "count", "--yes", "-b", kafka.bootstrap_servers]) == 0
                capsys.readouterr()
                for name in (*internal, OF_ANOTHER_APPLICATION):
                    kafka.create_topic(name, partitions=2)
                offsets.commit(client, "count", {TopicPartition(INPUT, number): 2 for number in (0, 1)})
                outcomes.append(outcome(tool, words))
            assert outcomes[1] == outcomes[0], case
