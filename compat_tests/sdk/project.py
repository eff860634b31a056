"""A user's project in Java, Go or Node, next to a clone of the repository, with `pykbroker` on the PATH."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

from compat_tests.manual.page import Block, expected
from tests.keep_failed.saved import named_files
from tests.support.brokers import ROOT
from tests.support.waiting import eventually

INSTALL_COMMAND = "uv tool install"  # a package's message about a missing or old program has it
# Users' builds name the version of the Java and Node packages, so no release may change it.
PACKAGE_VERSION = "0.5.0"
ORDER_SCHEMA = '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}'
TIMEOUT_SECONDS = 600
_FILE = re.compile(r"// ([\w./-]+\.\w+)\n")
_RELEASE_WITHOUT_KITS = "echo \"pykbroker: no command 'kits'\" >&2; exit 2"


class Project:
    """Commands run in `folder`. `clone` has a copy of pykbroker/sdk, so that builds leave nothing in the repository."""

    def __init__(self, home: Path) -> None:
        self.folder, self.clone, self.temporary = home / "project", home / "clone", home / "tmp"
        self._programs, self._pids = home / "bin", home / "pids"
        for folder in (self.folder, self.temporary, self._programs):
            folder.mkdir()
        ignored = shutil.ignore_patterns("node_modules", "target")
        shutil.copytree(ROOT / "pykbroker" / "sdk", self.clone / "pykbroker" / "sdk", ignore=ignored)
        self._pids.touch()
        # Only the broker gets this TMPDIR, so that a test can see whether the broker has deleted its data.
        self.program = self.write_program(
            "pykbroker",
            f"echo $$ >>{shlex.quote(str(self._pids))}\n"
            f'if [ "$1" = kits ]; then export TMPDIR={shlex.quote(str(self.temporary))}; fi\n'
            f'exec {shlex.quote(sys.executable)} -m pykbroker "$@"',
        )
        self.old_program = self.write_program("pykbroker-0.3.0", _RELEASE_WITHOUT_KITS)
        self.wrapper: tuple[str | Path, ...] = ()  # run() puts these words before each command
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYKBROKER", "KAFKA_"))}
        self.environment = inherited | {"PATH": f"{self._programs}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT)}

    def write_program(self, name: str, script: str) -> Path:
        """Puts a shell script on the project's PATH."""
        path = self._programs / name
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)
        return path

    def write(self, name: str, content: str) -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(content, encoding="utf-8")

    def copy(self, source: Path) -> None:
        """Copies the content of a folder into the project."""
        shutil.copytree(source, self.folder, dirs_exist_ok=True)

    def link_node_modules(self, tools: Path, package: Path) -> None:
        """Links the packages that are installed in `tools`, and our package, as `npm install FOLDER` does."""
        (modules := self.folder / "node_modules").mkdir()
        for target in (tools / "node_modules").glob("[!.]*"):
            (modules / target.name).symlink_to(target)
        (modules / "pykbroker").symlink_to(package)

    def run(self, *command: str | Path, expect: int = 0, cwd: Path | None = None, **variables: str) -> str:
        """Runs the command with additional environment variables, and returns its stdout and stderr."""
        done = subprocess.run(
            (*self.wrapper, *command),
            cwd=cwd or self.folder,
            env=self.environment | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            timeout=TIMEOUT_SECONDS,
        )
        print(done.stdout)  # pytest shows it in full if the test fails
        assert done.returncode == expect
        return done.stdout

    def follow(self, steps: Iterable[Block]) -> str:
        """Follows blocks of the manual, and returns the output of all commands.

        | Block | What happens |
        |---|---|
        | one that begins with `// FILE` or `# FILE` | is written to that file |
        | `sh` | runs as one script, and each command must succeed |
        | `text` | its lines must appear in the output of the previous `sh` block; a number matches any number |
        """
        outputs: list[str] = []
        for kind, content, name in steps:
            if kind == "file":
                self.write(name, content)
            elif file := _FILE.match(content):
                self.write(file[1], content[file.end() :])
            elif kind == "sh":
                outputs.append(self.run("bash", "-e", "-o", "pipefail", "-c", content))
            else:
                assert kind == "text", f"a block of kind {kind!r} must begin with its file's name:\n{content}"
                assert expected(content, {}).search(outputs[-1]), f"the page shows:\n{content}"
        assert outputs, "the blocks have no command"
        return "".join(outputs)

    def check_losses(self, *command: str, held: int) -> list[str]:
        """Runs the loss check on a billing service, and returns the tests that have lost input.

        One test must use none of the kit's waits while its service stops.
        """
        self.write("pykbroker.toml", '[service]\ngroups = ["billing"]\nwrites = ["bills"]')
        output = self.run("pykbroker", "run", "--loss-check", "--", *command, expect=1)
        assert "stay in one of the kit's waits" in output
        assert f" 1 not proven, {held} held, 0 not applicable, 0 not checked\n" in output
        return re.findall(r"^____ (.+) ____\nInput was lost", output, re.MULTILINE)

    def keep_failed(self, *command: str) -> list[Path]:
        """Runs failing tests with --keep-failed, and returns the files that their reports name."""
        files = named_files(self.run("pykbroker", "run", "--keep-failed=kept kits", "--", *command, expect=1))
        assert sorted(files) == sorted((self.folder / "kept kits").iterdir())
        return files[:-1]  # the last is of the run's own broker

    def started_pids(self) -> list[int]:
        """Returns the process id of each start of `pykbroker`."""
        return [int(pid) for pid in self._pids.read_text().split()]

    def assert_nothing_is_left(self) -> None:
        """Waits until each `pykbroker` that was started has exited and has deleted its data."""
        assert self.started_pids()
        eventually(lambda: not any(map(_is_running, self.started_pids())))
        assert list(self.temporary.iterdir()) == []


def printed_line(output: str, purpose: str) -> str:
    """Returns the line that `pykbroker sdk` tells the user to add, from its row that begins with `purpose`."""
    [line] = re.findall(rf"^  {re.escape(purpose)}.*?:  +(.+)", output, re.MULTILINE)
    return str(line)


def _is_running(pid: int) -> bool:
    """A zombie does not count, because a container's first process may never reap an orphan."""
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True).stdout.strip()
    return bool(state) and not state.startswith("Z")
