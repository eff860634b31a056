"""`pykbroker sdk`: what it replaces, and what it leaves alone. compat_tests/sdk/test_no_clone.py uses the copies."""

import hashlib
import json
import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from pykbroker.cli import help as help_command
from pykbroker.cli import sdk
from tools.environment import ROOT

GO, JAVA = Path("internal/pykbroker"), Path("src/test/java/pykbroker/junit")
TESTDATA = "internal/testdata/pykbroker"
Run = Callable[..., str]


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    """Runs the command in a project of all three languages. A run that fails must change no file."""
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    Path("go.mod").write_bytes(b"module example.com/shop\n")
    for name in ("package.json", "build.gradle"):
        Path(name).touch()

    def run_command(arguments: str, code: int = 0) -> str:
        before = files(tmp_path)
        assert sdk.main(arguments.split()) == code
        assert code == 0 or files(tmp_path) == before
        return "".join(capsys.readouterr())

    return run_command


def files(folder: Path) -> dict[str, bytes]:
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def pretend_release(version: str, *names: str) -> None:
    """Changes the Go copy into that of another release, which has shipped other content in these files."""
    checksums = json.loads((GO / sdk.MANIFEST).read_bytes())["sha256"]
    for name in names:
        (GO / name).write_bytes(b"old\r\n")  # as git's autocrlf checks it out
        checksums[name] = hashlib.sha256(b"old\n").hexdigest()
    (GO / sdk.MANIFEST).write_text(json.dumps({"version": version, "sha256": checksums}), "utf-8")


@pytest.mark.parametrize(("language", "page"), [("java", "java"), ("go", "go"), ("node", "javascript")])
def test_a_copy_has_our_licence_and_none_of_our_tests(run: Run, language: str, page: str) -> None:
    printed = re.findall(r"^  ((?:import|npm|pnpm|yarn|pykbroker) .*)", run(language), re.MULTILINE)
    text = (ROOT / "pykbroker" / "manual" / f"{page}.md").read_text("utf-8")
    assert printed
    assert [line for line in printed if line not in text] == []
    folder = Path(sdk.PACKAGES[language].target)
    for name in ("LICENSE", "NOTICE"):
        assert (folder / name).read_text("utf-8") == (ROOT / name).read_text("utf-8"), "update it in pykbroker/sdk"
    assert not [name for name in files(folder) if name.endswith(("_test.go", ".test.js"))]
    assert "is up to date" in run(language)


@pytest.mark.parametrize(
    "content",
    [
        b'module "example.com/my-shop/v2"',
        b"\xef\xbb\xbfmodule example.com/my-shop/v2\r\n\r\ngo 1.24\r\n",
        b"// module caf\xe9\ngo 1.24\n\tmodule\texample.com/my-shop/v2// comment\n",
        b"module ( // comment\n\texample.com/my-shop/v2\n)\n",
    ],
)
def test_the_import_line_has_the_path_of_the_go_module(run: Run, content: bytes) -> None:
    Path("go.mod").write_bytes(content)
    assert 'import "example.com/my-shop/v2/internal/pykbroker"' in run("go")


@pytest.mark.parametrize("content", [b"", b"// module shop\n", b"module\ngo 1.24\n"])
def test_a_go_mod_without_a_module_is_rejected(run: Run, content: bytes) -> None:
    Path("go.mod").write_bytes(content)
    assert "go.mod names no module" in run("go", 1)


@pytest.mark.parametrize("spelling", ["{}", "./{}/", "../project/{}"])
def test_a_go_copy_is_upgraded_in_the_folder_that_was_given(run: Run, spelling: str) -> None:
    output = run(f"go {spelling.format(TESTDATA)}")
    assert f'import "example.com/shop/{TESTDATA}"' in output
    assert "coverage" not in output
    wanted = files(Path())
    Path(TESTDATA, "kit.go").unlink()
    assert run("go").splitlines()[1:] == output.splitlines()[1:]
    assert files(Path()) == wanted
    Path(TESTDATA, "kit.go").write_bytes(b"mine")
    assert f"run `pykbroker sdk go {TESTDATA}` again" in run("go", 1)


def test_a_second_go_copy_is_named_and_left_alone(run: Run) -> None:
    assert f"  pykbroker sdk go {TESTDATA}" in run("go")
    assert "Not upgraded: internal/pykbroker." in run("go a/pykbroker")
    output = run("go")
    assert "internal/pykbroker is up to date" in output
    assert "Not upgraded: a/pykbroker." in output


@pytest.mark.parametrize("folder", ["tools", "vendor", ".cache", "my tests"])
def test_a_go_copy_is_neither_written_nor_found_outside_the_modules_packages(run: Run, folder: str) -> None:
    run("go")
    GO.parent.rename(folder)
    if folder == "tools":
        Path("tools/go.mod").touch()
    wanted = files(Path(folder))
    assert sdk.main(["go", f"{folder}/new/pykbroker"]) == 1
    output = run("go")
    assert f"{folder} cannot hold a package of this module" in output
    assert "to internal/pykbroker. " in output
    assert "Not upgraded" not in output
    assert files(Path(folder)) == wanted


@pytest.mark.parametrize(
    ("folder", "problem"),
    [("../pykbroker", "is outside this module"), (".", "name of the package"), ("testdata", "name of the package")],
)
def test_an_unsuitable_go_folder_is_rejected(run: Run, folder: str, problem: str) -> None:
    assert problem in run(f"go {folder}", 1)


def test_only_go_takes_a_folder(run: Run, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        run("node pykbroker")
    assert "DIR is only for go" in capsys.readouterr().err


def test_java_gets_its_requirements_and_the_lines_for_its_build_tools(run: Run) -> None:
    def named_tools() -> list[str]:
        output = run("java")
        assert all(need in output for need in ("JUnit 5.12", "Java 25", "requires java.net.http", "Kotlin"))
        return re.findall(r"^In (pom.xml|Gradle)", output, re.MULTILINE)

    assert named_tools() == ["Gradle"]
    Path("pom.xml").touch()
    assert named_tools() == ["pom.xml", "Gradle"]
    Path("build.gradle").unlink()
    assert named_tools() == ["pom.xml"]


def test_a_project_with_its_own_spotless_exclusions_gets_no_second_call(run: Run) -> None:
    output = run("java")
    assert re.findall(r"^  (.+): +spotless \{", output, re.MULTILINE) == ["for Spotless without targetExclude"]
    assert re.search(r'in your targetExclude\(\): +"\*\*/pykbroker/junit/\*\*",\n', output)


def test_help_for_the_language_node_opens_its_page_and_names_the_former_one(capsys: pytest.CaptureFixture[str]) -> None:
    assert help_command.main(["node"]) == 0
    page = " ".join(capsys.readouterr().out.split())
    assert "pykbroker sdk node" in page
    assert "pykbroker help cluster" in page


def test_an_unknown_language_shows_the_choices(run: Run, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        run("javascript")
    assert "java, go, node" in capsys.readouterr().err.replace("'", "")  # Python's releases differ in the quotes


def test_an_upgrade_replaces_and_deletes_our_files_and_keeps_added_ones(run: Run) -> None:
    run("go")
    (GO / "mine.go").write_bytes(b"mine")
    wanted = files(GO)
    pretend_release("0.1.0", "kit.go", "dropped.go")
    assert "replacing that of 0.1.0" in run("go")
    assert files(GO) == wanted


@pytest.mark.parametrize("name", ["kit.go", "dropped.go"])
def test_a_changed_file_stops_the_upgrade(run: Run, name: str) -> None:
    run("go")
    pretend_release("0.1.0", "args.go", "kit.go", "dropped.go")
    (GO / name).write_bytes(b"mine")
    assert f"has changes in {name}. Exclude the folder from your formatters" in run("go", 1)


@pytest.mark.parametrize("manifest", [None, b"<<<<<<<", b"\xff", b"[]", b'{"version": 1, "sha256": {}}'])
def test_a_copy_without_a_valid_manifest_is_kept(run: Run, manifest: bytes | None) -> None:
    shutil.copytree(sdk.SDK / "go", GO)
    if manifest:
        (GO / sdk.MANIFEST).write_bytes(manifest)
    assert "has no valid pykbroker-sdk.json" in run("go", 1)


def test_an_interrupted_copy_is_completed(run: Run) -> None:
    run("go")
    wanted = files(GO)
    for name in ("kit.go", sdk.MANIFEST):
        (GO / name).unlink()
    run("go")
    assert files(GO) == wanted


def test_an_older_command_does_not_downgrade(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sdk, "__version__", "0.9.0")
    run("go")
    pretend_release("0.10.0", "kit.go")
    assert "is from pykbroker 0.10.0, and this is 0.9.0" in run("go", 1)


def test_the_manifest_cannot_name_files_outside_the_copy(run: Run, tmp_path: Path) -> None:
    run("go")
    names = "../sibling", str(tmp_path / "absolute")
    pretend_release("0.1.0", *names)
    run("go")
    assert all((GO / name).exists() for name in names)


@pytest.mark.unix  # Windows needs a privilege for links
@pytest.mark.parametrize("link", [GO.parent, GO, GO / "kit.go"], ids=str)
def test_links_are_not_followed(run: Run, tmp_path: Path, link: Path) -> None:
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(tmp_path / "elsewhere")
    assert "Remove the link" in run("go", 1)


def test_a_wrong_folder_is_rejected(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    Path("pom.xml").write_bytes(b'<project xmlns="urn:pom"><packaging>pom</packaging></project>')
    assert "Maven compiles no tests here" in run("java", 1)
    Path("pom.xml").write_bytes(b"<!-- <packaging>pom</packaging> --><plugins><packaging>pom</packaging></plugins>")
    assert "Copied" in run("java")
    run("go")
    monkeypatch.chdir(GO)
    assert "is itself a copy" in run("go", 1)
    monkeypatch.chdir("..")
    assert "this folder has no go.mod" in run("go", 1)


def test_upgrades_and_the_advice_after_a_change_keep_spring(run: Run, tmp_path: Path) -> None:
    run("java --spring")
    wanted = files(Path())
    assert "spring.factories" not in run("java")
    (JAVA / "Kit.java").write_bytes(b"mine")
    advice = run("java", 1).split("`")[1]
    JAVA.rename(tmp_path / "moved")
    run(advice.removeprefix("pykbroker sdk "))
    assert files(Path()) == wanted


def test_a_new_copy_has_spring_if_spring_factories_names_it(run: Run) -> None:
    run("java --spring")
    wanted = files(Path())
    shutil.rmtree(JAVA)
    run("java")
    assert files(Path()) == wanted


@pytest.mark.parametrize("content", [b"a=b", b"# a=pykbroker.junit.SpringKits"])
def test_the_users_spring_factories_is_not_changed(run: Run, content: bytes) -> None:
    sdk.SPRING_FACTORIES.parent.mkdir(parents=True)
    sdk.SPRING_FACTORIES.write_bytes(content)
    run("java")
    assert not (JAVA / "SpringKits.java").exists()
    assert "ContextCustomizerFactory=pykbroker.junit.SpringKits" in run("java --spring")
    assert sdk.SPRING_FACTORIES.read_bytes() == content


@pytest.mark.program("git")
def test_ignored_files_are_reported_until_the_advice_is_followed(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("GIT_")]:
        monkeypatch.delenv(name)
    subprocess.run(["git", "init", "-q"], check=True)
    Path(".gitignore").write_bytes(b"third_party/\n")
    subprocess.run(run("node").partition("To commit them, run: ")[2].split(), check=True)
    assert "git ignores" not in run("node")
