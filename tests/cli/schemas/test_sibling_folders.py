"""Avro and JSON Schema files find their imports in other folders, in every front end."""

import json
import subprocess
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.project import cache
from pykbroker.workbench.admin.project.preparing import prepare
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.registry.transfer.files import FileError, read
from pykbroker.workbench.registry.transfer.proto_path import ProtoPath
from tests.cli.schemas.test_files import record

pytestmark = pytest.mark.slow
ORDER, MONEY, VALUE = record("Order", "Money"), record("Money", "int"), {"f0": {"f0": 5}}
JSON_MONEY = '{"$id": "urn:money", "type": "object"}'


def refers_to(*targets):
    return json.dumps({"allOf": [{"$ref": target} for target in targets]})


def write(texts):
    for name, text in texts.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text, encoding="utf-8")


def subjects(given, *folders):
    """Returns the file of each subject."""
    entries = read([Path(given)], lambda _: None, search=ProtoPath(folders))
    return {entry.subject: entry.path.resolve().relative_to(Path.cwd()).as_posix() for entry in entries}


def error_of(given, *folders):
    with pytest.raises(FileError) as caught:
        subjects(given, *folders)
    return str(caught.value)


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    (tmp_path / "repository/.git").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "repository")


@pytest.mark.parametrize(
    ("suffix", "order", "money", "subject"),
    [
        ("avsc", ORDER, MONEY, "Money"),
        ("json", ORDER, MONEY, "Money"),
        ("json", refers_to("../../common/money.json"), JSON_MONEY, "common/money.json"),
        ("json", refers_to("common/money.json"), JSON_MONEY, "common/money.json"),
        ("json", refers_to("urn:money"), JSON_MONEY, "common/money.json"),
    ],
)
def test_a_single_file_gets_the_same_subjects_as_the_folder_around_it(suffix, order, money, subject):
    given, imported = f"all/shop/v1/order.{suffix}", f"all/common/money.{suffix}"
    write({given: order, imported: money})
    assert subjects(given) == subjects("all") == {subject: imported, "order": given}


def test_the_own_folder_precedes_an_include_folder_which_precedes_the_nearest_sibling():
    write({"a/shop/order.avsc": ORDER, "a/broken/x.avsc": "{"})
    for folder in ("far", "a/near", "vendor/deep", "a/shop"):
        write({f"{folder}/money.avsc": MONEY})
        for given in ("a/shop", "a/shop/order.avsc"):
            assert subjects(given, "vendor")["Money"] == f"{folder}/money.avsc"


def test_different_definitions_are_an_error_but_copies_are_not():
    write({"shop/order.avsc": ORDER, "a/money.avsc": MONEY, "b/money.avsc": MONEY})
    assert subjects("shop")["Money"] == "a/money.avsc"
    write({"b/money.avsc": record("Money", "long")})
    with pytest.raises(FileError, match=r"which both .*--proto-path"):
        subjects("shop")
    assert subjects("shop", "b")["Money"] == "b/money.avsc"


@pytest.mark.parametrize("boundary", [".git", "pykbroker.toml", "home", "private", "depth"])
def test_the_search_does_not_reach_unrelated_folders(boundary, monkeypatch):
    Path(".git").rmdir()
    given = "own/a/b/order.avsc" if boundary == "depth" else "own/order.avsc"
    write({given: ORDER, "other/money.avsc": MONEY, f"own/{boundary}": ""})
    if boundary == "home":
        monkeypatch.setenv("HOME", str(Path.cwd()))
    Path("own").chmod(0o700 if boundary == "private" else 0o755)
    with pytest.raises(FileError, match="--proto-path"):
        subjects(given)
    assert "Money" in subjects(given, "other")


@pytest.mark.parametrize(
    ("stale", "files"),
    [
        ("out/classes", {".gitignore": "# Build output\nout/"}),
        ("out", {".gitignore": "\ufeff/out/* \r\n"}),
        ("out", {"out/.gitignore": "*"}),
        ("a/b/out/c", {".gitignore": "a/**/[n-p]u?"}),
        ("a/out", {".gitignore": "*\n!*/\n!/a/shop/**"}),
        ("a/out", {".gitignore": "/a/out"}),
        ("a/out-out", {".gitignore": "*/*o*t"}),
        ("a/target/classes", {"a/pom.xml": ""}),
        ("a/build/resources", {"a/build.gradle.kts": ""}),
    ],
)
@pytest.mark.parametrize("top", [".git", "pykbroker.toml"])
def test_build_output_is_searched_only_if_it_is_named(stale, files, top):
    Path(".git").rename(top)
    write({"a/shop/order.avsc": ORDER, "a/shop/money.avsc": record("Cash"), f"{stale}/money.avsc": MONEY, **files})
    for arguments in (["a/shop"], ["a/shop/order.avsc"], ["a/shop", "."], ["a/shop", "not/built"]):
        assert "in no source file" in error_of(*arguments)
    assert subjects("a/shop", stale)["Money"] == f"{stale}/money.avsc"
    write({"far/money.avsc": MONEY, "far/.gitignore": "!*"})
    assert subjects("a/shop")["Money"] == "far/money.avsc"


@pytest.mark.parametrize(
    ("source", "files"),
    [
        ("com/target", {}),
        ("com/build", {".gitignore": "/build\n*.avsc/\n#*"}),
        ("com/build", {".gitignore": "build", "com/.gitignore": "!build"}),
        ("module/build", {".gitignore": "build", "module/.git": ""}),
        ("common", {".gitignore": "*.avsc"}),
        ("a" * 100, {".gitignore": "*a" * 20 + "*b"}),
        ("common", {".gitignore": "/a", "a/money.avsc": record("Money", "long")}),
    ],
)
def test_sources_are_not_taken_for_build_output(source, files):
    write({"shop/order.avsc": ORDER, f"{source}/money.avsc": MONEY, **files})
    assert subjects("shop")["Money"] == f"{source}/money.avsc"


@pytest.mark.parametrize("files", [{".gitignore": "target", "common/pom.xml": ""}, {"common/.gitignore": "/target"}])
def test_the_build_output_of_a_named_module_is_not_searched(files):
    write({"shop/order.avsc": ORDER, "common/target/money.avsc": MONEY, **files})
    assert "uses 'Money'" in error_of("shop", "common")
    write({"far/money.avsc": MONEY})
    assert subjects("shop", "common")["Money"] == "far/money.avsc"


@pytest.mark.parametrize(
    "files", [{".gitignore": "vendor/*\n!vendor/own/"}, {".gitignore": "money.avsc"}, {"vendor/.gitignore": "*\n!own"}]
)
def test_a_named_folder_is_searched_although_it_is_ignored(files):
    write({"shop/order.avsc": ORDER, "vendor/own/a.avsc": record("A"), "vendor/deep/money.avsc": MONEY, **files})
    assert subjects("shop", "vendor")["Money"] == "vendor/deep/money.avsc"


def test_build_output_may_import_other_build_output():
    write({".gitignore": "vendor/*", "vendor/a/order.avsc": ORDER, "vendor/deep/money.avsc": MONEY})
    assert subjects("vendor/a")["Money"] == "vendor/deep/money.avsc"


@pytest.mark.parametrize(
    ("name", "order", "broken", "money"),
    [
        ("amount.avsc", ORDER, MONEY[:-2], MONEY),
        ("amount.avsc", ORDER, f"<<<<<<< HEAD\n{MONEY}", MONEY),
        ("amount.avsc", ORDER, MONEY.replace('"', "'"), MONEY),
        ("amount.avsc", record("Order", "shop.Money"), record("shop.Money")[:-1], record("shop.Money")),
        ("money.avsc", ORDER, "", MONEY),
        ("amount.json", refers_to("urn:money"), JSON_MONEY[:-1], JSON_MONEY),
    ],
)
@pytest.mark.parametrize("folder", ["a/shop", "a/near", "b"])
def test_a_copy_in_another_folder_does_not_replace_a_broken_file(name, order, broken, money, folder):
    given = f"a/shop/order{Path(name).suffix}"
    write({given: order, f"{folder}/{name}": broken, f"far/{name}": money})
    assert str(Path(folder, name)) in error_of(given)
    write({f"{folder}/{name}": money})
    assert f"{folder}/{name}" in subjects(given).values()


@pytest.mark.parametrize("broken", [record("Invoice", "Money")[:-1], '{"namespace": "bank", "name": "Money",'])
def test_a_broken_file_of_another_type_does_not_stop_the_search(broken):
    write({"shop/order.avsc": ORDER, "shop/other.avsc": broken, "far/money.avsc": MONEY})
    assert subjects("shop/order.avsc")["Money"] == "far/money.avsc"


@pytest.mark.parametrize("files", [{"m/pom.xml": ""}, {"m/.gitignore": "target"}])
def test_a_whole_folder_uses_its_build_output_only_if_that_is_named(files):
    write({"m/src/order.avsc": ORDER, "m/target/money.avsc": MONEY, **files})
    assert "--proto-path" in error_of("m")
    assert subjects("m", "m/target") == {"Money": "m/target/money.avsc", "order": "m/src/order.avsc"}


@pytest.mark.program("git")
def test_an_ignored_file_that_git_tracks_is_a_source(monkeypatch):
    write({"shop/order.avsc": ORDER, "lib/money.avsc": MONEY, "pom.xml": "", "target/old.avsc": record("Old")})
    for command in ("init", "add ."):
        subprocess.run(["git", *command.split()], check=True, capture_output=True)
    write({".gitignore": "lib\ntarget", "lib/untracked.avsc": record("Money", "long")})
    assert subjects("shop")["Money"] == "lib/money.avsc"
    write({"other/a.avsc": record("A", "Old")})
    assert "uses 'Old'" in error_of("other")
    Path("lib/untracked.avsc").unlink()
    assert subjects(".", "target")["Money"] == "lib/money.avsc"
    monkeypatch.setenv("PATH", "")
    assert "uses 'Money'" in error_of("shop")


def test_the_caches_of_a_project_see_a_new_and_a_changed_gitignore(monkeypatch):
    monkeypatch.setattr(cache, "MIN_FILES", 0)
    write({"pykbroker.toml": 'schemas = "shop"', "shop/order.avsc": ORDER, "out/money.avsc": MONEY})
    for _ in range(2):
        assert prepare(read_project("pykbroker.toml"), {}, pytest.fail).cached
        write({".gitignore": "out"})
        with pytest.raises(ConfigError, match="in no source file"):
            prepare(read_project("pykbroker.toml"), {}, pytest.fail)
        write({".gitignore": "other"})


@pytest.mark.parametrize(("given", "text"), [("shop", "{}"), ("shop/order.json", '{"password": "x"}')])
def test_leaving_a_whole_folder_or_importing_other_json_needs_an_include_folder(given, text):
    write({"shop/order.json": refers_to("../common/a.json"), "common/a.json": text})
    with pytest.raises(FileError, match="--proto-path"):
        subjects(given)
    assert subjects(given, "common")["a.json"] == "common/a.json"


def test_files_with_equal_names_get_distinct_subjects():
    files = {"v1/a.avsc": MONEY, "v2/a.avsc": MONEY, "v1/b.json": "{}", "v2/b.json": "{}"}
    write(files)
    assert subjects(".") == {name: name for name in files}
    write({"v1/c.json": refers_to("b.json", "../v2/b.json")})
    assert list(subjects("v1/c.json")) == ["v1/b.json", "v2/b.json", "c"]
    assert list(subjects("v1/c.json", "v2")) == ["b.json", "v2/b.json", "c"]


@pytest.mark.parametrize(
    ("suffix", "order", "money"), [("avsc", ORDER, MONEY), ("json", refers_to("money.json"), JSON_MONEY)]
)
def test_every_front_end_uses_include_folders(suffix, order, money):
    given = f"shop/order.{suffix}"
    value_type = given if suffix == "avsc" else "none"  # plain JSON needs no type
    project = f'schemas = "shop"\nproto_path = "../vendor"\ntopics.t.value_type = "{value_type}"'
    write({given: order, f"../vendor/money.{suffix}": money, "v.json": json.dumps(VALUE), "pykbroker.toml": project})
    with KafkaBroker(project="pykbroker.toml") as kit:
        assert kit.produce("s", VALUE, schema="order").decoded == VALUE
        assert kit.register_schema("again", given) == 2
        for command in (
            ["schemas", "register", given, "--registry", kit.schema_registry_url],
            ["produce", "u", "v.json", "--value-type", value_type, "-b", kit.bootstrap_servers],
        ):
            assert main([*command, "-I", "../vendor"]) == 0
            assert main(command) == 0  # the project's proto_path applies


def test_the_caches_of_a_project_see_a_changed_import_and_a_nearer_one(monkeypatch):
    monkeypatch.setattr(cache, "MIN_FILES", 0)
    write({"pykbroker.toml": 'schemas = "a/shop"', "a/shop/order.avsc": ORDER, "a/near/README": ""})
    for folder, kind, value in (("far", "int", 5), ("far", "string", "x"), ("a/near", "boolean", True)):
        write({f"{folder}/money.avsc": record("Money", kind)})
        state = prepare(read_project("pykbroker.toml"), {}, pytest.fail)
        assert state.cached
        assert kind in state.schemas.entries[0].content.text
        with KafkaBroker(project="pykbroker.toml") as kit:
            assert kit.produce("t", {"f0": value}, schema="Money").decoded == {"f0": value}


def test_the_advice_for_an_ignored_file_names_its_folder():
    write({"m/a.avsc": record("A"), "m/sub/money.avsc": MONEY, "m/sub/.gitignore": "money.avsc"})
    with pytest.raises(FileError, match="give m/sub with --proto-path"):
        subjects("m")
    assert sorted(subjects("m", "m/sub").values()) == ["m/a.avsc", "m/sub/money.avsc"]
