"""`up` and `apply` keep a project's old records, or reject their load."""

import json

import pytest

from tests.workbench.loading.test_expiry import DAY, OLD, write_saved

pytestmark = pytest.mark.slow

EMPTY = "[topics.t]\n"
LOADED = EMPTY + 'records = "a.kafka"\n'
ONE_DAY = 'config = { "retention.ms" = "1d" }\n'


def assert_kept(cli, shop):
    assert json.loads(cli(shop, "consume t -e --json").splitlines()[0])["timestamp"] == OLD
    assert "retention.ms=-1" in cli(shop, "topics t")


@pytest.mark.parametrize(
    ("before", "saved"), [(None, {}), (None, {"retention.ms": str(DAY)}), (EMPTY, {"retention.ms": str(DAY)})]
)
def test_the_lifted_retention_lasts_and_is_no_difference(cli, make_project, before, saved):
    shop = make_project(text=before or LOADED)
    write_saved(shop / "a.kafka", [OLD], saved)
    cli(shop, "up --port 0")
    (shop / "pykbroker.toml").write_text(LOADED)
    for line in ("apply", "down", "up --port 0", "apply"):
        assert "instead of 86400000, and" not in cli(shop, line)
    assert cli.json(shop, "status")["differences"] == []
    assert_kept(cli, shop)


@pytest.mark.parametrize("exists", [False, True])
@pytest.mark.parametrize("line", ["up --port 0", "apply"])
def test_a_declared_retention_rejects_the_load(cli, make_project, line, exists):
    shop = make_project(text=EMPTY + ONE_DAY if exists else "# no topics yet\n")
    write_saved(shop / "a.kafka", [OLD])
    cli(shop, "up --port 0")
    if line != "apply":
        cli(shop, "down")
    (shop / "pykbroker.toml").write_text(LOADED + ONE_DAY)
    said = cli(shop, line, 1)
    assert '`"retention.ms" = -1`' in said
    assert "`now = true`" in said
    (shop / "pykbroker.toml").write_text(LOADED + 'config = { "retention.ms" = -1 }\n')
    cli(shop, line)
    assert cli.json(shop, "status")["differences"] == []
    assert_kept(cli, shop)


def test_a_start_that_loads_nothing_is_not_rejected(cli, make_project, serve_once):
    shop = make_project(text=LOADED)
    write_saved(shop / "a.kafka", [OLD])
    for text in (LOADED, LOADED + ONE_DAY):
        (shop / "pykbroker.toml").write_text(text)
        started = serve_once(shop, "--data-dir", "data")
        assert started.returncode == 0, started.stderr
    assert serve_once(shop, "--ephemeral").returncode != 0


@pytest.mark.parametrize(
    ("before", "options", "line"),
    [("", "", "reset --yes"), ("", "", "restart"), (EMPTY, "", "restart"), ("", "--ephemeral", "restart --yes")],
)
def test_a_rejected_load_stops_nothing(cli, make_project, before, options, line):
    shop = make_project(text="[topics.other]\n" + before)
    write_saved(shop / "a.kafka", [OLD])
    pid = cli.json(shop, f"up --port 0 {options}")["pid"]
    (shop / "pykbroker.toml").write_text(LOADED + ONE_DAY)
    said = cli(shop, line, 1)
    assert "`now = true`" in said
    assert "Nothing was changed" in said
    assert cli.json(shop, "status")["pid"] == pid


def test_no_topic_is_deleted_for_a_load_that_would_be_rejected(cli, make_project):
    shop = make_project(text=EMPTY + ONE_DAY)
    write_saved(shop / "a.kafka", [OLD])
    cli(shop, "up --port 0")
    cli(shop, "produce t orders.csv")
    (shop / "pykbroker.toml").write_text(LOADED + ONE_DAY)
    said = cli(shop, "restart")
    assert "`now = true`" in said
    assert "topics delete" not in said
    (shop / "pykbroker.toml").write_text(LOADED + ONE_DAY + "now = true\n")
    cli.follow_list(shop, cli(shop, "apply", 1))
    assert json.loads(cli(shop, "consume t -e --json").splitlines()[0])["value"] == "v"
    assert cli.json(shop, "status")["differences"] == []
