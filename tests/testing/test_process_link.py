"""The link to a kit that runs in a separate process."""

import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from pykbroker import testing
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.errors import KafkaError
from pykbroker.testing.process_link import ProcessLink
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin.catalog import catalog
from pykbroker.workbench.admin.local.options import Options


def call(link, name, *arguments, **named):
    return link.call(catalog()[name].function, *arguments, **named)


def test_every_operation_has_a_json_form_and_a_unique_name():
    source = "".join(path.read_text("utf-8") for path in Path(testing.__file__).parent.parent.rglob("*.py"))
    names = re.findall(r"^@(?:_rule_)?operation(?:\(.*\))?\nasync def (\w+)", source, re.MULTILINE)
    assert sorted(names) == list(catalog(internal=True))


@pytest.mark.slow
def test_results_and_errors_equal_those_of_the_thread_link():
    def story(link):
        with closing(link), ThreadPoolExecutor() as pool:
            waiting = pool.submit(call, link, "wait_for_records", "a", timeout=60)
            yield call(link, "create_topic", "a")
            yield call(link, "produce", "a", b"\xff" * 100_000, b'{"base64":""}', [("h", None)], timestamp=5)
            yield waiting.result()
            yield call(link, "fail", "Produce", "NOT_LEADER_OR_FOLLOWER", times=2)
            for wrong in [("create_topic", "a b"), ("stop", 7), ("wait_for_records", "b", 1, 0)]:
                with pytest.raises((KafkaError, ValueError, TimeoutError)) as raised:
                    call(link, *wrong)
                yield raised.value

    assert list(map(repr, story(ProcessLink(Options())))) == list(map(repr, story(ThreadLink(Options()))))


@pytest.mark.slow
def test_an_invalid_setting_raises_config_error():
    with pytest.raises(ConfigError, match=r"num\.partitions"):
        ProcessLink(Options({"num.partitions": "many"}))


@pytest.mark.slow
def test_calls_fail_when_the_process_is_killed(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with closing(ProcessLink(Options())) as link:
        link.process.kill()
        with pytest.raises(BrokerFailure, match="has ended with code"):
            call(link, "wait_for_records", "a", timeout=600)


@pytest.mark.slow
def test_the_process_ends_with_its_parent(tmp_path):
    program = "import os; from pykbroker.testing.process_link import *; ProcessLink(Options()); os._exit(7)"
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    # The kit's process shares standard error, so run() returns only when both have ended.
    done = subprocess.run(
        [sys.executable, "-c", program], env=environment, capture_output=True, timeout=50, check=False
    )
    assert (done.returncode, list(tmp_path.iterdir())) == (7, []), done.stderr
