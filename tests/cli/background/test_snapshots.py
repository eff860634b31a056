"""`pykbroker snapshot` loses no state, replaces no file unasked, and lets no secret out."""

import errno
import json
import os
import re
import shutil
import socket
from copy import deepcopy
from itertools import count, cycle
from pathlib import Path
from random import Random
from shlex import quote

import pytest

from pykbroker import system
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.node.snapshot.file import Snapshot
from pykbroker.cli.background import control
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.background.snapshots import saving, store
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.testing import KafkaBroker
from tests.cli.background.conftest import contents, http
from tests.support.golden_data import golden_path
from tests.support.raw_client import RawClient
from tests.support.seeds import seeds

pytestmark = pytest.mark.slow
GOLDEN = golden_path("released", "8", "snapshot.zip")
FULL = pytest.mark.full
SMALL = '[settings]\n"offsets.topic.num.partitions" = 1\n'


def names(cli, shop):
    return [each["name"] for each in cli.json(shop, "snapshot list")]


def data_of(shop):
    """Returns the files that a snapshot has. A restore rewrites only the hidden ones."""
    files = contents(data := shop / ".pykbroker" / "data")
    return {path.relative_to(data): content for path, content in files.items() if not path.name.startswith(".")}


def change(shop):
    with (shop / ".pykbroker" / "data" / "payments-0" / f"{0:020}.log").open("ab") as log:
        log.write(b"more")


@pytest.fixture
def shop(cli, make_project, monkeypatch):
    """A fresh clone that has restored a mailed file, and has never started a broker."""
    monkeypatch.setattr(os, "fsync", lambda fd: None)
    shop = make_project(text=SMALL)
    shutil.copyfile(GOLDEN, mailed := shop / "bug (1).ZIP")
    mailed.chmod(0o444)
    assert "`pykbroker up` starts it" in cli(shop, f"snapshot restore {quote(mailed.name)}")
    return shop


def test_a_rejected_file_leaves_no_folder_in_a_fresh_clone(cli, make_project, monkeypatch):
    shop = make_project(text="")
    monkeypatch.setattr(system, "disk_space", lambda _: (10**9, 0))
    assert "Nothing was changed" in cli(shop, f"snapshot restore {quote(str(GOLDEN))}", 1)
    assert "there is no snapshot" in cli(shop, "snapshot restore typo", 1)
    assert "no data to save" in cli(shop, "snapshot save one", 1)
    assert names(cli, shop) == []
    assert not (shop / ".pykbroker").exists()


def test_an_ephemeral_broker_gets_the_commands_that_allow_a_snapshot(cli, make_project):
    shop = make_project(text=SMALL)
    cli(shop, "up --port 0 --ephemeral")
    assert "To end --ephemeral, run `pykbroker down`" in cli(shop, "snapshot save one", 1)
    for command in ("down", "up", "snapshot save one"):
        cli(shop, command)


def test_a_named_snapshot_is_not_replaced_unasked_and_survives_a_reset(cli, shop):
    cli(shop, "snapshot save one")
    saved = (file := shop / ".pykbroker" / "snapshots" / "one.zip").read_bytes()
    assert "Add --yes" in cli(shop, "snapshot save one", 2)
    for name in ("before-restore-1", ".pykbroker/snapshots/Before-Restore-2.zip", "../one", ""):
        cli(shop, f"snapshot save {name}", 2)
    assert file.read_bytes() == saved
    cli(shop, "snapshot save one --yes")
    assert file.read_bytes() != saved
    cli(shop, "reset --yes")
    assert sorted(os.listdir(shop / ".pykbroker" / "data")) == [log_dir.LOCK, log_dir.MADE_BY_UP]
    assert names(cli, shop) == ["one"]
    assert Folder(None, str(shop)).foreign_names() == []


def test_ten_automatic_snapshots_are_kept_with_the_restored_one(cli, shop):
    cli(shop, "snapshot save one")
    folder = shop / ".pykbroker" / "snapshots"
    for number in range(1, 11):
        shutil.copyfile(GOLDEN, folder / f"before-restore-{number}.zip")
    change(shop)
    assert "Deleted before-restore-2," in cli(shop, "snapshot restore before-restore-1")
    assert set(names(cli, shop)) == {"one", *(f"before-restore-{number}" for number in (1, *range(3, 12)))}


def test_an_unchanged_state_is_saved_only_if_its_file_is_gone(cli, shop):
    cli(shop, "snapshot save one")
    assert "bug (1).ZIP" in cli(shop, "snapshot restore one")
    assert names(cli, shop) == ["one"]
    (shop / ".pykbroker" / "snapshots" / "one.zip").unlink()
    cli(shop, "snapshot restore 'bug (1).ZIP'")
    assert names(cli, shop) == ["before-restore-1"]


@pytest.mark.linux
@pytest.mark.parametrize(("name", "message"), [("Payments-0", "only in case"), ("broker-1", "cannot share")])
def test_data_that_no_snapshot_could_bring_back_is_not_replaced(cli, shop, name, message):
    shutil.copytree((data := shop / ".pykbroker" / "data") / "payments-0", data / name)
    (data / name / log_dir.LOCK).touch()
    before = data_of(shop)
    for command in ("save one", "restore 'bug (1).ZIP'"):
        assert message in cli(shop, f"snapshot {command}", 1)
    assert (data_of(shop), names(cli, shop)) == (before, [])


@pytest.mark.linux
def test_a_restore_that_has_changed_nothing_starts_the_broker_again(cli, shop):
    cli(shop, "up --port 0")
    cli(shop, "topics create Payments")
    assert "nothing was restored" in cli(shop, "snapshot restore 'bug (1).ZIP' --yes", 1)
    assert "Payments" in cli(shop, "topics")


@pytest.mark.parametrize(
    ("command", "owner", "step", "error"),
    [
        ("restore 'bug (1).ZIP'", Snapshot, "unpack", OSError(errno.ENOSPC, "No space left")),
        pytest.param("restore 'bug (1).ZIP'", control, "start", control.StartFailed("No space"), marks=FULL),
        pytest.param("restore 'bug (1).ZIP'", Snapshot, "unpack", KeyboardInterrupt(), marks=FULL),
        pytest.param("save one", saving, "pack", KeyboardInterrupt(), marks=FULL),
        pytest.param("save one", saving, "pack", MemoryError(), marks=FULL),
    ],
)
def test_after_a_failure_the_broker_runs_again_with_its_data(cli, shop, monkeypatch, command, owner, step, error):
    cli(shop, "up --port 0")
    cli(shop, "produce lines orders.csv")

    def fail_once(*_):
        patch.undo()
        raise error

    with monkeypatch.context() as patch:
        patch.setattr(owner, step, fail_once)
        output = cli(shop, f"snapshot {command} --yes", 130 if isinstance(error, KeyboardInterrupt) else 1)
    assert ("nothing was restored. The cause: No space" in output) == ("No space" in str(error))
    assert json.loads(cli(shop, "consume lines -e -o earliest")) == {"id": "1", "shop": "shop"}


def test_a_snapshot_keeps_its_node_id_in_a_kit_and_in_a_checkout(cli, shop, make_project, monkeypatch):
    zero = make_project("zero", SMALL + '"node.id" = 0\n')
    cli(zero, "up --port 0")
    cli(zero, "produce lines orders.csv")
    cli(zero, "down")
    cli(zero, "snapshot save ../zero.zip")
    with KafkaBroker(snapshot="../zero.zip", project=zero) as kafka:
        kafka.kill(0)
        kafka.start(0)
        assert (kafka.leader("lines"), len(kafka.records("lines"))) == (0, 1)
    before = data_of(shop)
    assert "Write node.id = 0 below [settings]" in cli(shop, "snapshot restore ../zero.zip", 1)
    (shop / "pykbroker.toml").write_text(SMALL + '"node.id" = 0\n')
    with monkeypatch.context() as patch:
        patch.setenv("CLUSTER_ID", "other")
        assert "without that variable" in cli(shop, "snapshot restore ../zero.zip", 1)
    assert data_of(shop) == before
    cli(shop, "snapshot restore ../zero.zip")


@pytest.mark.full
def test_the_advice_for_another_node_id_works_if_an_option_has_set_it(cli, make_project):
    cli(shop := make_project(text=SMALL), "up --port 0 --set node.id=5")
    rejection = cli(shop, restore := f"snapshot restore {quote(str(GOLDEN))} --yes", 1)
    for command in ("down", "up"):
        cli.follow(shop, rejection, command)
    cli(shop, restore)
    assert "payments" in cli(shop, "topics")


@pytest.mark.parametrize("follows", [False, pytest.param(True, marks=pytest.mark.full)])
def test_a_second_clone_gets_the_remedies_for_the_declared_port(cli, make_project, follows):
    with socket.create_server(("127.0.0.1", 0)) as free:
        text = f"ports.kafka = {free.getsockname()[1]}\n{SMALL}"
    first, second = (make_project(name, text) for name in ("first", "second"))
    cli(first, "up")
    rejection = cli(second, restore := f"snapshot restore {quote(str(GOLDEN))} --yes", 1)
    assert re.search(r"`pykbroker down --project \S*first`.*`pykbroker up --port 0`. Nothing was changed", rejection)
    assert not (second / ".pykbroker").exists()
    if follows:
        cli.follow(second, rejection, "up")
        cli(second, restore)
        assert "payments" in cli(second, "topics")


class Killed(BaseException):
    pass


def fail_at(patch, step, is_kill):
    """Makes a call of the file system fail. After a kill, all later ones fail too. Returns the counter of calls."""
    calls = count()

    def failing(function):
        def call(*arguments, **options):
            if (number := next(calls)) == step or (is_kill and number > step):
                raise Killed if is_kill else OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            return function(*arguments, **options)

        return call

    for name in ("open", "mkdir", "rmdir", "unlink"):
        patch.setattr(os, name, failing(getattr(os, name)))
    for name in ("sync_file", "sync_directory", "replace", "delete"):
        patch.setattr(system, name, failing(getattr(system, name)))
    return calls


@pytest.mark.parametrize("is_kill", [True, False])
@pytest.mark.parametrize("stride", [17, pytest.param(1, marks=pytest.mark.full)])
def test_a_kill_or_a_full_disk_at_any_step_of_a_restore_loses_nothing(cli, shop, monkeypatch, is_kill, stride):
    for path in (shop / ".pykbroker" / "data").glob("[op][ra][dr]*-*"):  # fewer files need fewer steps
        shutil.rmtree(path)
    cli(shop, "snapshot save new")
    new = data_of(shop)
    change(shop)
    old, steps = data_of(shop), set()
    shutil.copytree(folder := shop / ".pykbroker", start := shop / "start")
    for step in count(0, stride):
        shutil.rmtree(folder)
        shutil.copytree(start, folder)
        with monkeypatch.context() as patch:
            calls = fail_at(patch, step, is_kill)
            try:
                output = cli(shop, "snapshot restore new", None)
            except Killed:
                output = ""
        if next(calls) <= step:
            break
        if Folder(None, str(shop)).has_unfinished_reset:
            refusal = cli(shop, "up --port 0", 1)
            assert is_kill or "was interrupted while" in output
            assert "was interrupted" in cli(shop, "snapshot save part", 1)
            assert refusal.strip().partition("a restore")[2] in cli(shop, "status", 1)
            steps.add(refusal.partition("interrupted while ")[2].partition(".")[0])
            cli.follow(shop, refusal, "snapshot restore new" if step % 2 else "snapshot restore before")
            assert data_of(shop) == (new if step % 2 else old), step
        if data_of(shop) != old:
            assert data_of(shop) == new, step
            cli(shop, "snapshot restore before-restore-1")
            assert data_of(shop) == old, step
    assert steps == {"deleting the old data", "unpacking the snapshot"}


@pytest.mark.parametrize("is_kill", [True, False])
def test_a_kill_or_a_full_disk_at_any_step_of_a_save_keeps_the_data_and_a_whole_file(cli, shop, monkeypatch, is_kill):
    cli(shop, "snapshot save one")
    data = data_of(shop)
    for step in count():
        with monkeypatch.context() as patch:
            calls = fail_at(patch, step, is_kill)
            try:
                cli(shop, "snapshot save one --yes", None)
            except Killed:
                assert is_kill
        assert (names(cli, shop), data_of(shop)) == (["one"], data)
        if next(calls) <= step:
            break
    assert os.listdir(shop / ".pykbroker" / "snapshots") == ["one.zip"]


@pytest.mark.full
def test_a_foreground_broker_rejects_the_data_of_an_interrupted_restore(cli, shop, serve_once):
    Folder(None, str(shop)).note_restore("unpacking the snapshot", str(shop / "one.zip"), None)
    assert "interrupted while unpacking" in serve_once(shop).stderr


def test_the_advice_after_an_interrupted_restore_fits_the_readers_directory(cli, shop, tmp_path):
    folder = Folder(None, str(shop))
    folder.note_restore("unpacking the snapshot", *(store.path_of(folder, name) for name in ("new", "old")))
    assert "`pykbroker snapshot restore new` to finish it" in cli(shop, "status", 1)
    shop.rename(tmp_path / "moved")
    advice = cli(tmp_path, "status --project moved", 1)
    assert re.findall(r"`pykbroker snapshot restore (\w+) --project \S*moved`", advice) == ["new", "old"]


@pytest.mark.unix
def test_a_running_broker_names_its_clients_and_keeps_its_secrets(cli, shop, tmp_path, monkeypatch):
    first = cli.json(shop, "up --port 0")
    (shop / "cut.zip").write_bytes(GOLDEN.read_bytes()[:-1000])
    assert "damaged" in cli(shop, "snapshot restore cut.zip", 1)
    with RawClient(first["bootstrap_servers"], "shipping") as client:
        client.ask(MetadataRequest(topics=[]), 12)
        assert "Still connected: shipping." in cli(shop, "snapshot restore 'bug (1).ZIP'", 2)
    with monkeypatch.context() as patch:
        patch.setattr(system, "disk_space", lambda _: (10**9, 0))
        assert "might not start again" in cli(shop, "snapshot save one", 1)
    assert cli.json(shop, "status")["pid"] == first["pid"]

    scram = "--alter --entity-type users --entity-name ann --add-config SCRAM-SHA-256=[password=x]"
    cli(shop, f"kafka-configs.sh --bootstrap-server {first['bootstrap_servers']} {scram}")
    cli(shop, "down")
    (outside := tmp_path / "shared").mkdir()
    (shop / ".pykbroker" / "link").symlink_to(outside)
    for path in (outside / "a.zip", Path(".pykbroker/link/a.zip"), Path(".pykbroker/../a.zip")):
        assert "SCRAM credentials" in cli(shop, f"snapshot save {quote(str(path))}", 1)
    (snapshots := shop / ".pykbroker" / "snapshots").symlink_to(outside)
    assert "--with-secrets" in cli(shop, "snapshot restore 'bug (1).ZIP'", 1)
    assert os.listdir(outside) == []
    cli(shop, "snapshot save a --with-secrets")
    snapshots.unlink()
    cli(shop, "snapshot save b")
    assert (os.listdir(outside), names(cli, shop)) == (["a.zip"], ["b"])


@pytest.mark.full
def test_a_save_does_not_restart_with_a_retention_that_deletes_records(cli, make_project):
    shop = make_project(text=SMALL)
    cli(shop, "up --port 0")
    cli(shop, "produce lines orders.csv")
    (shop / "pykbroker.toml").write_text(SMALL + '"log.retention.ms" = 1\n')
    assert "would delete records" in cli(shop, "snapshot save one", 1)


@pytest.mark.full
def test_a_colleague_restores_a_secured_cluster_by_following_the_messages(cli, make_project):
    shop, clone = (make_project(name, SMALL + "[ports]\nkafka = 0\nregistry = 0\n") for name in ("shop", "clone"))
    cli(shop, "up --brokers 3 --tls --user ann:ann-secret")
    cli(shop, "produce lines orders.csv -F .pykbroker/cluster/client.properties")
    cli(shop, "snapshot save ../bug.zip")
    cli.follow(clone, cli(clone, "snapshot restore ../bug.zip", 1), "up")
    cli(clone, "snapshot restore ../bug.zip")
    assert json.loads(cli(clone, "consume lines -e -o earliest")) == {"id": "1", "shop": "shop"}


class Model:
    """Changes a broker, and knows what it must serve."""

    def __init__(self, cli, shop, options):
        self.cli, self.shop = cli, shop
        self.registry = cli.json(shop, f"up --port 0 {options}")["registry_url"]
        self.state = {"records": [], "start": 0, "commit": None, "config": None, "subjects": []}
        self.numbers = count(10**9)
        self.run("topics create lines -p 1")
        self.produce()

    def run(self, line):
        return self.cli(self.shop, line)

    def produce(self):
        (self.shop / "line").write_text(f"{(number := next(self.numbers))}\n")
        self.run("produce lines line")
        self.state["records"].append(str(number))

    def purge(self):
        if not self.state["records"]:
            self.produce()
        self.run("topics purge lines --yes")
        self.state |= {"start": self.state["start"] + len(self.state["records"]), "records": []}

    def commit(self):
        if (end := self.state["start"] + len(self.state["records"])) == self.state["commit"]:
            self.produce()
            end += 1
        self.run(f"groups reset billing lines --to {end} --yes")
        self.state["commit"] = end

    def configure(self):
        self.state["config"] = str(next(self.numbers))
        self.run(f"topics alter lines -c segment.bytes={self.state['config']}")

    def register(self):
        self.state["subjects"].append(subject := f"s{next(self.numbers)}")
        assert http(f"{self.registry}/subjects/{subject}/versions", {"schema": '"long"'})[0] == 200

    def verify(self):
        state = self.state
        lines = self.run("consume lines -e -o earliest -f '%o %s\\n'").splitlines()
        assert [line for line in lines if line[:1].isdigit()] == [
            f"{offset} {value}" for offset, value in enumerate(state["records"], state["start"])
        ]
        assert self.cli.json(self.shop, "topics lines")["configs"].get("segment.bytes") == state["config"]
        assert json.loads(http(f"{self.registry}/subjects")[1]) == state["subjects"]
        assert self.cli.json(self.shop, "groups billing")["partitions"][0]["committed"] == state["commit"]


@pytest.mark.parametrize("seed", seeds(1))
@pytest.mark.parametrize(
    ("options", "rounds"),
    [("", 1), pytest.param("", 8, marks=pytest.mark.full), pytest.param("--brokers 3", 4, marks=pytest.mark.full)],
)
def test_each_restore_returns_to_its_state_and_saves_exactly_the_changed_ones(cli, make_project, seed, options, rounds):
    shop, random = make_project(text=SMALL), Random(seed)
    model = Model(cli, shop, options)
    changes = [model.produce, model.purge, model.commit, model.configure, model.register]
    model.commit()
    random.shuffle(changes)
    next_change = cycle(changes)
    cli(shop, "snapshot save first")
    saved, automatic, is_changed = {"first": deepcopy(model.state)}, count(1), True
    for _ in range(rounds):
        if random.random() < 0.7:
            next(next_change)()
            is_changed = True
        if is_stopped := random.random() < 0.3:
            cli(shop, "down")
        name = random.choice(sorted(saved))
        cli(shop, f"snapshot restore {name} --yes")
        if is_changed:
            saved[f"before-restore-{next(automatic)}"] = model.state
        assert set(names(cli, shop)) == set(saved)
        if is_stopped:
            cli(shop, "up")
        model.state, is_changed = deepcopy(saved[name]), False
        model.verify()
    cli(shop, "down")
    cli(shop, "snapshot restore first")
    assert set(names(cli, shop)) == set(saved)


@pytest.mark.full
def test_each_kind_of_change_alone_is_saved_before_a_restore(cli, make_project):
    model = Model(cli, shop := make_project(text=SMALL), "")
    model.commit()
    model.produce()  # so that the next commit needs no new record
    cli(shop, "snapshot save first")
    cli(shop, "snapshot restore first --yes")
    for number, edit in enumerate((model.commit, model.purge, model.produce, model.configure, model.register), 2):
        edit()
        assert f"before-restore-{number}`" in cli(shop, "snapshot restore first --yes"), edit.__name__
