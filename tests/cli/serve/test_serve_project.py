"""`serve` starts from pykbroker.toml. tests/workbench/admin/test_project.py tests repeated and interrupted starts."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.support.http_broker import served
from tests.support.raw_client import ConnectionClosed, RawClient
from tests.support.waiting import eventually
from tools.oracle.cluster import free_ports

PROJECT = """[settings]
"num.partitions" = 4
[topics.bills]
[topics.orders]
partitions = 2
records = "orders.csv"
"""


@pytest.fixture
def project(tmp_path):
    (tmp_path / "orders.csv").write_text("id,item\n" + "".join(f"{number},tea\n" for number in range(100)))
    (tmp_path / "pykbroker.toml").write_text(PROJECT)
    return tmp_path / "pykbroker.toml"


def partitions(broker):
    return {name: broker.call("describe_topic", topic=name)["partitions"] for name in broker.call("topics")}


@pytest.mark.slow
@pytest.mark.parametrize("mode", [[], ["--brokers=1"]])
def test_a_client_that_connects_early_sees_the_whole_state(project, mode):
    [port] = free_ports(1)

    def first_look():
        with suppress(ConnectionError, ConnectionClosed), RawClient(f"127.0.0.1:{port}") as client:
            [topic] = client.ask(MetadataRequest(topics=[MetadataRequestTopic(name="orders")]), 1).topics
            wanted = ListOffsetsTopic("orders", [ListOffsetsPartition(number, timestamp=-1) for number in (0, 1)])
            [ends] = client.ask(ListOffsetsRequest(-1, 0, [wanted]), 2).topics
            return len(topic.partitions), [end.offset for end in ends.partitions]

    with ThreadPoolExecutor() as pool:
        seen = pool.submit(eventually, first_look)
        with served(f"--port={port}", "--host=127.0.0.1", *mode, cwd=project.parent) as broker:
            assert seen.result() == (2, [50, 50])
            assert partitions(broker) == {"bills": 4, "orders": 2}


@pytest.mark.slow
@pytest.mark.parametrize("mode", [[], ["--brokers=2"]])
def test_options_and_variables_take_precedence(project, mode, capfdbinary):
    variables = os.environ | {"KAFKA_NUM_PARTITIONS": "3"}
    with served(f"--project={project}", "--topic=orders:5,extra", *mode, env=variables) as broker:
        assert partitions(broker) == {"bills": 3, "extra": 3, "orders": 5}
        assert len(broker.call("records", topic="orders")) == 100
        assert broker.call("describe_topic", topic="orders")["replicas"] == (2 if mode else 1)
    assert capfdbinary.readouterr().err.count(os.fsencode(f"Using the project {project}")) == 1


@pytest.mark.slow
def test_no_project_also_applies_to_the_brokers_of_a_cluster(project):
    with served("--no-project", "--brokers=1", cwd=project.parent) as broker:
        assert partitions(broker) == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "option", "message"),
    [
        ("", "--set=log.cleanup.policy=compact", "orders.csv: line 2: Compacted topic cannot accept"),
        ('config."cleanup.policy" = "compact"', "--topic=orders", "with `key` or `key_separator` below the topic"),
        ('config."max.message.bytes" = 70', "--brokers=2", "orders.csv: line 2: the record is larger"),
        ('schema = "orders-value"', "--topic=orders", "the project has no subject 'orders-value'"),
        ('[topics."a.b"]', "--topic=a_b", "--topic: cannot create 'a_b': it collides with 'a.b'"),
    ],
)
def test_a_mistake_stops_the_start_before_anything_is_written(project, line, option, message):
    project.write_text(PROJECT + line)
    command = [sys.executable, "-m", "pykbroker", "--port=0", "--http-port=off", "--data-dir=data", "--tls", option]
    done = subprocess.run(command, cwd=project.parent, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr
    assert not (project.parent / "data").exists()
