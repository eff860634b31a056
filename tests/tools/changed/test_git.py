import os
import subprocess
from pathlib import Path

import pytest

from tests.tools.changed.project import CODE, edited
from tools.changed import __main__ as command
from tools.changed.git import Change, GitError, changes_since, find_base, read_code

pytestmark = pytest.mark.program("git")


def git(clone: Path, *arguments: str) -> str:
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.invalid"]
    return subprocess.check_output(["git", *identity, *arguments], cwd=clone, encoding="utf-8").strip()


@pytest.fixture
def clone(tmp_path, monkeypatch):
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    for name in ("committed.py", "staged.py", "edited.py", "deleted.py", "renamed.py", "same.py"):
        (tmp_path / name).write_text(name, "utf-8")
    (tmp_path / ".gitignore").write_text("ignored.py", "utf-8")
    git(tmp_path, "init", "-q", "-b", "main")
    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "-qm", "first")
    git(tmp_path, "checkout", "-qb", "topic")
    return tmp_path


def test_every_kind_of_change_is_found(clone):
    for name in ("committed.py", "staged.py", "edited.py", "un tracked.py", "ignored.py"):
        (clone / name).write_text("new", "utf-8")
    (clone / "data.gz").write_bytes(b"\x1f\x8b\0")
    (clone / "deleted.py").unlink()
    git(clone, "commit", "-qm", "second", "committed.py")
    git(clone, "add", "staged.py")
    git(clone, "mv", "renamed.py", "target.py")
    assert changes_since(clone, find_base(clone, None)[1]) == [
        Change("committed.py", "committed.py", "new"),
        Change("data.gz", "", ""),
        Change("deleted.py", "deleted.py", ""),
        Change("edited.py", "edited.py", "new"),
        Change("renamed.py", "renamed.py", ""),
        Change("staged.py", "staged.py", "new"),
        Change("target.py", "", "renamed.py"),
        Change("un tracked.py", "", "new"),
    ]
    assert list(read_code(clone)) == ["committed.py", "edited.py", "same.py", "staged.py", "target.py", "un tracked.py"]


def test_the_base_is_where_the_branch_left_origin_main_or_its_upstream_or_main(clone):
    first = git(clone, "rev-parse", "HEAD")
    git(clone, "commit", "-qm", "second", "--allow-empty")
    git(clone, "branch", "pushed")
    git(clone, "checkout", "-q", "main")
    git(clone, "commit", "-qm", "on main", "--allow-empty")
    git(clone, "checkout", "-q", "topic")
    assert find_base(clone, None) == ("main", first)
    git(clone, "branch", "-q", "--set-upstream-to=pushed")
    assert find_base(clone, None) == ("@{upstream}", git(clone, "rev-parse", "HEAD"))
    git(clone, "update-ref", "refs/remotes/origin/main", "main")
    assert find_base(clone, None) == ("origin/main", first)
    assert find_base(clone, "HEAD~1") == ("HEAD~1", first)
    with pytest.raises(GitError, match="mian is no commit"):
        find_base(clone, "mian")


def test_no_change_is_no_success(clone, monkeypatch):
    monkeypatch.setattr(command, "ROOT", clone)
    with pytest.raises(SystemExit, match=r"No file has changed since main \(\w+\), so no test ran"):
        command.main([])


def test_a_shallow_clone_is_told_to_fetch_its_history(clone):
    git(clone, "commit", "-qm", "second", "--allow-empty")
    git(clone, "clone", "-q", "--depth=1", clone.as_uri(), "shallow")
    with pytest.raises(GitError, match=r"HEAD~1 is no commit .* `git fetch --unshallow`"):
        find_base(clone / "shallow", "HEAD~1")


def test_a_copy_inside_another_repository_is_no_clone(clone):
    (clone / "copy").mkdir()
    with pytest.raises(GitError, match=r"needs a git clone.* plain `test`"):
        find_base(clone / "copy", None)


def test_a_path_in_place_of_the_base_is_refused(clone, monkeypatch, capsys):
    monkeypatch.setattr(command, "ROOT", clone)
    with pytest.raises(SystemExit):
        command.main(["--base", __file__])
    assert "give either it or paths" in capsys.readouterr().err


def test_the_list_names_the_changed_files_and_ends_with_the_warnings(clone, monkeypatch, capsys):
    monkeypatch.setattr(command, "ROOT", clone)
    (clone / "edited.py").write_text("new", "utf-8")
    assert command.main(["--list"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[1:] == ["  edited.py", "Test files selected: 0", "Found no test for: edited.py"]


def test_the_list_names_the_near_files_whose_full_tests_are_left_out(clone, monkeypatch, capsys):
    monkeypatch.setattr(command, "ROOT", clone)
    monkeypatch.setattr(command.git, "read_code", lambda _: CODE)
    monkeypatch.setattr(command.git, "changes_since", lambda *_: [edited("pykbroker/log/soak.py")])
    assert command.main(["--list"]) == 0
    assert "full  compat_tests/log/test_soak.py" in capsys.readouterr().out.splitlines()
