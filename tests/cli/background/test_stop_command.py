"""`status --all` prints `down` only for a broker that `down` finds."""

import signal

import pytest

pytestmark = [pytest.mark.slow, pytest.mark.linux]


def stop_command(cli, folder):
    [broker] = cli.json(folder, "status --all")["brokers"]
    return broker["stop_command"]


def test_a_checkout_needs_its_project_file_or_its_folder_for_down(cli, make_project, tmp_path):
    shop = make_project(text="")
    cli(shop, "up --port 0 --ephemeral")
    [child], down = cli.children, stop_command(cli, tmp_path)
    assert down.startswith("pykbroker down --project ")
    (shop / "pykbroker.toml").unlink()
    assert stop_command(cli, tmp_path) == down
    (shop / ".pykbroker").rename(tmp_path / "deleted")
    assert stop_command(cli, tmp_path) == f"kill {child.pid}"
    (shop / ".pykbroker").mkdir()
    assert stop_command(cli, tmp_path) == f"kill {child.pid}"
    (shop / "pykbroker.toml").touch()
    assert stop_command(cli, tmp_path) == down
    assert "Stopped" in cli(tmp_path, down.removeprefix("pykbroker "))
    assert child.wait() == 0


def test_the_broker_of_another_default_directory_is_stopped_by_its_pid(cli, tmp_path, monkeypatch):
    cli(tmp_path, "up --no-project --port 0 --ephemeral")
    [child] = cli.children
    assert stop_command(cli, tmp_path) == "pykbroker down --no-project"
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "other"))
    assert stop_command(cli, tmp_path) == f"kill {child.pid}"
    child.send_signal(signal.SIGTERM)
    assert child.wait() == 0
