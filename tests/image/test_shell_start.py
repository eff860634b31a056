"""The first shell of a container starts in the directory that its command was written for."""

import os
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.image.dockerfile import FOLDER

pytestmark = pytest.mark.linux  # the script needs the image's bash and GNU tools
# The script splits commands into words, so they name the miniature by a path that cannot contain a space.
TOP = "/proc/self/cwd/.."
FILES = {
    **dict.fromkeys(("rootfs/opt/kafka/bin/kafka-topics", "rootfs/opt/kafka/bin/kafka-topics.sh"), ""),
    **dict.fromkeys(
        ("rootfs/opt/kafka/bin/cub", "rootfs/topics/a", "rootfs/data/b", "rootfs/kafka/c", "rootfs/tmp/d"), ""
    ),
    **dict.fromkeys(("rootfs/run.sh", "rootfs/client.properties", "home/own.properties"), ""),
    "scripts/confluent.sh": "kafka-topics --list\n",
    "scripts/apache": "#!/bin/sh\n# kafka-topics\nkafka-topics.sh --list\n",
    "scripts/outer.sh": "TOP/scripts/outer.sh; TOP/scripts/confluent.sh\n",
    "home/i.sh": "",
    "rootfs/writes.sh": "echo writes.sh > log",
}


def shell(top: Path, *arguments: str, is_root: bool = False, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs bash in a miniature of the image. It prints its directory and exits, unless `arguments` have "RUN"."""
    for name, content in FILES.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(content.replace("TOP", TOP))
    text = (FOLDER / "first-shell").read_text().replace("/home/appuser", f"{TOP}/home")
    text = text.replace("=/opt/kafka/libs", f"={shlex.quote(str(FOLDER))}")
    text = text.replace('"$PWD" = /', '"${PWD##*/}" = rootfs')
    text = text.replace(f"cd {TOP}/home", "cd ../home")
    text = text.replace("! -w .", "! -d ." if is_root else "-d .")  # the tests may run as any user
    (top / "first-shell").write_text(text if "RUN" in arguments else f'{text}echo "${{PWD##*/}}"; exit\n')
    environ = {"PATH": os.defpath, "BASH_ENV": f"{TOP}/first-shell", **variables}
    command = ["bash", *(argument.replace("TOP", TOP) for argument in arguments)]
    return subprocess.run(
        command, cwd=top / "rootfs", env=environ, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize(
    ("command", "for_appuser", "for_root"),
    [
        ("cub kafka-ready -b kafka:9092 1 9; kafka-topics --topic data", "home", "home"),
        ("/etc/confluent/docker/run", "home", "home"),
        ("./i.sh", "home", "home"),
        ("kafka-topics.sh --command-config=own.properties", "home", "home"),
        ("TOP/scripts/outer.sh", "home", "home"),
        ("TOP/scripts/apache", "rootfs", "rootfs"),
        ("kafka-topics.sh --bootstrap-server kafka-1:9092 --topic kafka-events", "rootfs", "rootfs"),
        ("find topics -name '*.txt'", "rootfs", "rootfs"),
        ("ls ../rootfs/topics", "rootfs", "rootfs"),
        ("grep -r x .", "home", "rootfs"),
        ("date >tmp/new", "rootfs", "rootfs"),
        ('kafka-topics --command-config "client.properties"', "rootfs", "rootfs"),
        ("for f in ./data/*; do kafka-topics; done", "rootfs", "rootfs"),
        ("mkdir data; mkdir -p kafka && touch kafka/x; echo 1 > run.sh", "home", "rootfs"),
        ("sleep 1", "home", "rootfs"),
    ],
)
def test_the_command_chooses_the_directory(tmp_path: Path, command: str, for_appuser: str, for_root: str) -> None:
    assert shell(tmp_path, "-euc", command).stdout == f"{for_appuser}\n"
    assert shell(tmp_path, "-c", command, is_root=True).stdout == f"{for_root}\n"


def test_a_script_its_arguments_and_the_settings_count(tmp_path: Path) -> None:
    assert shell(tmp_path, "i.sh", is_root=True).stdout == "home\n"
    assert shell(tmp_path, "TOP/scripts/confluent.sh", "client.properties").stdout == "rootfs\n"
    assert shell(tmp_path, "-c", "/etc/confluent/docker/run", KAFKA_LOG_DIRS="data/b").stdout == "rootfs\n"
    assert shell(tmp_path, "TOP/rootfs/writes.sh").stdout == "home\n"
    assert shell(tmp_path).stdout == "rootfs\n"  # the commands on standard input are unknown


def test_the_text_is_not_run_and_the_shell_is_unchanged(tmp_path: Path) -> None:
    text = "$(touch TOP/x) `touch TOP/x` a[$(touch TOP/x)] /*/*/*/*/* -n ' \" \\ \udcff"
    result = shell(tmp_path, "-c", 'echo "$signs$home" *; echo $#', "RUN", text)
    assert (result.stdout, result.stderr) == (" i.sh own.properties\n1\n", "")
    assert not (tmp_path / "x").exists()


def test_javas_programs_are_missing_with_advice(tmp_path: Path) -> None:
    result = shell(tmp_path, "-c", "PATH=/absent; command -v java || absent || keytool -list", "RUN")
    other, keytool = result.stderr.splitlines()
    assert (result.returncode, result.stdout, other) == (127, "", "RUN: line 1: absent: command not found")
    assert "has no Java" in keytool


def test_sh_gives_the_same_advice(tmp_path: Path) -> None:
    result = shell(tmp_path, str(FOLDER / "sh"), "-c", "PATH=/absent; jps", "RUN")
    assert (result.returncode, "has no Java" in result.stderr) == (127, True)
