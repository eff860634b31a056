"""On the Python of a Mac, both commands of the README say which Python they need, and their advice works."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from compat_tests import apple_python
from compat_tests.manual.page import MANUAL, README
from tests.support.brokers import ROOT
from tests.support.pasting import commands_of

pytestmark = [pytest.mark.own_broker, pytest.mark.program("micromamba", "zsh")]
# Both commands stop before they read other files.
FILES = (
    "LICENSE",
    "NOTICE",
    "README.md",
    "pyproject.toml",
    "pykbroker/__init__.py",
    "tools/build_hook.py",
    "tools/dev.py",
)


@pytest.mark.full
def test_both_commands_give_advice_that_replaces_the_old_python(tmp_path: Path) -> None:
    clone, programs = tmp_path / "a clone", tmp_path / "bin"
    for name in FILES:
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / name, clone / name)
    programs.mkdir()
    (programs / "python3").symlink_to(apple_python.python())
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    variables |= {
        "PATH": f"{programs}:{os.environ['PATH']}",
        "PIP_FIND_LINKS": apple_python.OLD_WHEELS.as_uri(),
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    }

    def paste(command: str, code: int = 0) -> str:
        streams = {"input": f"{command}\n".encode(), "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run(["zsh", "-f", "-i"], cwd=clone, env=variables, start_new_session=True, **streams)
        output = done.stdout.decode(errors="replace")
        assert done.returncode == code, output
        return output

    def advice(command: str) -> list[str]:
        output = paste(command, code=1)
        assert f"pykbroker needs Python 3.14 or newer, and this is {apple_python.RELEASE}." in output
        assert "Traceback" not in output
        assert re.search("`brew install .+?`", output)[0] in (MANUAL / "start.md").read_text("utf-8")
        return re.search(r"^ +(python3\.\d+ .*)", output, re.MULTILINE)[1].split(" && ")

    install, test, *_ = commands_of(README.read_text("utf-8"))
    new_environment, *installing = advice(install)
    assert f"pip {apple_python.PIP} " in paste(".venv/bin/pip --version")
    new_python = new_environment.split()[0]
    # Other tests run the README's commands on a new Python, so only the step before them is left to try.
    assert installing == install.split(" && ")[1:]
    assert advice(test) == [new_environment, test.replace("python3", new_python)]
    (programs / new_python).symlink_to(Path(sys.executable).resolve())
    paste(new_environment)
    assert f"Python {sys.version.split()[0]}\n" in paste(".venv/bin/python --version")
    assert "(python {}.{})".format(*sys.version_info) in paste(".venv/bin/pip --version")
