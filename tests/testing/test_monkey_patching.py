"""The kit under the real gevent and eventlet, each time in a new process."""

import subprocess
import sys
from importlib.util import find_spec

import pytest

pytestmark = pytest.mark.slow
PATCHES = {
    "gevent": "import gevent as green, gevent.monkey; green.monkey.patch_all()",
    "gevent without threads": "import gevent as green, gevent.monkey; green.monkey.patch_all(thread=False)",
    "gevent without subprocess": "import gevent as green, gevent.monkey; green.monkey.patch_all(subprocess=False)",
    "eventlet": "import eventlet as green; green.monkey_patch()",
    "eventlet without threads": "import eventlet as green; green.monkey_patch(thread=False)",
}
IMPORT = "from pykbroker.testing import KafkaBroker"
USE = """
import asyncio, os, socket

def client(kafka):
    green.sleep(0)
    host, port = kafka.bootstrap_servers.split(":")
    socket.create_connection((host, int(port))).close()
    kafka.produce("orders", "tea")

async def use_aio():
    async with KafkaBroker(topics=["bills"]).aio as kafka:
        [record], _ = await asyncio.gather(kafka.wait_for_records("bills", timeout=60), kafka.produce("bills", "paid"))
        print(record.text)

with KafkaBroker(topics=["orders"]) as kafka:
    green.spawn(client, kafka)  # runs only if the wait lets other greenlets run
    print(kafka.wait_for_records("orders", timeout=60)[0].text)
    if hasattr(os, "fork"):
        # The child waits for the parent, because gevent misses the exit of a child that it does not watch yet.
        read_end, write_end = os.pipe()
        if not (child := os.fork()):
            os.read(read_end, 1)
            os._exit(0)
        os.write(write_end, b"!")
        os.waitpid(child, 0)
    kafka.stop()
    print(len(kafka.start().records("orders")))
asyncio.run(use_aio())
"""
both_libraries = pytest.mark.parametrize("patch", ["gevent", "eventlet"], indirect=True)


@pytest.fixture
def patch(request):
    if not find_spec(request.param.split()[0]):
        pytest.skip("gevent has no wheel for this Python and system")
    return PATCHES[request.param]


def python(*arguments, cwd=None):
    done = subprocess.run(
        [sys.executable, *arguments], cwd=cwd, capture_output=True, text=True, timeout=100, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.full
@pytest.mark.parametrize("patch", PATCHES, indirect=True)
@pytest.mark.parametrize("order", ["{patch}\n{kit}", "{kit}\n{patch}"], ids=["patch first", "import first"])
def test_the_kit_works_in_a_monkey_patched_process(patch, order):
    assert python("-c", order.format(patch=patch, kit=IMPORT) + USE).split() == ["tea", "1", "paid"]


@pytest.mark.full
@both_libraries
def test_the_fixture_works_with_a_stock_client(patch, tmp_path):
    (tmp_path / "conftest.py").write_text(patch)
    (tmp_path / "test_green.py").write_text("""
from kafka import KafkaProducer

def test_one(kafka):
    KafkaProducer(**kafka.client_kwargs()).send("orders", b"tea")
    assert kafka.wait_for_records("orders", timeout=60)[0].text == "tea"
""")
    assert "1 passed" in python("-m", "pytest", "-q", "-p", "no:cacheprovider", cwd=tmp_path)


@both_libraries
def test_patching_after_the_start_fails_clearly_in_a_thread_and_works_in_a_process(patch):
    program = f"""{IMPORT}
with KafkaBroker() as in_thread, KafkaBroker(process=True) as in_process:
    {patch}
    print(in_process.produce("orders", "tea").text)
    try:
        in_thread.topics()
    except RuntimeError as error:
        print(error)
"""
    works, fails = python("-c", program).splitlines()
    assert (works, "patched this process after this KafkaBroker had started" in fails) == ("tea", True)


@pytest.mark.parametrize("patch", ["eventlet"], indirect=True)
def test_closing_does_not_wait_for_a_loop_that_is_blocked_after_a_late_patching(patch):
    program = f"""import logging, sys
from pykbroker.testing import loop_thread
loop_thread.PATCHED_TIMEOUT, loop_thread.PAUSE_TIMEOUT = 0.01, 60
logging.basicConfig(stream=sys.stdout)
(thread := loop_thread.LoopThread()).start()
thread.pause()
{patch}
thread.stop()
"""
    assert "could not be stopped, because eventlet patched" in python("-c", program)


@pytest.mark.linux
@pytest.mark.parametrize("patch", ["gevent"], indirect=True)  # eventlet imports Trio itself, before it patches
def test_names_removed_from_select_are_restored_only_while_importing_trio(patch):
    """On macOS, Trio cannot be imported without select.kqueue. Here epoll takes its place."""
    program = f"""{patch}
import select, sys
def watch(event, about):
    if event == "import" and about[0] == "trio._core":
        print(hasattr(select, "epoll"))
sys.addaudithook(watch)
{IMPORT}
print(hasattr(select, "epoll"))
"""
    assert python("-c", program).split() == ["True", "False"]


@pytest.mark.parametrize("patch", ["gevent"], indirect=True)
def test_shaking_prints_its_findings_when_sigterm_arrives_in_the_hub(patch):
    program = f"""{patch}
import signal
from pykbroker.testing.shake.termination import Termination

Termination(lambda: ["a finding"]).install()
green.get_hub().loop.run_callback(signal.raise_signal, signal.SIGTERM)
green.wait()
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=100, check=False)
    assert "Findings before SIGTERM:\na finding" in done.stderr
    assert "KeyboardInterrupt: SIGTERM" in done.stderr
