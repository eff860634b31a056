"""`why`, /metrics and the client commands, while three combined nodes lose their leader and then their majority."""

import subprocess
from contextlib import ExitStack

import pytest

from compat_tests.cli.running import PROGRAM, Commands
from compat_tests.cluster.quorum import VOTERS, await_log, log_of, others, paused
from compat_tests.diagnostics.voters import voters_with_pages
from pykbroker.cli.main import main
from tests.support.waiting import eventually
from tests.workbench.web.metrics.scraping import scrape

pytestmark = pytest.mark.own_broker
ACTIVE = "kafka_controller_kafkacontroller_activecontrollercount"
LEADER = "kafka_server_raftmetrics_current_leader"
NO_CONTROLLER = "The cluster has no active controller"


@pytest.fixture
def why(capsys):
    def run(port):
        capsys.readouterr()
        code = main(["why", "--url", port.url])
        out = capsys.readouterr().out
        assert code == (0 if out.startswith("No rule has a diagnosis") else 1)
        return out

    return run


def await_one_active(ports):
    """Waits until all these nodes name the same leader, and only that node counts as active. Returns its id."""

    def agreed():
        samples = {number: scrape(port) for number, port in ports.items()}
        active = [number for number, own in samples.items() if own.values(ACTIVE) != [0]]
        return active if all(own.values(LEADER) == active for own in samples.values()) else []

    return eventually(agreed)[0]


def test_reports_follow_the_leader_and_name_the_missing_nodes(tmp_path, capsys, why):
    with voters_with_pages(tmp_path) as (quorum, ports):
        Commands(quorum.bootstrap, capsys)("topics create orders -p 3 --replicas 3")
        first = await_one_active(ports)
        eventually(lambda: why(ports[first]), lambda out: out.startswith("No rule has a diagnosis"))

        quorum.ours[first - 1].kill()
        del ports[first]
        for port in ports.values():
            assert f"Broker {first} is stopped or does not respond." in why(port)
        second = await_one_active(ports)
        [last] = set(others(first)) - {second}
        missing = f"only 2 of its 3 voters; missing: node {first} at {quorum.controllers[first]}."
        eventually(lambda: why(ports[last]), lambda out: missing in out)
        eventually(lambda: ports[last].get("cluster")["controller"], lambda leader: leader in ports)

        with paused(quorum.ours[second - 1]):
            named = ", ".join(f"node {number} at {quorum.controllers[number]}" for number in others(last))
            assert f"An election needs 2 of the 3 voters; missing: {named}." in why(ports[last])
            await_log(quorum.ours[last - 1], "why: No controller is elected")
            assert why(ports[last]).count("No controller is elected") == 1
            samples = scrape(ports[last])
            assert (samples.values(ACTIVE), samples.values(LEADER)) == ([0], [-1])
            assert samples.values("pykbroker_voter_reachable") == [number == last for number in VOTERS]
        await_one_active(ports)
        await_log(quorum.ours[last - 1], "Over: No controller is elected")
        assert "has a bug" not in log_of(quorum.ours[last - 1])


def test_commands_say_what_they_are_waiting_for(tmp_path, capsys):
    with voters_with_pages(tmp_path) as (quorum, _), ExitStack() as stack:
        Commands(quorum.bootstrap, capsys)("topics create orders -p 3 --replicas 3")
        quorum.await_topics(3, {"orders"})
        [orders] = quorum.metadata(3).topics
        served = next(partition.partition_index for partition in orders.partitions if partition.leader_id == 3)
        for node in quorum.ours[:2]:
            node.process.kill()

        def run(line):
            command = [*PROGRAM, *line.split(), "-b", quorum.clients[3]]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
            process = stack.enter_context(subprocess.Popen(command, text=True, **pipes))
            stack.callback(process.kill)
            return process

        def first_remark(process):
            line = process.stderr.readline()
            assert NO_CONTROLLER in line
            assert f"No response from broker 1 at {quorum.clients[1]}, broker 2 at {quorum.clients[2]}." in line
            return line

        listing, groups = run("topics"), run("groups")
        creation, consumer = run("topics create more --timeout 99"), run("consume orders -g billing --timeout 99")
        producer = run(f"produce orders -p {(served + 1) % 3} --timeout 99")
        producer.stdin.write("record\n")
        producer.stdin.close()
        assert first_remark(creation).startswith("Waiting for the controller. ")
        assert first_remark(consumer).startswith("Waiting for the leaders of the partitions. ")
        assert first_remark(producer).startswith("Waiting for ")
        for process in (groups, listing):
            out, remarks = process.communicate(timeout=120)
            assert process.returncode == 1
            assert NO_CONTROLLER in remarks.splitlines()[-1]
        assert out.startswith("orders\t3 partitions (2 without a leader)")
