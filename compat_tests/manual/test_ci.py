"""The workflows for GitHub Actions pass actionlint, and the commands of the manual's workflow work."""

import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from compat_tests import conda_forge
from compat_tests.manual.page import CI, MANUAL, blocks
from compat_tests.manual.person import Person
from compat_tests.manual.test_pages import clone, consecutive_ports
from tools.environment import ROOT

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(3600)]


def workflow() -> str:
    [block] = blocks(CI)
    return block.content


def commit_all(folder: Path) -> str:
    """Commits the folder to a new repository, and returns the commit."""
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    for arguments in (["init", "-q"], ["add", "."], ["commit", "-qm", "Test"]):
        subprocess.run([*git, *arguments], cwd=folder, check=True)
    return subprocess.check_output([*git, "rev-parse", "HEAD"], cwd=folder, encoding="ascii").strip()


def git_source(folder: Path) -> str:
    """Commits the working tree to a new repository, and returns its `git+URL@COMMIT`."""
    clone(folder)
    return f"git+{folder.as_uri()}@{commit_all(folder)}"


def lint(text: str) -> tuple[int, str]:
    """Returns actionlint's exit code and findings."""
    # By default the result would depend on whether the machine has shellcheck and pyflakes, and on their versions.
    command = [conda_forge.actionlint(), "-shellcheck=", "-pyflakes=", "-"]
    result = subprocess.run(command, input=text, stdout=subprocess.PIPE, encoding="utf-8")
    return result.returncode, result.stdout


@pytest.mark.program("micromamba")
def test_the_manuals_workflow_passes_actionlint() -> None:
    assert lint(workflow()) == (0, "")
    code, findings = lint(workflow().replace("runs-on", "run-on"))
    assert code == 1
    assert 'unexpected key "run-on"' in findings


@pytest.mark.program("micromamba")
def test_our_own_workflows_pass_actionlint() -> None:
    results = {path.name: lint(path.read_text("utf-8")) for path in (ROOT / ".github" / "workflows").iterdir()}
    assert results == {"docs.yml": (0, ""), "release.yml": (0, ""), "test.yml": (0, "")}


@pytest.mark.full
def test_the_commands_of_the_workflow_run_a_projects_tests(tmp_path: Path) -> None:
    project, python = tmp_path / "project", tmp_path / "python"
    source = git_source(tmp_path / "repository")
    project.mkdir()
    (project / "requirements.txt").write_text("pytest\nkafka-python\n", "utf-8")
    (project / "pykbroker.toml").write_text('subjects = { prices-value = "price.avsc" }', "utf-8")
    (project / "price.avsc").write_text('"double"', "utf-8")
    subprocess.run(["git", "update-ref", "refs/remotes/origin/main", commit_all(project)], cwd=project, check=True)
    _, _, install, check, test, upload = yaml.safe_load(workflow())["jobs"]["test"]["steps"]
    example = next(block for block in blocks(MANUAL / "testing.md") if block.kind == "file")
    with consecutive_ports(8) as port, Person(project, port) as person:
        person.follow(example, {})
        # Like setup-python, this puts a Python without pykbroker first on the PATH.
        del person.environment["PYTHONPATH"]
        person.run([sys.executable, "-m", "venv", str(python)])
        person.environment["PATH"] = f"{python / 'bin'}:{person.environment['PATH']}"
        person.environment["GITHUB_BASE_REF"] = "main"
        for step in install, check, test:
            person.run(["bash", "-e", "-c", step["run"].replace("SOURCE", source)])
        assert "1 passed" in person.printed

        (project / "price.avsc").write_text('"string"', "utf-8")
        (project / "test_failure.py").write_text("def test_failure(kafka):\n    assert False\n", "utf-8")
        for step, expected in (check, "incompatible: prices-value"), (test, "1 failed"):
            person.run(["bash", "-c", f"{step['run'].strip()}; test $? = 1"])
            assert expected in person.printed
    assert len(list((project / upload["with"]["path"]).glob("*.zip"))) == 1
