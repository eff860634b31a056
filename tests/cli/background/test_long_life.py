"""What happens to a broker over weeks: upgrades, other options, lost secrets, failures, and tests in its shell."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys

import pytest

from pykbroker import __version__
from pykbroker.cli.background import control, last_stop, remembered
from pykbroker.cli.background.folder import Folder, State
from pykbroker.system.installation import PACKAGE
from tests.cli.background.conftest import contents, http
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """Returns another installation of pykbroker, which the processes of the test run."""
    package = shutil.copytree(PACKAGE, tmp_path / "venv" / "pykbroker", ignore=shutil.ignore_patterns("sdk", "manual"))
    monkeypatch.setenv("PYTHONPATH", str(package.parent))
    return package


def test_an_upgrade_leaves_the_background_broker_whole_and_a_plain_one_reports_it(cli, make_project, installed):
    (installed / "__init__.py").write_text('__version__ = "0.6.9"')
    shop, command = make_project(), [sys.executable, "-P", "-m", "pykbroker"]
    subprocess.run([*command, "up", "--port=0"], cwd=shop, check=True, capture_output=True)
    serve = [*command, "--no-project", "--ephemeral", "--port=0", "--stop-with-stdin"]
    with subprocess.Popen(serve, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as plain:
        address = plain.stdout.readline().split()[-1]
        try:
            # The broker is suspended, because it would exit at the next import of one of its periodic tasks.
            plain.send_signal(signal.SIGSTOP)
            os.waitpid(plain.pid, os.WUNTRACED)
            shutil.rmtree(installed.parent)
            assert "must be restarted, because it runs pykbroker 0.6.9" in cli(shop, f"why -b {address}", 1)
        finally:
            plain.kill()
    assert http(f"{cli.json(shop, 'status')['page_url']}/api/topics/list")[0] == 200
    for line in ("status", "up", "why"):
        assert f"runs pykbroker 0.6.9, and this command is {__version__}" in cli(shop, line)
    cli.follow(shop, cli(shop, "status"), "restart")
    assert cli.json(shop, "status")["version"] == __version__


@pytest.mark.parametrize(("beside", "is_linked"), [("pykbroker-1.0.dist-info", True), (".git", False)])
def test_only_installed_files_are_linked_into_the_copy(tmp_path, monkeypatch, beside, is_linked):
    (package := tmp_path / "packages" / "pykbroker").mkdir(parents=True)
    package.with_name(beside).mkdir()
    (package / "ids.py").write_text("old")
    (package / "linked.py").symlink_to(package / "ids.py")
    monkeypatch.setattr(control.code_copy, "PACKAGE", str(package))
    monkeypatch.setattr(control.code_copy, "_libraries", dict)
    control.code_copy._create(str(copy := tmp_path / "copy"))
    assert (copy / "pykbroker/ids.py").samefile(package / "ids.py") == is_linked
    assert not (copy / "pykbroker/linked.py").is_symlink()


def test_a_process_imports_no_module_of_another_version(installed):
    script = """
import pathlib, pykbroker.system.installation as own
own.guard_imports()
import pykbroker.ids
pathlib.Path(own.PACKAGE, "__init__.py").write_text('__version__ = "9.0"')
import pykbroker.clock"""
    done = subprocess.run([sys.executable, "-P", "-c", script], capture_output=True, check=False)
    assert b"line 6" in done.stderr
    assert b"CodeReplaced: This broker must be restarted" in done.stderr
    assert b"have been replaced by those of 9.0" in done.stderr


def test_options_that_change_or_delete_the_data_are_named(cli, make_project, monkeypatch):
    monkeypatch.setenv("KAFKA_NUM_PARTITIONS", "2")
    cli(shop := make_project(text=""), "up --port 0")
    cli(shop, "topics create kept")
    cli(shop, "down")
    monkeypatch.delenv("KAFKA_NUM_PARTITIONS")
    message = cli(shop, "up --ephemeral")
    assert "The last start had KAFKA_NUM_PARTITIONS" in message
    assert "data is deleted, because it ran with --ephemeral" in cli(shop, "down")
    cli.follow(shop, message, "down")
    cli.follow(shop, message, "up")
    assert "kept" in cli(shop, "topics")


def test_no_secret_is_in_the_checkout_and_a_lost_one_is_not_replaced(cli, make_project, tmp_path):
    message = cli(shop := make_project(text=""), "up --port 0 --tls --user ann:sesame")
    cli(shop, "topics " + re.search("the commands need (.*)", message)[1])
    files = {path: content for path, content in contents(shop).items() if not path.is_symlink()}
    assert [path for path, content in files.items() if b"sesame" in content or b"PRIVATE KEY" in content] == []
    authority = (shop / ".pykbroker" / "data" / "ca.pem").read_bytes()
    cli(shop, "down")
    moved = shop.rename(tmp_path / "moved")
    cli(moved, "up")
    cli(moved, "topics -F .pykbroker/data/client.properties")
    assert (moved / ".pykbroker" / "data" / "ca.pem").read_bytes() == authority
    cli(moved, "down")
    shutil.rmtree(tmp_path / "home")  # as on another machine
    assert "the secret of the remembered --user=ann:[hidden] is not stored" in cli(moved, "up", 1)
    cli(moved, "up --user ann:other")
    cli(moved, "topics -F .pykbroker/data/client.properties")


def test_a_first_start_that_is_killed_keeps_its_options(cli, make_project, monkeypatch):
    folder = Folder(str((shop := make_project(text="")) / "pykbroker.toml"))
    # The broker blocks when it opens this file, which it does after it has claimed its folder.
    os.mkfifo(token := shop / "token")

    def kill_like_a_power_failure(_):
        eventually(lambda: remembered.is_saved(folder))
        cli.children[-1].kill()
        cli.children[-1].wait()
        raise SystemExit

    monkeypatch.setattr(control, "shown_if_slow", kill_like_a_power_failure)
    with pytest.raises(SystemExit):
        cli(shop, f"up --port 0 --http-token {shlex.quote(f'@{token}')}")
    assert cli.json(shop, "status", 1)["options"] == ["--port=0", "--http-token=[hidden]"]


def test_up_names_the_broker_that_a_moved_project_file_has_left_behind(cli, make_project):
    shop = make_project(text="")
    assert "earlier data" not in cli(shop, "up --port 0")
    (shop / "pykbroker.toml").rename(shop / "src" / "pykbroker.toml")
    message = cli(shop / "src", "up --port 0")
    assert ".pykbroker has earlier data" in message
    cli.follow(shop / "src", message, "down")
    assert [cli.json(folder, "status", None)["running"] for folder in (shop, shop / "src")] == [False, True]


def test_status_gives_the_reason_of_the_last_stop(cli, make_project):
    folder = Folder(str((shop := make_project()) / "pykbroker.toml"))
    os.kill(cli.json(shop, "up --port 0")["pid"], signal.SIGTERM)
    eventually(lambda: not folder.is_running())
    assert "A signal has stopped it" in cli(shop, "status", 1)

    cli(shop, "up")
    (shop / ".pykbroker" / "data").rename(shop / "gone")
    eventually(lambda: not folder.is_running())
    assert "It has failed: " in cli(shop, "status", 1)

    folder.publish(State(pid=1, started=1.0))
    assert last_stop.load(folder).cause == "reboot"


def test_a_kit_of_the_background_broker_starts_from_the_tests_project(cli, make_project):
    url = cli.json(make_project(), "up --port 0")["page_url"]
    other = make_project("other", "[topics.bills]")
    for directory, topics in ((other / "src", ["bills"]), ("/in/a/container", ["orders"]), (None, None)):
        status, text = http(f"{url}/api/kits", {"test": "t", "directory": directory and str(directory)})
        assert (status, (json.loads(text).get("project") or {}).get("topics")) == (201, topics), text


@pytest.mark.parametrize(
    ("options", "command"), [("", "up"), pytest.param("--brokers 2", "restart", marks=pytest.mark.full)]
)
def test_a_start_with_a_new_home_directory_reports_the_new_ca(cli, make_project, tmp_path, options, command):
    shop = make_project(text="")
    assert "Replacing" not in cli(shop, f"up --port 0 --tls {options}")
    cli(shop, "down")
    shutil.rmtree(tmp_path / "home")
    message = cli(shop, command)
    assert len(re.findall(r"Replacing the CA in .*ca.pem, because its key .*pykbroker-private.* missing", message)) == 1
    cli(shop, "topics " + re.search("the commands need (.*)", message)[1])
