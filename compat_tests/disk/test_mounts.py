"""pykbroker works with data in an image's layer, and with a home directory that is mounted noexec."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from compat_tests.disk.small_disk import mounted
from tests.support.brokers import pykbroker
from tests.support.waiting import eventually

pytestmark = [pytest.mark.own_broker, pytest.mark.root]


def run(*arguments, launcher=(), text="") -> str:
    command = [*launcher, sys.executable, "-m", "pykbroker", *arguments]
    done = subprocess.run(command, input=text, capture_output=True, encoding="utf-8", check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


def test_directories_in_a_layer_are_deleted_set_aside_and_replaced(tmp_path: Path) -> None:
    (layer := tmp_path / "layer").mkdir()
    with pykbroker(layer / "data") as broker:
        for topic in ("deleted", "moved"):
            run("produce", topic, "-b", broker.bootstrap, text="baked\n")
        run("clone", layer / "clone", "--records", "1", "-b", broker.bootstrap)
    shutil.copytree(layer / "data" / "deleted-0", layer / "data" / "unknown-0")
    (layer / "data" / "moved-0").rename(layer / "data" / f"moved-0.{'0' * 32}-future")

    # The upper layer is a tmpfs, because the temporary directory may itself be on overlayfs.
    with mounted(tmp_path / "disk", "tmpfs", "size=200m") as disk:
        for name in ("upper", "work", "root"):
            (disk.seen / name).mkdir()
        root, data = disk.path / "root", disk.seen / "root" / "data"
        options = f"lowerdir={layer},upperdir={disk.path}/upper,workdir={disk.path}/work,redirect_dir=off"
        subprocess.run([*disk.launcher, "mount", "-t", "overlay", "-o", options, "overlay", root], check=True)
        with pytest.raises(OSError, match="cross-device"):
            os.rename(data / "deleted-0", data / "other-0")
        root.mkdir()  # for the broker's standard error, which is opened outside of the namespace
        with pykbroker(root / "data", launcher=disk.launcher) as broker:
            run("topics", "delete", "deleted", "-y", "-b", broker.bootstrap)
            eventually(lambda: not (data / "deleted-0").exists())
            run("produce", "deleted", "-b", broker.bootstrap, text="new\n")
            broker.kill()
            broker.start()
            assert run("consume", "deleted", "-e", "-b", broker.bootstrap) == "new\n"
            assert run("consume", "moved", "-e", "-b", broker.bootstrap) == "baked\n"
            run("clone", root / "clone", "--records", "1", "-y", "-b", broker.bootstrap, launcher=disk.launcher)
        [stray] = data.glob("unknown-0*")
        assert stray.name.endswith("-stray")
        assert b"baked" in (stray / f"{0:020d}.log").read_bytes()


def test_up_runs_without_its_copy_if_the_home_directory_is_noexec(tmp_path: Path, monkeypatch) -> None:
    for name in ("HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(name, str(tmp_path / "home"))
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    (project := tmp_path / "pykbroker.toml").write_bytes(b"[topics.orders]\n")
    with mounted(tmp_path / "home", "tmpfs", "noexec") as home:
        try:
            assert "mounted noexec" in run("up", "--port=0", "--tls", "--project", project, launcher=home.launcher)
        finally:
            run("down", "--project", project, launcher=home.launcher)
