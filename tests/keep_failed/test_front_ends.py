"""The options, as users give them. compat_tests/sdk/ has the tests for Java, Go and Node."""

import sys

import pytest

from pykbroker.cli.main import main
from tests.cli.test_run import CALL, started
from tests.keep_failed.saved import named_files, orders_in
from tests.testing.test_plugin import run  # noqa: F401  # a fixture

# ruff: noqa: F811

pytestmark = pytest.mark.slow
pytest_plugins = ["pytester"]
SUITE = """
import pytest
from pykbroker.testing import KafkaBroker

@pytest.fixture
def shared(kafka_session):
    yield kafka_session
    kafka_session.clear()

@pytest.fixture
def broken(kafka):
    kafka.produce("orders", "setup")
    raise OSError

@pytest.fixture
def late(kafka_session):
    yield
    raise OSError

def test_teardown(late):
    pass

def test_closed_earlier():
    KafkaBroker().start().close()
    assert False

def test_passes(kafka):
    kafka.produce("orders", "passes")

@pytest.mark.kafka(process=True)
def test_in_a_child(kafka, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    kafka.produce("orders", "child")
    assert False

def test_shared(shared):
    shared.produce("orders", "shared")
    assert False

def test_shared_afterwards(shared):
    assert shared.records("orders") == []

def test_indirect(request):
    request.getfixturevalue("kafka_session").produce("orders", "indirect")
    assert False

def test_setup(broken):
    pass

def test_block():
    with KafkaBroker() as kafka:
        kafka.produce("orders", "block")
        assert False

def test_caught():
    with pytest.raises(OSError), KafkaBroker():
        raise OSError

@pytest.mark.xfail
def test_expected(kafka):
    assert False
"""


def test_pytest_saves_the_kits_of_failed_tests_only(run, pytester):
    result = run(SUITE, "--kafka-keep-failed", "ann's kits", "--show-capture=no")
    result.assert_outcomes(passed=4, failed=5, errors=2, xfailed=1)
    files, folder = named_files(result.stdout.str()), pytester.path / "ann's kits"
    assert sorted(files) == sorted(folder.iterdir())
    assert {file.name.split("-")[-2]: orders_in(file) for file in files} == {
        "test_in_a_child": [b"child"],
        "test_shared": [b"shared"],
        "test_indirect": [b"indirect"],
        "test_setup": [b"setup"],
        "test_block": [b"block"],
        "test_closed_earlier": [],  # it may have used the shared kit too
    }
    assert {path.stat().st_mode & 0o077 for path in (folder, *files)} == {0}
    result.stdout.fnmatch_lines(["*_ test_closed_earlier _*", "No snapshot * closed before *", "*_ test_in_a_child _*"])
    result.stdout.fnmatch_lines(["pykbroker: saved 6 snapshots in *kits'"])


@pytest.mark.full
def test_the_workers_of_xdist_share_the_limit(run, pytester):
    suite = "import pytest\n@pytest.mark.parametrize('n', range(23))\ndef test_it(kafka_session, n): assert False"
    result = run(suite, "--kafka-keep-failed=kept", "-n2", "--tb=short")
    result.assert_outcomes(failed=23)
    assert sorted(named_files(result.stdout.str())) == sorted((pytester.path / "kept").iterdir())
    assert result.stdout.str().count("\nNo snapshot was saved, because this run already has 20.") == 3
    result.stdout.fnmatch_lines(["pykbroker: saved 20 snapshots in *kept, and left out 3 more"])


def test_a_failure_to_save_does_not_hide_the_failure_of_the_test(run, pytester):
    (pytester.path / "kept").touch()
    result = run("def test_it(kafka): assert 'tea' == 'coffee'", "--kafka-keep-failed=kept/sub")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["E * assert 'tea' == 'coffee'", "No snapshot could be saved in *kept*"])


@pytest.mark.parametrize("folder", ["", __file__], ids=["empty", "file"])
def test_an_empty_name_or_a_file_is_a_usage_error(folder, pytester, capsys):
    with pytest.raises(pytest.UsageError, match="is not a folder"):
        pytester.parseconfigure(f"--kafka-keep-failed={folder}")
    with pytest.raises(SystemExit, match="2"):
        main(["run", "--keep-failed", folder, "--", "true"])
    assert "is not a folder" in capsys.readouterr().err


@pytest.mark.parametrize("mode", ["--kafka-shake", "--kafka-loss-check"])
def test_shaking_ignores_the_option_of_pytest(mode, pytester):
    assert not pytester.parseconfigure(mode, "--kafka-keep-failed=kept").pluginmanager.has_plugin("kafka-keep-failed")


def test_shaking_rejects_the_option_of_run(capsys):
    with pytest.raises(SystemExit, match="2"):
        main(["run", "--loss-check", "--keep-failed=kept", "--", "true"])
    assert "--loss-check and --keep-failed exclude each other" in capsys.readouterr().err


def run_tests(tmp_path, outcomes, code, folder="kept"):
    """Runs a command that reports each outcome to a kit of its own, and returns the reports and the run's output."""
    script = f"""{CALL}
call("produce", topic="orders", value="own")
for outcome in {outcomes}:
    kit = "kits/" + call("kits", test="a test")["id"]
    call(kit + "/produce", topic="orders", value=str(outcome))
    if outcome:
        print(call(kit + "/test_result", test="a test", outcome=outcome)["report"])
    call(kit + "/clear")
sys.exit({code})
"""
    with started(tmp_path, "--keep-failed", folder, sys.executable, "-c", script, cwd=tmp_path) as process:
        output = process.communicate()
    assert process.returncode == code, output
    return output


def test_run_saves_the_kits_of_failed_tests_and_its_own_broker(tmp_path):
    reports, errors = run_tests(tmp_path, ["passed", "failed", "skipped", None], 3)
    [of_test], [own] = named_files(reports), named_files(errors)
    assert (orders_in(of_test), orders_in(own)) == ([b"failed"], [b"own"])
    assert sorted((tmp_path / "kept").iterdir()) == [of_test, own]
    assert "pykbroker run: saved 2 snapshots in " in errors
    assert "pykbroker run: did not save 1 open kit, " in errors


def test_run_counts_the_kits_that_pytest_saves(tmp_path):
    (tmp_path / "test_it.py").write_text("def test_it(kafka): assert not kafka.produce('orders', 'tea')")
    with started(tmp_path, "--keep-failed", "kept", sys.executable, "-m", "pytest", cwd=tmp_path) as process:
        report, errors = process.communicate()
    assert list(map(orders_in, named_files(report))) == [[b"tea"]]
    assert "pykbroker run: saved 2 snapshots in " in errors


def test_a_passing_run_writes_nothing(tmp_path):
    assert "snapshot" not in "".join(run_tests(tmp_path, ["passed"], 0))
    assert not (tmp_path / "kept").exists()


def test_run_keeps_the_exit_code_if_it_cannot_save(tmp_path):
    (tmp_path / "kept").touch()
    assert all("No snapshot could be saved in " in text for text in run_tests(tmp_path, ["failed"], 3, "kept/sub"))
