"""`schemas check --against` gives the verdict of a registry that has the revision, and never passes without a check."""

import json
import os
import posixpath
import shutil
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest

from pykbroker.cli.main import main
from pykbroker.workbench.registry.transfer.folder import folder_files
from pykbroker.workbench.serde.saved_schema import SavedSchema
from tests.cli.schemas.test_files import record
from tests.cli.schemas.test_front_ends import rest
from tests.cli.schemas.test_sibling_folders import write
from tests.support.seeds import seeds

pytestmark = [pytest.mark.slow, pytest.mark.unix]

PROJECT = {"pykbroker.toml": 'schemas = "schemas"'}
ORDERS = "schemas/orders-value.avsc"
OLD, BROKEN = record("Order", "double"), record("Order", "string")
INCLUDING = {"pykbroker.toml": 'schemas = "schemas"\nproto_path = ["vendor"]', ORDERS: record("Order", "Money")}


def git(*arguments):
    settings = ["user.name=Test", "user.email=test@example.com", "protocol.file.allow=always"]
    subprocess.run(["git", *(part for each in settings for part in ("-c", each)), *arguments], check=True)


def commit(files):
    write(files)
    git("add", "-A")
    git("commit", "-qm", "Test", "--allow-empty")


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    """Enters a new repository. The function runs the command, checks its exit code, and returns what it printed."""
    (tmp_path / "shop").mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    monkeypatch.delenv("PYKBROKER_PROJECT", raising=False)
    git("init", "-qb", "main")

    def run(code, line="--against main"):
        capsys.readouterr()
        actual, printed = main(["schemas", "check", *line.split()]), "".join(capsys.readouterr())
        assert actual == code, printed
        return printed

    return run


def schema(suffix, name, imported, change):
    """Returns a schema with one change: none, "fits" or "breaks". `imported` is a type and the path to its file."""
    if suffix == ".avsc":
        fields = [{"name": "price", "type": "string" if change == "breaks" else "double"}]
        fields += [{"name": "note", "type": "string", "default": ""}] * (change == "fits")
        fields += [{"name": "part", "type": imported[0]}] if imported else []
        return json.dumps({"type": "record", "name": name, "fields": fields}, indent=1)
    if suffix == ".json":
        properties = {"price": {"type": "string" if change == "breaks" else "number"}}
        properties |= {"part": {"$ref": imported[1]}} if imported else {}
        notes = {"description": "new"} if change == "fits" else {}
        return json.dumps({"type": "object", "properties": properties} | notes, indent=1)
    fields = [f"{'string' if change == 'breaks' else 'double'} price = 1;", *["string note = 3;"] * (change == "fits")]
    fields += [f"{imported[0]} part = 2;"] if imported else []
    imports = [f'import "{imported[1]}";'] if imported else []
    return "\n".join(['syntax = "proto3";', *imports, f"message {name} {{", *fields, "}"])


def draw_side(random, topics, level):
    """Returns a project in a layout of its own. Each topic has a suffix, and the changes of its file and its import."""
    folder = random.choice(["src/schemas", "contracts/kafka"])
    lines = [f'compatibility = "{level}"', f'schemas = "{folder}"', f'proto_path = ["{folder}", "vendor"]']
    lines.append("[subjects]")
    files = {f"{folder}/notes-value.avsc": '"string"', "vendor/README": ""}
    for number, (suffix, own_change, part_change) in enumerate(topics):
        own, part = f"{folder}/t{number}-value{suffix}", f"common/part{number}{suffix}"
        if random.random() < 0.4:
            own = f"{folder}/{random.choice(['event', 'message'])}{number}{suffix}"
            lines.append(f't{number}-value = "{own}"')
        imported = f"{folder if number % 2 else 'vendor'}/{part}"
        path = posixpath.relpath(imported, folder) if suffix == ".json" else part
        files[own] = schema(suffix, f"T{number}", (f"P{number}", path), own_change)
        files[imported] = schema(suffix, f"P{number}", None, part_change)
    files["pykbroker.toml"] = "\n".join(lines)
    top = random.choice(["", "services/shop/"])
    start, line_end = random.choice([("", "\n"), ("", "\r\n"), ("\ufeff", "\r\n")])
    return top or ".", {top + name: start + text.replace("\n", line_end) for name, text in files.items()}


@pytest.mark.parametrize("seed", seeds(5))
def test_the_verdict_is_that_of_a_registry_with_the_old_side(seed, check, kafka, monkeypatch):
    random, root, registry = Random(seed), Path.cwd(), ["--registry", kafka.schema_registry_url]
    changes, level = [None] * 4 + ["fits", "fits", "breaks"], random.choice(["backward", "forward", "full"])
    level = random.choice([level, level, f"{level}_transitive", "none"])
    suffixes = random.sample([".avsc", ".json", ".proto"] * 2, 4)
    topics = [(suffix, random.choice(changes), random.choice(changes)) for suffix in suffixes]

    top, files = draw_side(random, [(suffix, None, None) for suffix in suffixes], "backward")
    commit(files)
    monkeypatch.chdir(top)
    assert main(["schemas", "register", ".", *registry]) == 0
    rest(kafka, "/config", {"compatibility": level.upper()}, "PUT")
    monkeypatch.chdir(root)
    git("rm", "-rq", ".")
    top, files = draw_side(random, topics, level)
    write(files)
    monkeypatch.chdir(top)

    broken = {f"t{number}-value" for number, topic in enumerate(topics) if "breaks" in topic and level != "none"}
    changed = {f"t{number}-value" for number, topic in enumerate(topics) if any(topic[1:])}
    real = check(int(bool(broken)), f". --json {' '.join(registry)}").splitlines()
    verdicts = {each["subject"]: each["compatible"] for each in (json.loads(line) for line in real if line[0] == "{")}
    for given in ("", "."):
        found = json.loads(check(int(bool(broken)), f"{given} --against main --json").splitlines()[0])["subjects"]
        assert {each["subject"]: not each["problems"] for each in found} == verdicts
        found = [each for each in found if each["subject"].endswith("-value")]
        assert {each["subject"] for each in found if each["problems"]} == broken
        assert {each["subject"] for each in found if each["change"] != "unchanged"} == changed


def test_the_report_has_each_kind_of_change_and_the_checkout_is_unchanged(check):
    def price(scale):
        return record("Price", {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": scale})

    commit(PROJECT | {ORDERS: OLD, "schemas/prices-value.avsc": price(2), "schemas/old-value.avsc": record("Old")})
    os.remove("schemas/old-value.avsc")
    write({ORDERS: BROKEN, "schemas/prices-value.avsc": price(3), "schemas/new-key.avsc": '"int"'})
    write({"pykbroker.toml": 'schemas = "schemas"\ncompatibility = "full"'})
    before = {path: path.stat().st_mtime_ns for path in Path().rglob("*")}
    printed = check(1)
    assert {path: path.stat().st_mtime_ns for path in Path().rglob("*")} == before
    for part in (
        "level has changed from BACKWARD to FULL",
        f"incompatible: orders-value ({ORDERS})",
        "f0",
        "new: new-key",
        "changed: prices-value",
        "changes the meaning",
        "removed: old-value (main:schemas/old-value.avsc)",
        "Compared 2 subjects with main",
    ):
        assert part in printed
    assert "removed" not in check(0, "schemas/prices-value.avsc --against main")


def cloned(*texts):
    fields = [{"id": number, "version": number, "schema": text} for number, text in enumerate(texts, 1)]
    saved = [SavedSchema.from_json({"subject": "orders-value"} | each) for each in fields]
    return PROJECT | {f"schemas/{name}": text for name, text in folder_files(saved).items()}


def mapping(subject, text, path="schemas/order.avsc"):
    return USERS | {"pykbroker.toml": f'schemas = "schemas"\nsubjects = {{ {subject} = "{path}" }}', path: text}


USERS = PROJECT | {"schemas/users-value.avsc": record("User")}
GENERATED = mapping("gen-value", record("Gen"), "target/gen.avsc") | {".gitignore": "target"}
INVALID = PROJECT | {"schemas/bad-value.avsc": "{"}
MOVED = "kafka/orders-value.avsc"
MAPPED = {"pykbroker.toml": 'subjects = { orders-value = "order.schema" }'}
# The files of the revision and of the working tree, and the arguments. Each has an incompatible orders-value.
LAYOUTS = {
    "no project": ({ORDERS: OLD}, {ORDERS: BROKEN}, "schemas"),
    "a moved folder without a project": ({MOVED: OLD}, {ORDERS: BROKEN}, "schemas"),
    "a moved file without a project": ({MOVED: OLD}, {ORDERS: BROKEN}, ORDERS),
    "a given subject": ({"a.avsc": OLD}, {"a.avsc": BROKEN}, "a.avsc --subject orders-value"),
    "a new file for a subject": (
        PROJECT | {ORDERS: OLD},
        PROJECT | {ORDERS: OLD, "a.avsc": BROKEN},
        "a.avsc --subject orders-value",
    ),
    "a new project file": ({MOVED: OLD}, PROJECT | {ORDERS: BROKEN}, ""),
    "a new key": ({"pykbroker.toml": "[topics.a]", ORDERS: OLD}, PROJECT | {ORDERS: BROKEN}, ""),
    "rejected keys": (
        {"pykbroker.toml": 'schemas = "kafka"\nport = 1\n[topics.a]\nrecords = "gone.csv"', MOVED: OLD},
        PROJECT | {ORDERS: BROKEN},
        "",
    ),
    "a newly mapped subject": (PROJECT | {"schemas/order.avsc": OLD}, mapping("orders-value", BROKEN), ""),
    "a renamed mapped subject": (mapping("sales-value", OLD), mapping("orders-value", BROKEN), ""),
    "a mapped file that was no subject": (USERS | {"a.avsc": OLD}, mapping("orders-value", BROKEN, "a.avsc"), ""),
    "a renamed file": (USERS | {"schemas/order.avsc": OLD}, USERS | {ORDERS: BROKEN}, ""),
    "a renamed file that is named": (USERS | {"schemas/order.avsc": OLD}, USERS | {ORDERS: BROKEN}, ORDERS),
    "a generated file": (GENERATED | {ORDERS: OLD}, GENERATED | {ORDERS: BROKEN}, ""),
    "an invalid file elsewhere": (INVALID | {ORDERS: OLD}, INVALID | {ORDERS: BROKEN}, f"{ORDERS} --no-strict"),
    "a clone": (cloned(OLD), cloned(OLD) | {ORDERS: BROKEN}, ""),
    "a newer clone": (cloned(OLD), cloned(OLD, BROKEN), ""),
    "another suffix": (MAPPED | {"order.schema": OLD}, MAPPED | {"order.schema": BROKEN}, ""),
    "an import from another folder": (
        PROJECT | {ORDERS: record("Order", "Money"), "lib/money.avsc": record("Money", "double")},
        PROJECT | {ORDERS: record("Order", "Money"), "lib/money.avsc": record("Money", "string")},
        ORDERS,
    ),
    "a downloaded include folder": (
        INCLUDING | {".gitignore": "vendor", "vendor/money.avsc": record("Money")},
        INCLUDING | {".gitignore": "vendor", ORDERS: record("Order", "Money", "int")},
        "",
    ),
}


@pytest.mark.parametrize("case", LAYOUTS)
def test_a_breaking_change_is_found_in_each_layout(case, check):
    old, new, given = LAYOUTS[case]
    commit(old)
    git("rm", "-rq", ".")
    write(new)
    assert "incompatible: orders-value" in check(1, f"{given} --against main")


def test_harmless_changes_of_subjects_pass(check):
    commit(USERS | {"schemas/money.avsc": record("Money")})
    write({ORDERS: record("Order", "Money"), "schemas/Shipped.avsc": record("Shipped")})
    assert "compared with money" in check(0)
    commit({})
    os.remove(ORDERS)
    assert "removed: orders-value" in check(0)


def test_a_sparse_checkout_removes_no_subject(check):
    commit(USERS | {"schemas/shop/orders-value.avsc": OLD})
    git("sparse-checkout", "set", "schemas/other")
    assert "sparse checkout" in check(2)


def test_links_lead_to_the_files_of_their_own_side(check):
    os.symlink("kafka", "schemas")
    commit(PROJECT | {MOVED: OLD})
    write({MOVED: BROKEN})
    assert "incompatible" in check(1)
    os.remove("schemas")
    os.symlink(os.path.abspath("kafka"), "schemas")
    commit({})
    assert "leads out of the repository" in check(2)


def test_a_worktree_a_submodule_and_a_shallow_clone(check, monkeypatch):
    commit({"orders-value.avsc": OLD})
    git("branch", "old")
    commit({"orders-value.avsc": BROKEN})
    git("worktree", "add", "-q", "../tree")
    git("clone", "-q", "--depth=1", Path.cwd().as_uri(), "../shallow")
    monkeypatch.chdir("../tree")
    assert "incompatible" in check(1, ". --against main --against old")
    monkeypatch.chdir("../shallow")
    remedy = check(2, ". --against origin/old")
    assert "fetch-depth: 0" in remedy
    subprocess.run(remedy.split("`")[-2], shell=True, check=True)
    assert "incompatible" in check(1, ". --against origin/old")

    git("init", "-qb", "main", "../service")
    monkeypatch.chdir("../service")
    git("submodule", "add", "-b", "old", "../shop", "schemas")
    commit(PROJECT)
    git("-C", "schemas", "checkout", "-q", "origin/main")
    assert "incompatible" in check(1)
    os.remove("schemas/.git")
    assert "submodule" in check(2)


def test_it_does_not_pass_without_a_comparison(check, monkeypatch):
    commit({"pykbroker.toml": ""})
    assert "neither the project nor main has a schema" in check(2)
    write(PROJECT | {ORDERS: OLD, ".gitignore": "schemas"})
    assert "ignored by git" in check(2)
    os.remove(".gitignore")
    assert "new: orders-value" in check(0)
    commit({})
    for revision in ("mian", "--output=file", "--all", "", "main..main", "main:schemas"):
        assert "git does not know the revision" in check(2, f"--against={revision}")
    git("update-ref", "refs/remotes/origin/trunk", "main")
    assert "Did you mean origin/trunk?" in check(2, "--against trunk")
    for name in (ORDERS, "pykbroker.toml"):
        write({name: "{"})
        assert name in check(2)
        git("checkout", "-q", name)
    write({"pykbroker.toml": ""})
    assert "no subject of main is left" in check(2)
    check(0, "--against main --no-strict")
    commit(PROJECT | {ORDERS: "{"})
    write({ORDERS: OLD})
    assert f"cannot read the schemas of main: main:{ORDERS}" in check(2)
    shutil.rmtree(".git")
    assert "needs a git clone" in check(2)
    monkeypatch.setenv("PATH", "")
    assert "needs git" in check(2)


def test_a_run_rejects_a_comparison_of_files_with_themselves(check):
    write(PROJECT | {ORDERS: OLD, "new/orders-value.avsc": record("Order"), "copy/orders-value.avsc": OLD})
    steps = ["check schemas", 'check schemas --registry "$SCHEMA_REGISTRY_URL"', "check copy"]
    steps += ["register new", "check new"]
    script = "".join(f'"$0" -m pykbroker schemas {step} >&2; echo $?;' for step in steps)
    command = [sys.executable, "-m", "pykbroker", "run", "--", "sh", "-c", script, sys.executable]
    done = subprocess.run(command, capture_output=True, encoding="utf-8", check=True)
    assert done.stdout.split() == ["2", "2", "0", "0", "0"], done.stderr
    assert done.stderr.count("--against origin/main`") == 2


def test_renamed_subjects_with_one_type_name_are_not_confused(check):
    long, short = record("Key", "long"), record("Key", "int")
    commit(PROJECT | {"schemas/orders-key.avsc": long, "schemas/users-key.avsc": short})
    shutil.rmtree("schemas")
    write({"schemas/shop.orders-key.avsc": long, "schemas/shop.users-key.avsc": short})
    assert "Compared 2 subjects" in check(0)
    write({"schemas/shop.orders-key.avsc": record("Key", "string")})
    assert "may replace any of orders-key and users-key" in check(2)


def test_a_breaking_change_may_get_a_new_topic(check):
    commit(PROJECT | {ORDERS: OLD})
    os.remove(ORDERS)
    write({"schemas/orders-v2-value.avsc": BROKEN})
    assert "add --no-strict" in check(1)
    check(0, "--against main --no-strict")
