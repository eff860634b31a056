"""The Go package: its own tests and linters, its process, and a suite with planted bugs."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from compat_tests.franz_go.programs import SOURCE as FRANZ_GO
from compat_tests.sdk.project import INSTALL_COMMAND, ORDER_SCHEMA, TIMEOUT_SECONDS, Project
from compat_tests.shake.shaking import all_but
from pykbroker import __version__
from tests.keep_failed.saved import orders_in

pytestmark = [pytest.mark.own_broker, pytest.mark.go, pytest.mark.timeout(TIMEOUT_SECONDS)]

STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2"
SUITES = Path(__file__).resolve().parent / "go"
PLANTED_BUGS = {
    "example.com/shop/mailer.TestSecond": "evict-before-commit",
    "example.com/shop/orders.TestFirst/it's_a_subtest": "write-unconfirmed",
}


@pytest.fixture
def package(project: Project) -> Path:
    return project.clone / "pykbroker" / "sdk" / "go"


@pytest.fixture
def module(project: Project) -> Project:
    """Returns a project that requires the tested version of franz-go."""
    for name in ("go.mod", "go.sum"):
        shutil.copy(FRANZ_GO / name, project.folder)
    project.run("go", "mod", "edit", "-module", "example.com/shop")
    return project


def add_suite(module: Project, package: Path, name: str) -> None:
    module.copy(SUITES / name)
    module.environment["GOFLAGS"] = "-vet=off"  # saves time in each start
    module.run("go", "mod", "edit", "-require", "pykbroker@v0.0.0", "-replace", f"pykbroker={package}")


@pytest.fixture
def lifecycle(module: Project, package: Path) -> Project:
    add_suite(module, package, "lifecycle")
    return module


@pytest.mark.full
@pytest.mark.program("gcc", "ps")  # the race detector needs a C compiler
def test_the_tests_of_the_package_pass(project: Project, package: Path) -> None:
    output = project.run("go", "test", "-race", "-v", cwd=package, GORACE="atexit_sleep_ms=0")
    assert "--- PASS: TestOptions" in output
    assert re.search(r"pykbroker notice: .*TestMisspelledTopic: records.*Did you mean 'orders'", output)
    assert re.search(r"pykbroker notice: .*TestSQL: sql\(\): Left out 1 record of orders", output)
    assert len(project.started_pids()) == 1
    project.assert_nothing_is_left()


@pytest.mark.full
def test_the_linters_find_nothing(project: Project, package: Path) -> None:
    gofmt = Path(project.run("go", "env", "GOROOT").strip(), "bin", "gofmt")
    assert project.run(gofmt, "-d", package, SUITES) == ""
    project.run("go", "vet", cwd=package)
    project.run("go", "run", STATICCHECK, "-checks=all", ".", cwd=package)


def test_the_package_has_our_version_and_no_dependency(project: Project, package: Path) -> None:
    assert f'const Version = "{__version__}"' in project.run("go", "doc", "Version", cwd=package)
    assert project.run("go", "list", "-m", "all", cwd=package).split() == ["pykbroker"]


@pytest.mark.full
def test_a_replaced_module_works_and_the_copy_takes_its_place(project: Project, package: Path) -> None:
    """Earlier manuals installed the package with `cp -R` and a `replace`."""
    test = 'package shop\nimport ("testing"; "%s")\nfunc TestStarts(t *testing.T) { pykbroker.Start(t) }\n'
    project.write("go.mod", "module example.com/shop\n\ngo 1.27\n")
    old_copy = shutil.copytree(package, project.folder / "third_party" / "pykbroker")
    project.run("go", "mod", "edit", "-require", "pykbroker@v0.0.0", "-replace", "pykbroker=./third_party/pykbroker")
    project.write("shop_test.go", test % "pykbroker")
    [path] = re.findall(r'import "(.+)"', project.run("pykbroker", "sdk", "go"))
    assert "--- PASS: TestStarts" in project.run("go", "test", "-v", "./...")

    project.write("shop_test.go", test % path)
    project.run("go", "mod", "edit", "-droprequire", "pykbroker", "-dropreplace", "pykbroker")
    project.run("go", "mod", "edit", "-go=1.16")  # the copy must not depend on the module's language version
    shutil.rmtree(old_copy)
    assert "--- PASS: TestStarts" in project.run("go", "test", "-v", "./...")
    project.run("go", "mod", "verify")


def test_franz_go_authenticates_as_each_user(module: Project, package: Path) -> None:
    add_suite(module, package, "users")
    assert "--- PASS: TestUsers" in module.run("go", "test", "-v")


def test_a_failed_test_prints_the_diagnoses(lifecycle: Project, left_over: dict[str, str]) -> None:
    output = lifecycle.run("go", "test", "-run", "TestFails", expect=1, cwd=None, **left_over)
    assert re.search(r"lifecycle_test.go:\d+: pykbroker: .*ordres has 0 of 1 records", output)
    assert "fault fail(Produce, NOT_ENOUGH_REPLICAS)" in output


def test_the_projects_schemas_encode_objects_but_neither_text_nor_bytes(lifecycle: Project) -> None:
    lifecycle.write("pykbroker.toml", 'schemas = "schemas"\n[topics.orders]\n[topics.counts]\nvalue_type = "integer"')
    lifecycle.write("schemas/orders-value.avsc", ORDER_SCHEMA)
    assert "--- PASS: TestSchemasOfTheProject" in lifecycle.run("go", "test", "-v", "-run", "TestSchemasOfTheProject")


def test_a_kit_starts_without_the_projects_records_or_from_a_snapshot(lifecycle: Project, snapshot: Path) -> None:
    lifecycle.copy(snapshot.parent)
    lifecycle.write("pykbroker.toml", '[topics.clicks]\nrecords = "clicks.csv"\ntimestamp_field = "at"')
    lifecycle.write("clicks.csv", "id,at\n1,1000\n")
    output = lifecycle.run("go", "test", "-v", "-run", "TestRecordsOfTheProject|TestTraceInASnapshot")
    assert "--- PASS: TestTraceInASnapshot" in output
    assert re.findall("found: (.*)", output) == ["[clicks] [1000 2000]", "[clicks] [2000]"]


@pytest.mark.full
def test_a_failed_test_leaves_a_snapshot(lifecycle: Project) -> None:
    [file] = lifecycle.keep_failed("go", "test", "-run", "TestPasses|TestLeavesAnOrder")
    assert orders_in(file) == [b"coffee"]


@pytest.mark.program("ps")
def test_the_program_ends_with_a_killed_test(lifecycle: Project) -> None:
    output = lifecycle.run("go", "test", "-run", "TestIsKilled", expect=1, BROKER_DATA=str(lifecycle.temporary))
    assert "signal: killed" in output
    lifecycle.assert_nothing_is_left()


def test_a_missing_or_old_program_fails_the_test_with_the_install_command(lifecycle: Project) -> None:
    lifecycle.run("go", "test", "-c", "-o", "tests")
    for program, problem in (
        (lifecycle.folder / "absent", "is missing.*absent"),
        (lifecycle.old_program, "too old.*no command 'kits'"),
    ):
        output = lifecycle.run("./tests", "-test.run", "TestPasses", expect=1, PYKBROKER=str(program))
        assert re.search(f"{problem}.*{re.escape(INSTALL_COMMAND)}.*PYKBROKER", output, re.DOTALL)


@pytest.mark.full
def test_a_run_uses_its_own_broker_and_no_result_of_another_run(lifecycle: Project) -> None:
    """The starts have the same URL, like the rounds of shaking. The second shows that the cache is in use."""
    lifecycle.write("pykbroker.toml", "[topics.found]")
    lifecycle.write("other.toml", "[topics.named]")
    test = "go test -v -run TestProject ."
    script = f"{test} && {test} && PYKBROKER_RUN_ID=next {test} && echo '[topics.edited]' >other.toml && {test}"
    output = lifecycle.run("pykbroker", "run", "--", "sh", "-c", script)
    assert ["(cached)" in line for line in output.splitlines() if line.startswith("ok")] == [False, True, False, False]
    assert re.findall("topics: (.*)", output)[-2:] == ["[found] [] [named]", "[found] [] [edited]"]
    assert f"pykbroker project: {lifecycle.folder / 'other.toml'}" in output
    assert len(lifecycle.started_pids()) == 1


@pytest.mark.full
def test_a_new_snapshot_outdates_the_cached_result(lifecycle: Project, snapshot: Path) -> None:
    lifecycle.copy(snapshot.parent)
    file, test = lifecycle.folder / snapshot.name, ("go", "test", "-run", "TestTraceInASnapshot", ".")
    assert ["(cached)" in lifecycle.run(*test) for _ in range(2)] == [False, True]
    file.write_text("another file")
    assert "is not a snapshot" in lifecycle.run(*test, expect=1)


@pytest.mark.full
def test_shaking_names_exactly_the_tests_with_planted_bugs(module: Project, package: Path) -> None:
    add_suite(module, package, "shop")
    command = ("--", "go", "test", "./...")
    left_out = [f"--shake-except={name}" for name in all_but(PLANTED_BUGS.values())]
    output = module.run("pykbroker", "run", "--shake", "--shake-report=report.json", *left_out, *command, expect=1)
    tests = json.loads((module.folder / "report.json").read_text("utf-8"))["tests"]
    assert {test["id"] for test in tests if test["verdict"] == "broke"} == set(PLANTED_BUGS)
    assert [test["verdict"] for test in tests if test["id"] not in PLANTED_BUGS] == ["passed"] * 3
    assert "sent mails to [ann ann bob bob]" in output

    [replay] = re.findall(r"^To replay it:  (.*write-unconfirmed.*)", output, re.MULTILINE)
    output = module.run("pykbroker", "run", *shlex.split(replay), *command, expect=1)
    assert re.findall(r"--- FAIL: (\S+)", output) == ["TestFirst", "TestFirst/it's_a_subtest"]


@pytest.mark.full
def test_the_loss_check_fails_only_the_careless_service(module: Project, package: Path) -> None:
    add_suite(module, package, "billing")
    assert module.check_losses("go", "test", ".", held=2) == ["example.com/shop.TestCareless"]
