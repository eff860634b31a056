"""How `up` combines its options with the remembered ones."""

import shutil

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.background import remembered
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.background.remembered import Remembered


@pytest.mark.parametrize(
    ("known", "given", "expected"),
    [
        ("--port=0 --tls", "--log-level=debug", "--port=0 --tls --log-level=debug"),
        ("--port=0 --tls", "--port=7", "--port=7 --tls"),
        ("--set=a=1 --set=b=1", "--set=a=2 --set=c=3", "--set=a=2 --set=b=1 --set=c=3"),
        ("--user=ann:x --user=bob:y", "--user=ann:z", "--user=ann:z --user=bob:y"),
        ("--data-dir=/data", "--ephemeral", "--ephemeral"),
        ("--data-dir=/data --ephemeral", "--data-dir=/data", "--data-dir=/data"),
    ],
)
def test_an_option_replaces_that_of_the_same_name(known, given, expected):
    assert Remembered(known.split()).updated(given.split(), "/here").arguments == expected.split()


def test_the_ports_are_kept_until_the_port_option_changes():
    known = Remembered(["--port=0"], kafka_ports=[7], http_port=8)
    assert known.updated(["--port=0", "--tls"], "/here").ports == [7, 8]
    assert known.updated(["--port=9"], "/here").ports == []


@pytest.mark.parametrize(
    "option",
    ["--config=/a", "--data-dir=/a,b", "--schemas=a", "--user=ann:@a", "--http-token=@a", "--set=log.dirs=a"],
)
def test_a_relative_path_keeps_its_directory(option):
    known = Remembered().updated([option], "/first")
    assert known.updated(["--port=0", "--set=metadata.log.dir=/a"], "/second").directory == "/first"
    assert known.updated([option], "/second").directory == "/second"
    with pytest.raises(ConfigError, match="is relative to /first"):
        known.updated(["--set=ssl.keystore.location=keys"], "/second")


def test_secrets_are_hidden():
    options = ["--user=ann:s3cret", "--http-token=s3cret", "--set=ssl.key.password=s3cret", "--set=num.partitions=3"]
    assert "s3cret" not in remembered.describe(options)
    assert "num.partitions=3" in remembered.describe(options)


def test_paths_in_the_project_follow_a_move_and_a_copy(tmp_path):
    def expected(folder):
        return [f"--data-dir={folder}/data,{tmp_path}/one-more"], f"{folder}/src"

    (first := tmp_path / "one").joinpath(".pykbroker").mkdir(parents=True)
    (first / ".pykbroker" / "broker.lock").touch()
    remembered.save(Folder(f"{first}/pykbroker.toml"), Remembered(*expected(first), kafka_ports=[7]))
    copy = shutil.copytree(first, tmp_path / "copy")
    assert remembered.load(Folder(f"{copy}/pykbroker.toml")) == (Remembered(*expected(copy)), str(first))
    moved = first.rename(tmp_path / "moved")
    after_move = Remembered(*expected(moved), kafka_ports=[7]), None
    assert remembered.load(Folder(f"{moved}/pykbroker.toml")) == after_move

    # A new checkout at the old path does not make the moved one a copy.
    (first / ".pykbroker").mkdir(parents=True)
    remembered.save(Folder(f"{first}/pykbroker.toml"), Remembered(kafka_ports=[8]))
    assert remembered.load(Folder(f"{moved}/pykbroker.toml")) == after_move


@pytest.mark.parametrize("is_from_0_10_0", [False, True])
def test_the_loss_of_a_directory_is_accepted_for_one_start(tmp_path, is_from_0_10_0):
    (tmp_path / ".pykbroker").mkdir()
    (tmp_path / ".pykbroker" / "broker.lock").touch()
    folder, option = Folder(f"{tmp_path}/pykbroker.toml"), "--set=pykbroker.lost.directories="
    variables = {"KAFKA_PYKBROKER_LOST_DIRECTORIES": "[hidden]"}
    if is_from_0_10_0:
        folder.write("options.json", {"options": ["--tls", f"{option}[hidden]"], "environment": variables})
    else:
        remembered.save(folder, Remembered(["--tls", f"{option}id"], environment=variables))
        assert folder.read("options.json")["options"] == ["--tls"]
    known, _ = remembered.load(folder)
    assert (known.options, known.environment) == (["--tls"], {})
