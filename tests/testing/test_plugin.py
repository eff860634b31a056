"""The pytest plugin as users get it: loaded through its entry point, in a separate pytest run."""

import tomllib
from pathlib import Path

import pytest

from pykbroker.testing.shake.internals import explain

pytestmark = pytest.mark.slow

pytest_plugins = ["pytester"]
ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture
def run(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch):
    """Returns a function that runs pytest on the given module text, with the given arguments."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    [(name, module)] = project["entry-points"]["pytest11"].items()
    installed = pytester.mkdir("installed")
    about = installed / "pykbroker-0.1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: pykbroker\nVersion: 0.1.0\n")
    (about / "entry_points.txt").write_text(f"[pytest11]\n{name} = {module}\n")
    (about / "RECORD").write_text("pykbroker/__init__.py,,\n")
    monkeypatch.setenv("PYTHONPATH", f"{installed}:{ROOT}", prepend=":")

    def run_module(text: str, *arguments: str) -> pytest.RunResult:
        pytester.makepyfile(text)
        return pytester.runpytest_subprocess("-p", "no:cacheprovider", "--strict-markers", *arguments)

    return run_module


def test_a_run_without_kafka_loads_nothing(run) -> None:
    result = run(
        """
        import sys

        def test_one():
            ours = {name for name in sys.modules if name.startswith("pykbroker")}
            assert ours == {"pykbroker", "pykbroker.testing", "pykbroker.testing.plugin"}
            assert "trio" not in sys.modules
        """,
        *("-p", "no:trio", "-p", "no:anyio"),
    )
    result.assert_outcomes(passed=1)


def test_fixtures_have_their_scopes_and_markers_add_settings(run) -> None:
    result = run(
        """
        import sys
        import pytest
        from pykbroker.errors import KafkaError
        from pykbroker.testing import kafka_fixture

        pytestmark = pytest.mark.kafka(settings={"num.partitions": 3})
        other = kafka_fixture(settings={"num.partitions": 2})
        seen = []

        @pytest.mark.kafka
        def test_fresh(kafka, kafka_session, other):
            seen.extend((kafka, kafka_session, other))
            assert len({id(one) for one in seen}) == 3
            assert kafka.produce("topic", b"", partition=2).offset == 0

        @pytest.mark.kafka(settings={"message.max.bytes": 100})
        def test_marked(kafka, kafka_session, other):
            assert kafka is not seen[0]
            assert (kafka_session, other) == (seen[1], seen[2])
            assert not kafka.records("topic")
            with pytest.raises(KafkaError):
                kafka.produce("topic", b"x" * 100, partition=2)
            cached = sys.modules["pykbroker.broker.node.broker"].__spec__.cached
            assert cached.endswith(f"{sys.implementation.cache_tag}.pyc")

        def test_gone():
            with pytest.raises(RuntimeError, match="not running"):
                seen[0].records("topic")
        """
    )
    result.assert_outcomes(passed=3)


def test_the_topics_of_markers_and_fixtures_are_merged(run) -> None:
    result = run(
        """
        import pytest
        from pykbroker.testing import kafka_fixture

        pytestmark = pytest.mark.kafka(topics=["orders", "bills"])
        other = kafka_fixture(topics=["own"])

        @pytest.mark.kafka(topics={"orders": 3})
        def test_topics(kafka, other):
            assert {name: kafka.describe_topic(name).partitions for name in kafka.topics()} == {"bills": 1, "orders": 3}
            assert other.topics() == ["bills", "orders", "own"]
        """
    )
    result.assert_outcomes(passed=1)


def test_pykbroker_env_is_set_before_imports_and_fits_each_tests_broker(run, pytester) -> None:
    pytester.makeini("[pytest]\npykbroker_env = KAFKA_SERVERS ALSO")
    pytester.makeconftest("import os\nfound = os.environ['KAFKA_SERVERS'], os.environ['ALSO']")
    result = run(
        """
        import os
        import pytest
        from conftest import found

        @pytest.mark.parametrize("number", range(4))
        def test_address(kafka, number, kafka_session):
            assert found == (kafka.bootstrap_servers, kafka.bootstrap_servers)
            assert kafka_session.bootstrap_servers != kafka.bootstrap_servers
            print(f"<{found[0]} {os.environ['PYTEST_XDIST_WORKER']}>")
        """,
        *("-n", "2", "-rP"),
    )
    result.assert_outcomes(passed=4)
    found = {line for line in result.outlines if line.startswith("<127.0.0.1:")}
    assert len(found) == len({line.split()[0] for line in found}) == 2


def test_a_failed_test_shows_what_the_broker_saw(run) -> None:
    result = run(
        """
        def test_fails(kafka):
            kafka.produce("orders", 1)
            kafka.wait_for_records("orders", 2, timeout=0)

        def test_closes_and_fails(kafka):
            kafka.close()
            assert False

        def test_cluster(kafka_cluster):
            assert kafka_cluster.bootstrap_servers.count(",") == 2
        """
    )
    result.assert_outcomes(failed=2, passed=1)
    result.stdout.fnmatch_lines(["*orders has 1 of 2 records", "*What the broker saw (kafka)*", "*orders-0 0 to 1*"])
    result.stdout.no_fnmatch_line("*pykbroker/testing/*")


def test_the_kafka_fixture_of_an_earlier_plugin_wins_and_trio_may_be_broken(run, pytester: pytest.Pytester) -> None:
    pytester.makepyfile(trio="raise ImportError", own="import pytest\n@pytest.fixture\ndef kafka(): return 1")
    options = ("-p", "own", "--disable-plugin-autoload", "-p", "pykbroker")
    run("def test_one(kafka): assert kafka == 1", *options).assert_outcomes(passed=1)


def test_unknown_fixture_lists_fail_only_the_tests_that_would_get_the_wrong_fixture(run, pytester) -> None:
    pytester.makepyfile(
        earlier="""
        import pytest

        @pytest.fixture
        def kafka_cluster(): pass

        class Unsortable(list):
            sort = None

        @pytest.hookimpl(trylast=True)
        def pytest_sessionstart(session):
            lists = session._fixturemanager._arg2node2fixturedefs["kafka"]
            lists[session] = Unsortable(lists[session])
        """
    )
    result = run("def test_ours(kafka): pass\ndef test_theirs(kafka_cluster): pass", "-p", "earlier")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["*`kafka_cluster` of the plugin earlier*a private part that pytest *conftest.py."])


@pytest.mark.full
@pytest.mark.parametrize(
    ("change", "options", "part"),
    [
        ("del session.items[0]._fixtureinfo", (), "Function._fixtureinfo"),
        ("plugins['WorkerInteractor'].__name__ = 'Renamed'", ("-n", "1"), "WorkerInteractor.item_index"),
    ],
    ids=["pytest", "xdist"],
)
def test_a_missing_private_part_fails_only_the_test_with_a_mishap(run, pytester, change, options, part) -> None:
    pytester.makeconftest(
        f"""
        def pytest_collection_finish(session):
            plugins = {{type(each).__name__: type(each) for each in session.config.pluginmanager.get_plugins()}}
            session.items[0].setup = lambda: None  # today's pytest needs the part for this
            {change}
        """
    )
    result = run(
        """
        import pytest

        @pytest.mark.kafka(mishap="write-failed topic=orders")
        def test_replay(): pass

        def test_other(): pass
        """,
        *options,
    )
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines([f"mishap= needs {part}, a private part *Upgrade pykbroker*"])


def test_kafka_versions_names_the_private_part_that_it_misses(run) -> None:
    result = run(
        """
        def pytest_generate_tests(metafunc): del metafunc._arg2fixturedefs
        def test_one(): pass
        """,
        *("--kafka-versions", "3.9", "-p", "no:asyncio", "-p", "no:faker"),
    )
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*--kafka-versions needs Metafunc._arg2fixturedefs, a private part *"])


def test_a_finding_is_plain_text_without_pytests_traceback_classes(request, monkeypatch) -> None:
    call = pytest.CallInfo.from_call(lambda: 1 / 0, "call")
    report = pytest.TestReport.from_item_and_call(request.node, call)
    with monkeypatch.context() as patch:
        patch.delattr("_pytest._code.code.ReprEntryNative")
        explain(report, ["the cause"], "broke: ")
    assert report.longrepr.startswith("broke: ")
    assert "ZeroDivisionError" in report.longrepr
    assert report.longrepr.endswith("\nthe cause")
