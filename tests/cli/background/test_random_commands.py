"""Random commands and events in two worktrees and a repository without a project, with real brokers.

No command touches the data of another directory, and `status --all` lists every process. PYKBROKER_SEEDS runs more.
"""

import os
import shutil
import signal
import sys
from random import Random

import pytest

from pykbroker.cli.background.folder import Folder
from pykbroker.workbench.discovery.projects import broker_processes
from tests.cli.background.conftest import commit, contents, git
from tests.support.seeds import seeds
from tests.support.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("git"), reason="needs git")]
STEPS = 25
RESTART_WITH_DAMAGED_STATE = 491054823  # a seed
COMMANDS = ("up --port 0",) * 3 + ("down", "reset -y", "reset -y", "restart -y", "apply", "status")
COMMANDS += ("up --port 0 --ephemeral", "up --forget --port 0")
EVENTS = ("switch", "switch", "edit", "kill", "clean_tmp", "git_clean", "move", "damage")


class Machine:
    def __init__(self, cli, root, random):
        self.cli, self.root, self.random = cli, root, random
        self.checkouts = [root / "one", root / "two"]
        self.history = []
        self.other = root / "other"
        for repository in (self.checkouts[0], self.other):
            repository.mkdir()
            git(repository, "init", "-b", "old")
            commit(repository, {})
        git(self.checkouts[0], "checkout", "-b", "main")
        commit(self.checkouts[0], {"pykbroker.toml": "[topics.orders]\n"})
        git(self.checkouts[0], "worktree", "add", "--detach", str(self.checkouts[1]))
        cli(self.other, "up --port 0")
        cli(self.other, "topics create precious")
        cli(self.other, "down")
        self.default = root / "home" / "pykbroker"

    def identity(self, checkout):
        """Returns what must stay while commands run elsewhere. A running broker writes to its own files."""
        if state := Folder(None, str(checkout)).state():
            return state.run_id, sorted(path.name for path in checkout.glob(".pykbroker/data/*-0"))
        return contents(checkout / ".pykbroker")

    def step(self):
        index = self.random.randrange(2)
        here, there = self.checkouts[index], self.checkouts[1 - index]
        action = self.random.choice(COMMANDS + EVENTS)
        self.history.append(f"in {here.name}: {action}")
        # Without a project file and a folder, `up` rightly means the default directory.
        if action.startswith(("up", "restart")) and not any(here.glob("*pykbroker*")):
            action = "reset -y"
        before = self.identity(there), contents(self.default)
        if action in EVENTS:
            getattr(self, action)(here)
        else:
            self.cli(here, action, None)
        assert (self.identity(there), contents(self.default)) == before
        eventually(self.lists_every_process)

    def lists_every_process(self):
        listed = {each["pid"] for each in self.cli.json(self.root, "status --all")["brokers"]}
        return listed == {child.pid for child in self.cli.children if child.poll() is None}

    def switch(self, here):
        git(here, "checkout", "--force", "--detach", self.random.choice(("old", "main")))

    def edit(self, here):
        if (file := here / "pykbroker.toml").exists():
            file.write_text(f"[topics.orders]\npartitions = {self.random.randint(1, 3)}\n")

    def kill(self, here):
        if state := Folder(None, str(here)).state():
            os.kill(state.pid, signal.SIGKILL)
            eventually(lambda: not Folder(None, str(here)).is_running())

    def clean_tmp(self, _):
        for file in (self.root / "runtime").iterdir():
            file.unlink(missing_ok=True)

    def git_clean(self, here):
        if (here / ".pykbroker").exists():  # renamed first, because the broker may be writing to it
            shutil.rmtree((here / ".pykbroker").rename(self.root / f"deleted-{self.random.random()}"), True)

    def move(self, here):
        if here == self.checkouts[1]:
            git(self.checkouts[0], "worktree", "move", str(here), str(moved := here.with_name(f"{here.name}x")))
            self.checkouts[1] = moved

    def damage(self, here):
        if files := sorted(here.glob(".pykbroker/*.json")):
            self.random.choice(files).write_bytes(self.random.choice((b"", b"{", b"[1]", b'{"options": 7}')))


@pytest.mark.full
@pytest.mark.parametrize("seed", [*seeds(2), RESTART_WITH_DAMAGED_STATE])
def test_no_other_data_is_touched_and_no_process_is_hidden(cli, tmp_path, seed):
    machine = Machine(cli, tmp_path, Random(seed))
    try:
        for _ in range(STEPS):
            machine.step()
    finally:
        print(*machine.history, sep="\n", file=sys.stderr)
    for broker in cli.json(tmp_path, "status --all")["brokers"]:
        if broker["stop_command"].startswith("kill"):
            os.kill(broker["pid"], signal.SIGTERM)
        else:
            cli(tmp_path, broker["stop_command"].removeprefix("pykbroker "))
    eventually(lambda: not broker_processes() and all(child.poll() is not None for child in cli.children))
    assert any("precious" in str(path) for path in contents(machine.default))
