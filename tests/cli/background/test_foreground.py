"""The commands of `up` name a foreground broker that they cannot control, and their advice works."""

import subprocess
import sys
from contextlib import contextmanager

import pytest

from pykbroker.system.terminal import KILL_COMMAND

pytestmark = pytest.mark.slow
EXIT_CODES = {"status": 1, "apply": 1, "logs": 1, "restart": 1, "reset --yes": 1, "env": 1, "down": 0}
PROJECT = "ports = { kafka = 0, http = 0 }\n[topics.orders]\n"
AS_IN_IMAGE = """
import runpy
from pykbroker.cli.background.presence import Presence
Presence.is_image = True
runpy.run_module("pykbroker", run_name="__main__")
"""


@contextmanager
def serving(folder, program=("-m", "pykbroker")):
    command = [sys.executable, *program, "--port=0", "--stop-with-stdin"]
    with subprocess.Popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield process.stdout.readline().split()[-1].decode(), process.pid
        finally:
            process.communicate()


def test_a_foreground_broker_is_named_with_advice_that_works(cli, make_project, tmp_path):
    shop = make_project(text=PROJECT)
    with serving(shop) as (address, pid):
        for folder in (shop, tmp_path):  # without a project, `up` would need the same data directory
            for line, code in EXIT_CODES.items():
                message = cli(folder, line, code)
                assert f"runs in the foreground at {address} (pid {pid})" in message
                assert "not running" not in message
        assert cli.json(shop, "status", 1)["state"] == "stopped"
        assert "is not running" in cli(make_project("other"), "status", 1)
        cli.follow(shop, cli(shop, "status", 1), "why")
        (shop / "pykbroker.toml").write_text(f"{PROJECT}[topics.bills]\n")
        advice = cli(shop, "apply", 1)
        assert f"`{KILL_COMMAND} {pid}`, and then run `pykbroker up`" in advice
    with serving(shop):
        cli(shop, "topics alter bills -c retention.ms=-1")
    cli.follow(shop, advice, "up")
    assert "matches its project" in cli(shop, "apply")


def test_up_does_not_advise_killing_the_broker_of_a_container(cli, make_project):
    shop = make_project(text=PROJECT)
    with serving(shop, ("-c", AS_IN_IMAGE)) as (address, pid):
        message = cli(shop, f"up --port {address.rpartition(':')[2]}", 1)
        assert f"own broker: use it at {address}, or start a second one with --port 0 --ephemeral" in message
        assert f"{KILL_COMMAND} {pid}" not in message + cli(shop, "up --port 0 --ephemeral")
