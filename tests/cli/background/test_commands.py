"""up, down, reset, status, logs and env, with real brokers. Each start costs half a second, so tests share them."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from unittest import mock

import pytest

from pykbroker.cli.background import control, kept_ports, readiness
from pykbroker.cli.background.folder import Folder, State
from pykbroker.cli.client.screen import Failure
from pykbroker.text.addresses import port_of
from pykbroker.workbench.discovery.projects import project_brokers
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
COMMAND = [sys.executable, "-m", "pykbroker"]
PLACES = ("bootstrap_servers", "page_url", "registry_url")


def places(facts):
    return [facts[name] for name in PLACES]


def test_a_days_work_in_one_project(cli, make_project, tmp_path):
    shop = make_project()
    assert "is not running" in cli(shop, "status", 1)
    assert "is not running" in cli(shop, "down")
    assert "has not been used here" in cli(shop, "reset --yes", 1)
    assert not (shop / ".pykbroker").exists()

    (shop / "src" / "own.properties").write_text("num.partitions=2\n")
    first = cli.json(shop / "src", "up --port 0 --config own.properties --http-token sesame")
    assert first["options"] == ["--port=0", "--config=own.properties", "--http-token=[hidden]"]
    assert first["data_directories"] == [str(shop / ".pykbroker" / "data")]
    assert (shop / ".pykbroker" / ".gitignore").read_text() == "*\n"
    with_secret = [file for file in tmp_path.rglob("*.json") if b"sesame" in file.read_bytes()]
    assert not any(file.is_relative_to(shop) for file in with_secret)
    assert [file.stat().st_mode & 0o077 for file in with_secret] == [0]
    assert os.getsid(first["pid"]) == first["pid"], "closing the terminal would signal the broker"

    assert cli.json(shop, "up") == cli.json(shop, "up --port 0") == cli.json(shop, "status") == first
    assert json.loads(cli(shop, "up -J")) == first, "-J is not an option of the broker"
    assert "Not applied: --user=ann:[hidden]." in cli(shop, "up --user ann:secret", 1)
    assert "Not applied: --forget." in cli(shop, "up --forget", 1)
    variables = cli.json(shop, "env --env URL=kafka://{host}:{port}")
    assert variables.pop("PYKBROKER_RUN_ID")
    assert list(variables) == ["KAFKA_BOOTSTRAP_SERVERS", "SCHEMA_REGISTRY_URL", "PYKBROKER_HTTP_URL", "URL"]
    assert f"export KAFKA_BOOTSTRAP_SERVERS={first['bootstrap_servers']}\n" in (printed := cli(shop, "env"))
    assert "set PYKBROKER_HTTP_TOKEN" in printed
    assert "sesame" not in printed, "the output of env is written to files and logs"

    cli(shop, "topics create extra")
    cli(shop, "produce orders orders.csv")
    assert "Add --yes" in cli(shop, "reset", 2)
    (shop / "pykbroker.toml").write_text(text := (shop / "pykbroker.toml").read_text() + "[topics.bills]\n")
    assert "pykbroker.toml has changed" in cli(shop, "up")
    (shop / "pykbroker.toml").write_text("topics = 7")
    cli(shop, "reset --yes", 1)
    assert "extra" in cli(shop, "topics"), "a project that cannot start must not cost the data"
    (shop / "pykbroker.toml").write_text(text)
    assert places(cli.json(shop, "reset --yes")) == places(first)
    assert [line.split("\t")[0] for line in cli(shop, "topics").splitlines()] == ["_schemas", "bills", "orders"]
    assert cli(shop, "consume orders -e").count("\n") == 1
    assert "notes-value" in cli(shop, "schemas")
    assert (shop / ".pykbroker" / "data" / "bills-1").exists(), "the remembered --config applies"

    assert cli.json(shop, "down") == {"stopped": True}
    assert "killed" not in cli(shop, "status", 1)
    assert cli(shop, "logs").count("pykbroker ready") == 2
    assert len(cli(shop, "logs -n 1").splitlines()) == 1


def test_worktrees_run_side_by_side_and_never_use_each_others_broker(cli, make_project, tmp_path):
    one, two = make_project("one"), make_project("two", schema='"long"')
    first = cli.json(one, "up --port 0")
    for line, code in (("topics delete orders --yes", 1), ("schemas", 1), ("why", 2)):
        assert f"the broker of another project, {one}:" in cli(two, line, code)
    assert "orders" in cli(two, f"topics --bootstrap {first['bootstrap_servers']}")
    assert "orders" in cli(tmp_path, "topics"), "outside a project, the only broker is used"

    failure = cli(two, f"up --port {port_of(first['bootstrap_servers'])}", 1)
    assert f"for the project in {one}" in failure
    assert not (two / ".pykbroker").exists()

    # The copy of a running broker's folder is not running, and does not get its ports.
    shutil.copytree(one, copy := tmp_path / "copy")
    assert cli.json(copy, "down") == {"stopped": False}
    for line, code in (("topics", 1), ("schemas", 1), ("why", 2), ("open", 2)):
        assert f"the broker of {copy} is not running" in cli(copy / "src", line, code)
    (copy / "orders.csv").write_text("id,shop\n1,copy\n")
    cli(copy, "reset --yes")
    second = cli.json(copy, "up")
    assert set(places(first)).isdisjoint(places(second))
    for folder, facts in ((one, first), (copy, second)):
        assert json.loads(cli(folder / "src", "consume orders -e"))["shop"] == folder.name
        assert cli(folder, "open").strip() == facts["page_url"]


@pytest.mark.parametrize("content", [None, "{", '{"pid": "x"}'])
def test_a_lost_state_file_does_not_hide_that_a_restart_deletes_the_data(cli, make_project, content):
    cli(shop := make_project(text=""), "up --port 0 --ephemeral")
    (state := shop / ".pykbroker" / "broker.json").unlink()
    if content:
        state.write_text(content)
    assert "--yes" in cli(shop, "restart", 2)


@pytest.mark.unix
def test_a_frozen_broker_without_a_state_file_is_not_restarted_unasked(cli, make_project):
    pid = cli.json(shop := make_project(text=""), "up --port 0 --ephemeral")["pid"]
    os.kill(pid, signal.SIGSTOP)
    try:
        (shop / ".pykbroker" / "broker.json").unlink()
        assert "delete its data if it runs with --ephemeral? Add --yes" in cli(shop, "restart", 2)
    finally:
        os.kill(pid, signal.SIGCONT)


def test_it_survives_a_move_and_a_kill(cli, make_project, tmp_path):
    first = cli.json(shop := make_project(text=""), "up --port 0")
    assert port_of(first["bootstrap_servers"]) in kept_ports.PORTS
    moved = shop.rename(tmp_path / "moved, again")
    cli(moved, "produce later orders.csv")
    assert not shop.exists()
    os.kill(first["pid"], signal.SIGKILL)
    eventually(lambda: not Folder(str(moved / "pykbroker.toml")).is_running())
    assert "It was killed" in cli(moved, "status", 1)

    # Another process now has the broker's pid.
    with subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE) as other:
        state = moved / ".pykbroker" / "broker.json"
        state.write_text(json.dumps(json.loads(state.read_text()) | {"pid": other.pid}))
        assert cli.json(moved, "down") == {"stopped": False}
        other.communicate(b"\n")
    assert other.returncode == 0

    with socket.create_server(("127.0.0.1", port_of(first["page_url"]))):
        [line] = cli(moved, "up", 1).splitlines()
        assert "is in use by another program" in line
        assert line.endswith("; this broker had that port before: free it, or run `pykbroker up --new-ports`")
        assert cli(moved, "restart", 1).rstrip().endswith("with other options, give them to `pykbroker up`")
    assert places(cli.json(moved, "up")) == places(first)
    assert "shop" in cli(moved, "consume later -e")

    shutil.rmtree(moved / ".pykbroker")  # as `git clean -x` does
    assert cli.json(moved, "down") == {"stopped": True}
    assert not project_brokers()


@pytest.mark.usefixtures("cli")  # stops the broker
def test_commands_that_start_a_broker_print_no_traceback_if_warnings_are_errors(make_project):
    shop, variables = make_project(text=""), os.environ | {"PYTHONWARNINGS": "error"}
    for line in ("up --port=0", "restart", "reset --yes"):
        done = subprocess.run([*COMMAND, *line.split()], cwd=shop, env=variables, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        assert "Traceback" not in done.stderr, line
        assert "ResourceWarning" not in done.stderr, line


def test_simultaneous_calls_start_one_broker_and_a_stuck_one_is_killed(cli, make_project, monkeypatch):
    shop = make_project(text="")
    calls = [subprocess.Popen([*COMMAND, "up", "--port=0", "--json"], cwd=shop, stdout=subprocess.PIPE) for _ in "ab"]
    first, second = (json.loads(call.communicate()[0]) for call in calls)
    assert first == second
    assert cli(shop, "logs").count("Using the project") == 1
    with subprocess.Popen([*COMMAND, "logs", "-f", "-n0"], cwd=shop, stdout=subprocess.PIPE) as follower:
        try:
            os.set_blocking(follower.stdout.fileno(), False)
            with (shop / ".pykbroker" / "broker.log").open("ab", buffering=0) as log:
                assert b"news" in eventually(lambda: log.write(b"news\n") and follower.stdout.read())
        finally:
            follower.kill()
    with monkeypatch.context() as patch:
        patch.setenv("PYKBROKER_RUNTIME_DIR", str(shop / "other-runtime"))
        assert "was not checked" in cli(shop, "status")
    os.kill(first["pid"], signal.SIGSTOP)
    monkeypatch.setattr(readiness, "_PULSE_TIMEOUT", 0.1)
    assert "cannot be queried" in cli(shop, "status", 1)
    for line in ("status --all", "env"):
        assert "it is frozen or overloaded" in cli(shop, line)
    waits = iter([lambda _: False, control._is_released])
    monkeypatch.setattr(control, "_is_released", lambda lock: next(waits)(lock))
    assert "is killed" in cli(shop, "down")


def test_a_cluster_keeps_its_ports_and_is_not_ready_without_a_broker(cli, make_project):
    first = cli.json(shop := make_project(text="[topics.orders]"), "up --port 0 --brokers 2")
    cli(shop, "topics create extra")
    assert places(cli.json(shop, "reset --yes")) == places(first)
    assert "extra" not in cli(shop, "topics")
    assert len(cli.json(shop / "src", "cluster")["brokers"]) == 2
    assert cli.json(shop, "status")["problem"] is None

    cli(shop, "cluster kill 2")
    assert cli.json(shop, "status", 1)["problem"].startswith("Clients cannot use broker 2.")
    assert "is already running, but is not ready" in cli(shop, "up", 1)


def test_without_a_project_the_default_directory_is_used(cli, tmp_path):
    (plain := tmp_path / "plain").mkdir()
    assert cli.json(plain, "up --port 0")["data_directories"] == [str(tmp_path / "home" / "pykbroker")]
    assert not list(plain.iterdir())
    assert "unknown setting" in (cli(plain, "down") and cli(plain, "up --set log.segment.bites=1", 1))
    assert cli.json(plain, "status", 1)["options"] == ["--port=0"], "the options of a failed start are not remembered"


def test_plain_serve_shares_its_directory_until_the_project_has_a_folder(cli, make_project, serve_once, tmp_path):
    old, new = make_project("old", 'kafka_version = "3.9"'), make_project("new", "")
    log = serve_once(old).stderr
    assert f"Data in {tmp_path / 'home' / 'pykbroker'}\n" in log
    assert "Another project" not in log
    assert "feature levels" not in log

    log = serve_once(new).stderr
    assert f"{old / 'pykbroker.toml'}. `pykbroker up` gives this project its own data" in log
    assert "the feature levels of Kafka 3.9" in log
    assert "group.version=1" in serve_once(new, "--upgrade-features").stderr
    assert "feature levels" not in serve_once(new).stderr

    (new / ".pykbroker").mkdir()
    with subprocess.Popen([*COMMAND, "--port=0"], cwd=new / "src", stdout=subprocess.PIPE, text=True) as process:
        try:
            address = process.stdout.readline().split()[-1]
            facts = cli.json(new, "up")
            assert (facts["bootstrap_servers"], facts["pid"]) == (address, process.pid)
            assert facts["data_directories"] == [str(new / ".pykbroker" / "data")]
            assert "runs in the foreground" in cli(new, "reset --yes", 1)
            cli(new, "down")
            assert process.wait() == 0
        finally:
            process.kill()


def test_a_reset_whose_start_fails_says_that_the_data_is_deleted(cli, make_project, monkeypatch):
    shop = make_project(text="")
    cli(shop, "up --http-port 0 --set listeners=PLAINTEXT://127.0.0.1:0")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        (shop / "pykbroker.toml").write_text(f"ports.registry = {taken.getsockname()[1]}")
        assert "that port is in use: free it, or first choose" in cli(shop, "reset --yes", 1)
        monkeypatch.setattr(kept_ports, "is_free", lambda _: True)  # as if it were taken after the check
        assert "the data has been deleted, but the broker did not start again" in cli(shop, "reset --yes", 1)
    assert "Its last start has failed: localhost:" in cli(shop, "status", 1)


def test_a_timeout_waits_for_the_projects_broker(cli, make_project, monkeypatch):
    shop = make_project()
    cli(shop, "up --port 0")
    states, state = [State(), State()], Folder.state
    monkeypatch.setattr(Folder, "state", lambda folder: states.pop(0) if states else state(folder))
    assert "orders" in cli(shop, "topics --timeout 60")
    assert not states


def test_the_first_up_names_the_earlier_data(cli, make_project, serve_once, tmp_path):
    shop = make_project()
    serve_once(shop)
    assert "earlier records stay in" in cli(shop, "up --port 0")
    cli(shop, "down")
    assert "earlier records" not in cli(shop, "up")


def test_up_prints_a_warning_before_the_broker_is_ready(cli, make_project, monkeypatch):
    """The warning may announce a deletion, which does not wait for the start."""
    running = []

    def interrupt(text):
        if "for a controller" in text:
            running.append(cli.children[-1].poll() is None)
            raise KeyboardInterrupt

    monkeypatch.setattr(control, "remark", interrupt)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        voters = f"100@127.0.0.1:{unused.getsockname()[1]}"
        settings = f"--set process.roles=broker --set controller.quorum.voters={voters}"
        cli(make_project(text=""), f"up --port 0 {settings} --set initial.broker.registration.timeout.ms=20000", 130)
    assert running == [True]


@pytest.mark.parametrize("options", ["", "--brokers 2"])
def test_reset_names_the_state_dir_after_it_has_deleted_a_changelog(cli, make_project, options):
    shop = make_project()
    cli(shop, f"up --port 0 {options}")
    cli(shop, "topics create counts-store-changelog")
    cli(shop, "produce counts-store-changelog orders.csv")
    cli(shop, "down")
    assert "delete the folder APPLICATION_ID in its state.dir" in cli(shop, "reset --yes")
    assert "state.dir" not in cli(shop, "reset --yes")


@pytest.mark.parametrize(
    ("ports", "option", "more"),
    [
        ("kafka = 0\nregistry = 0", "", "--set num.partitions=2"),
        ("registry = 0", "--port 0", "--set num.partitions=2"),
        pytest.param("kafka = 0\nregistry = 0", "", "--brokers 2", marks=pytest.mark.full),
    ],
)
def test_forgetting_the_options_keeps_the_chosen_ports(cli, make_project, ports, option, more):
    shop, started = make_project(text=f"[ports]\n{ports}"), []
    for options in ("", more, "--forget", more):
        started.append(places(cli.json(shop, f"up {option} {options}")))
        cli(shop, "down")
    assert started[2:] == started[:2]


def test_forgetting_a_missing_project_drops_its_ports(cli, make_project):
    first = cli.json(shop := make_project(text="[ports]\nkafka = 0\nhttp = 0"), "up")
    cli(shop, "down")
    (shop / "pykbroker.toml").unlink()
    options = shop / ".pykbroker" / "options.json"
    assert json.loads(options.read_text())["http_port"] == port_of(first["page_url"])
    with mock.patch.object(control, "start", side_effect=Failure("not started")) as start:
        cli(shop, "up --forget", 1)
    assert start.call_args.args[1].ports == []
