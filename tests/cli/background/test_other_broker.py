"""A printed command goes to the broker that the user has asked about, and not to that of the working directory."""

import json
import re

import pytest

from pykbroker.cli import why
from pykbroker.text.advice import UNKNOWN_ADDRESS
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow

PROJECT = '[topics.t]\nconfig = { "cleanup.policy" = "compact" }\n[topics.log]\nrecords = "orders.csv"\n'
GROUP = '"it\'s late"'


def start(cli, make_project, options=""):
    """Returns the working directory, the other project and its status. Both brokers have the same topics."""
    here, there = make_project("here", PROJECT), make_project("the other", PROJECT)
    cli(here, "up --port 0")
    return here, there, cli.json(there, f"up --port 0 {options}")


def policies(cli, folder, options=""):
    return re.search(r"cleanup.policy=(\S+)", cli(folder, f"topics t {options}"))[1]


def test_the_advice_of_client_commands_and_of_the_log(cli, make_project):
    here, there, other = start(cli, make_project)
    address, registry = other["bootstrap_servers"], other["registry_url"]
    cli.follow(here, cli(here, f"topics purge t -y -b {address}", 1), "topics alter")
    assert (policies(cli, here), policies(cli, there)) == ("compact", "compact,delete")

    cli(there, "schemas register schemas")
    message = cli(here, f"schemas unknown --registry {registry.replace('//', '//me:secret@')}", 1)
    assert ("secret" in message, "notes-value" in cli.follow(here, message, "schemas")) == (False, True)

    cli(here, "topics alter t -c cleanup.policy=delete")
    cli.follow(here, cli(here, f"restart --project '{there}'"), "topics alter")
    assert (policies(cli, here), policies(cli, there)) == ("delete", "compact")

    for folder in (here, there):
        cli(folder, "topics delete t -y")
    (here / "empty.txt").touch()
    cli(here, f"produce t empty.txt -b {address}")  # creates the topic as the other project declares it
    assert policies(cli, there) == "compact"
    cli(here, "topics t", 1)


@pytest.mark.parametrize("is_secured", [False, pytest.param(True, marks=pytest.mark.full)])
def test_the_advice_of_diagnoses(cli, make_project, monkeypatch, is_secured):
    here, there, other = start(cli, make_project, "--user me:secret --http-token secret" * is_secured)
    login = f"-F '{there}/.pykbroker/data/client.properties'" * is_secured
    address, page = other["bootstrap_servers"], other["page_url"].replace("127.0.0.1", "localhost")
    cli(here, f"consume log -g {GROUP} -o start -e")
    for _ in range(2):
        cli(there, f"produce log orders.csv {login}")
    cli(there, f"groups reset {GROUP} log --to end -y {login}")
    cli(there, "down")
    for segment in (there / ".pykbroker/data/log-0").glob("*.log"):  # as after a power failure
        segment.write_bytes(b"")
    cli(there, "up")

    def text_of(options):
        events = json.loads(cli(here, f"why --json {options}", None))["events"]
        return next((event["text"] for event in events if event["rule"] == "offset_beyond_end"), None)

    text = eventually(lambda: text_of(f"-b {address}"))
    assert text == text_of(f"--port {address.rpartition(':')[2]}") == text_of(f"--url {page} --token secret")
    assert text in cli(here, f"why -b {address}", 1)
    assert "secret" not in text
    # A URL such as that of a container does not show at which address this machine reaches the broker.
    with monkeypatch.context() as elsewhere:
        elsewhere.setattr(why, "running", list)
        assert f"-b {UNKNOWN_ADDRESS}`" in text_of(f"--url {page} --token secret")

    before = cli(here, f"groups {GROUP}")
    cli(here, re.search("`pykbroker (groups reset[^`]*)`", text)[1] + " --yes")
    assert cli(here, f"groups {GROUP}") == before
    eventually(lambda: text_of(f"-b {address}") is None)


def test_the_advice_about_a_named_project(cli, make_project):
    here, there, _ = start(cli, make_project)
    cli.children[-1].kill()
    cli.children[-1].wait()
    assert str(there) in cli.follow(here, cli(here, f"status --project '{there}'", 1), "logs")
