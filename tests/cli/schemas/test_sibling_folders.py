"""Avro and JSON Schema files find their imports in other folders, in every front end."""

import json
import subprocess
from pathlib import Path

import pytest

from pykbroker.admin.project import cache
from pykbroker.admin.project.preparing import prepare
from pykbroker.cli.main import main
from pykbroker.project.reader import read_project
from pykbroker.registry.transfer.files import FileError, read
from pykbroker.registry.transfer.proto_path import ProtoPath
from pykbroker.testing import KafkaBroker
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


def warnings_of(given, *folders):
    read([Path(given)], (warnings := []).append, search=ProtoPath(folders))
    return [warning for warning in warnings if "build output" in warning]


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
def test_build_output_is_searched_last_and_with_a_warning(stale, files, top):
    Path(".git").rename(top)
    write({"a/shop/order.avsc": ORDER, "a/shop/money.avsc": record("Cash"), f"{stale}/money.avsc": MONEY, **files})
    for arguments in (["a/shop"], ["a/shop/order.avsc"], ["a/shop", "."], ["a/shop", "not/built"]):
        assert str(Path(stale, "money.avsc")) in warnings_of(*arguments)[0]
    assert subjects("a/shop", stale)["Money"] == f"{stale}/money.avsc"
    assert not warnings_of("a/shop", stale)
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
    assert not warnings_of("shop")


@pytest.mark.parametrize("files", [{".gitignore": "target", "common/pom.xml": ""}, {"common/.gitignore": "/target"}])
def test_the_build_output_of_a_named_module_comes_last_too(files):
    write({"shop/order.avsc": ORDER, "common/target/money.avsc": MONEY, **files})
    assert "uses 'Money'" in warnings_of("shop", "common")[0]
    write({"far/money.avsc": MONEY})
    assert subjects("shop", "common")["Money"] == "far/money.avsc"


@pytest.mark.parametrize(
    "files", [{".gitignore": "vendor/*\n!vendor/own/"}, {".gitignore": "money.avsc"}, {"vendor/.gitignore": "*\n!own"}]
)
def test_a_named_folder_is_searched_although_it_is_ignored(files):
    write({"shop/order.avsc": ORDER, "vendor/own/a.avsc": record("A"), "vendor/deep/money.avsc": MONEY, **files})
    assert subjects("shop", "vendor")["Money"] == "vendor/deep/money.avsc"
    assert not warnings_of("shop", "vendor")


def test_build_output_may_import_other_build_output():
    write({".gitignore": "vendor/*", "vendor/a/order.avsc": ORDER, "vendor/deep/money.avsc": MONEY})
    assert subjects("vendor/a")["Money"] == "vendor/deep/money.avsc"
    assert not warnings_of("vendor/a")


@pytest.mark.parametrize(
    ("suffix", "order", "money", "unit"),
    [
        ("avsc", ORDER, record("Money", "Unit"), record("Unit")),
        ("json", refers_to("urn:money"), '{"$id": "urn:money", "not": {"$ref": "urn:unit"}}', '{"$id": "urn:unit"}'),
    ],
)
def test_build_output_that_the_search_has_found_imports_sources_first(suffix, order, money, unit):
    texts = {"shop/order": order, "out/money": money, "out/unit": unit, "common/unit": unit}
    write({".gitignore": "out"} | {f"{name}.{suffix}": text for name, text in texts.items()})
    assert list(subjects("shop").values()) == [
        f"{name}.{suffix}" for name in ("common/unit", "out/money", "shop/order")
    ]


def test_the_warning_of_build_output_names_a_source_that_cannot_be_read():
    write({".gitignore": "out", "shop/order.avsc": ORDER, "out/money.avsc": MONEY, "common/money.avsc": "{"})
    assert str(Path("common/money.avsc")) in warnings_of("shop")[0]


def test_a_command_tries_the_include_folders_of_a_project_before_build_output(kafka, capfd):
    write({".gitignore": "out", "shop/order.avsc": ORDER, "out/money.avsc": MONEY, "../vendor/money.avsc": MONEY})
    for project, used in (("", "out"), ('proto_path = "../vendor"', "vendor")):
        write({"pykbroker.toml": project})
        assert main(["schemas", "check", "shop", "--registry", kafka.schema_registry_url]) == 0
        output = capfd.readouterr()
        assert str(Path(used, "money.avsc")) in output.out
        assert ("may be stale" in output.err) == (used == "out")


@pytest.mark.parametrize("files", [{"m/pom.xml": ""}, {"m/.gitignore": "target"}])
def test_a_whole_folder_keeps_its_build_output_with_a_warning(files):
    write({"m/src/order.avsc": ORDER, "m/target/money.avsc": MONEY, **files})
    assert subjects("m") == {"Money": "m/target/money.avsc", "order": "m/src/order.avsc"}
    (warning,) = warnings_of("m")
    assert str(Path("m/target/money.avsc")) in warning
    assert not warnings_of("m/target")


@pytest.mark.program("git")
def test_an_ignored_file_that_git_tracks_is_a_source(monkeypatch):
    write({"shop/order.avsc": ORDER, "lib/money.avsc": MONEY, "pom.xml": "", "target/old.avsc": record("Old")})
    for command in ("init", "add ."):
        subprocess.run(["git", *command.split()], check=True, capture_output=True)
    write({".gitignore": "lib\ntarget", "lib/untracked.avsc": record("Money", "long")})
    assert subjects("shop")["Money"] == "lib/money.avsc"
    write({"other/a.avsc": record("A", "Old")})
    assert "uses 'Old'" in warnings_of("other")[0]
    Path("lib/untracked.avsc").unlink()
    assert f"{Path('target/old.avsc')}. Name" in warnings_of(".")[0]
    monkeypatch.setenv("PATH", "")
    assert "uses 'Money'" in warnings_of("shop")[0]


def test_the_caches_of_a_project_see_a_new_and_a_changed_gitignore(monkeypatch):
    monkeypatch.setattr(cache, "MIN_FILES", 0)
    write({"pykbroker.toml": 'schemas = "shop"', "shop/order.avsc": ORDER, "out/money.avsc": MONEY})
    for _ in range(2):
        assert prepare(read_project("pykbroker.toml"), {}, pytest.fail).cached
        write({".gitignore": "out"})
        for _ in ("checked", "cached"):
            assert prepare(read_project("pykbroker.toml"), {}, (warnings := []).append).cached
            assert "may be stale" in warnings[0]
        write({".gitignore": "other"})


def test_the_caches_of_a_project_see_new_build_output_and_a_source_that_replaces_it(monkeypatch):
    monkeypatch.setattr(cache, "MIN_FILES", 0)
    write({"pykbroker.toml": 'schemas = "shop"', ".gitignore": "out", "shop/order.avsc": ORDER, "common/README": ""})
    for folder, kind in (("out", "int"), ("out", "string"), ("common", "boolean")):
        write({f"{folder}/money.avsc": record("Money", kind)})
        state = prepare(read_project("pykbroker.toml"), {}, lambda _: None)
        assert state.cached
        assert kind in state.schemas.entries[0].content.text
        assert bool(state.warnings) == (folder == "out")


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


@pytest.mark.parametrize("source", ["{", record("Amount", "int")])
@pytest.mark.parametrize("output", ["target/classes", "build/resources/main"])
def test_the_warning_for_a_modules_old_copy_names_its_source(source, output):
    write({".gitignore": "target\nbuild", "shop/order.avsc": ORDER, f"common/{output}/avro/Money.avsc": MONEY})
    write({"common/src/main/resources/avro/Money.avsc": source})
    [warning] = warnings_of("shop/order.avsc")
    assert f"an old copy of {Path('common/src/main/resources/avro/Money.avsc').absolute()}," in warning


@pytest.mark.parametrize("unpacked", ["shop/target/classes/Money.avsc", "common/target/dependency/Money.avsc"])
def test_an_unpacked_schema_is_used_although_another_source_has_its_file_name(unpacked):
    write({".gitignore": "target", "shop/order.avsc": ORDER, unpacked: MONEY})
    write({"common/src/main/resources/Money.avsc": record("Amount", "int")})
    assert unpacked in subjects("shop/order.avsc").values()


@pytest.mark.parametrize("source", [record("Amount", "int"), record("${name}", "int"), '{"size": %SIZE%}'])
def test_a_resource_that_the_build_has_replaced_or_filled_in_is_used(source):
    write({".gitignore": "target", "shop/order.avsc": ORDER, "shop/target/classes/Money.avsc": MONEY})
    write({"shop/src/main/resources/Money.avsc": source, "lib/target/dependency/Money.avsc": record("Money", "long")})
    assert "shop/target/classes/Money.avsc" in subjects("shop/order.avsc").values()


@pytest.mark.parametrize("other", ["shop/src/test/resources/Money.avsc", "shop/src/main/avro/Money.avsc"])
def test_the_warning_names_no_file_that_the_build_copies_elsewhere(other):
    write({".gitignore": "target", "shop/order.avsc": ORDER, "shop/target/classes/Money.avsc": MONEY})
    write({other: record("Amount", "int")})
    [warning] = warnings_of("shop/order.avsc")
    assert "an old copy" not in warning
