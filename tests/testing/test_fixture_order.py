"""With `pykbroker_env`, the broker runs for as long as the application's fixture, or pytest says why it does not."""

import pytest

pytestmark = pytest.mark.slow
pytest_plugins = ["pytester"]

APPLICATION = """
import os, socket
import pytest
from pykbroker.testing import kafka_fixture

def connect():
    socket.create_connection(tuple(os.environ["SERVERS"].split(":"))).close()

def application():
    connect()
    yield
    connect()
"""


@pytest.fixture
def run(pytester, monkeypatch):
    """Uses only options that pytest 7.0 has, because compat_tests/testing repeats these tests on that version."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")

    def run_modules(*options, **texts):
        pytester.makeini("[pytest]\npykbroker_env = SERVERS")
        pytester.makepyfile(**{name: APPLICATION + text for name, text in texts.items()})
        return pytester.runpytest_subprocess("-p", "pykbroker.testing.plugin", *options)

    return run_modules


def test_the_kit_starts_before_the_application_and_closes_after_it(run):
    test = "\n@pytest.mark.parametrize('case', [1, 2])\ndef test_it(app, case, kafka): pass"
    result = run(
        test_named="app = pytest.fixture(application, name='app')" + test,
        test_autouse="app = pytest.fixture(application, name='app', autouse=True)" + test,
        test_shared="app = pytest.fixture(application, name='app', scope='module')\nkafka = kafka_fixture()" + test,
        test_wrapped="app = pytest.fixture(application, name='app')\n@pytest.fixture\ndef kafka(kafka): yield" + test,
    )
    result.assert_outcomes(passed=8)
    result.stdout.no_fnmatch_line("*pykbroker notice*")


MARKER = """
@pytest.fixture(autouse={autouse})
def choice(request):
    request.node.add_marker(pytest.mark.kafka(topics=["orders"]))
"""
VARIABLE = """
@pytest.fixture(autouse={autouse})
def choice(monkeypatch):
    monkeypatch.setenv("PYKBROKER_PROJECT", "shop")
"""
DIRECTORY = """
@pytest.fixture(autouse={autouse})
def choice(monkeypatch):
    monkeypatch.chdir("shop")
"""
USES = """
@pytest.fixture
def app(choice):
    yield from application()

@pytest.mark.parametrize("case", [1, 2])
def test_alone(choice, kafka, case):
    assert list(kafka.topics()) == ["orders"]

def test_with_an_application(app, kafka):
    assert list(kafka.topics()) == ["orders"]

class TestOverridden:
    @pytest.fixture
    def kafka(self, kafka):
        kafka.create_topic("own")
        return kafka

    def test_it(self, app, kafka):
        assert sorted(kafka.topics()) == ["orders", "own"]
"""


@pytest.fixture
def projects(pytester, monkeypatch):
    """Makes PYKBROKER_PROJECT name the working directory, which has a project, as its folder `shop` has."""
    (pytester.path / "pykbroker.toml").write_text("", encoding="utf-8")
    (pytester.mkdir("shop") / "pykbroker.toml").write_text("[topics.orders]", encoding="utf-8")
    monkeypatch.setenv("PYKBROKER_PROJECT", ".")


@pytest.mark.usefixtures("projects")
def test_a_marker_or_project_that_an_earlier_fixture_chooses_applies(run):
    choices = {"marker": MARKER, "variable": VARIABLE, "directory": DIRECTORY}
    modules = {
        f"test_{name}_{autouse}": choice.format(autouse=autouse) + USES
        for name, choice in choices.items()
        for autouse in (True, False)
    }
    run(**modules).assert_outcomes(passed=4 * len(modules))


@pytest.mark.usefixtures("projects")
def test_other_changes_do_not_restart_the_kit(run):
    unrelated = """
from pykbroker.testing.running import RUNNING

@pytest.fixture
def app(monkeypatch, tmp_path):
    monkeypatch.setenv("DEBUG", "1")
    monkeypatch.chdir(tmp_path)
    yield list(RUNNING)
    connect()

def test_it(app, kafka):
    assert app == [kafka]
"""
    late = """
@pytest.fixture
def filled(kafka):
    kafka.create_topic("own")

def test_after_the_kit(tmp_path, kafka, choice):
    assert list(kafka.topics()) == []

def test_after_a_fixture_that_requests_the_kit(tmp_path, filled, choice, kafka):
    assert list(kafka.topics()) == ["own"]
"""
    shared = """
kafka = kafka_fixture()

@pytest.fixture(scope="module")
def choice(request):
    request.node.add_marker(pytest.mark.kafka(topics=["orders"]))

def test_first(kafka):
    kafka.create_topic("own")

def test_second(choice, kafka):
    assert list(kafka.topics()) == ["own"]
"""
    result = run(test_unrelated=unrelated, test_late=VARIABLE.format(autouse=False) + late, test_shared=shared)
    result.assert_outcomes(passed=5)


def test_a_named_project_may_be_missing_until_the_turn_of_the_kit(run, monkeypatch):
    monkeypatch.setenv("PYKBROKER_PROJECT", "pykbroker.toml")
    written = """
@pytest.fixture
def written(tmp_path):
    (tmp_path / "pykbroker.toml").write_text("[topics.orders]")
"""
    entered = """
@pytest.fixture
def entered(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)

def test_it(entered, written, kafka):
    assert list(kafka.topics()) == ["orders"]
"""
    named = """
@pytest.fixture(autouse=True, scope="module")
def without_project():
    del os.environ["PYKBROKER_PROJECT"]

@pytest.fixture
def named(monkeypatch, tmp_path):
    monkeypatch.setenv("PYKBROKER_PROJECT", str(tmp_path))

@pytest.fixture
def invalid(request):
    request.node.add_marker(pytest.mark.kafka(settings={"num.partitions": "many"}))

def test_named(named, written, kafka):
    assert list(kafka.topics()) == ["orders"]

def test_invalid(invalid, kafka): pass

def test_never_written(named, kafka): pass
"""
    result = run(test_1=written + entered, test_2=written + named)
    result.assert_outcomes(passed=2, errors=2)
    result.stdout.fnmatch_lines(["E *ConfigError*num.partitions*", "PYKBROKER_PROJECT: the project file * not exist"])


def test_a_failed_early_start_leaves_no_trace(run, pytester):
    (pytester.path / "pykbroker.toml").write_text("[topics.orders]\nrecords = 'orders.jsonl'", encoding="utf-8")
    module = """
from pathlib import Path

@pytest.fixture
def data():
    Path("orders.jsonl").write_text('{"id": 1}')
    yield
    Path("orders.jsonl").unlink()

@pytest.fixture
def other(monkeypatch, tmp_path):
    (tmp_path / "pykbroker.toml").write_text("[topics.bills]\\nrecords = 'bills.jsonl'")
    monkeypatch.setenv("PYKBROKER_PROJECT", str(tmp_path))

@pytest.fixture
def bills(other, tmp_path):
    (tmp_path / "bills.jsonl").write_text('{"id": 1}')

@pytest.fixture
def closing_app():
    yield
    connect()

app = pytest.fixture(application, name="app")

def test_generated(closing_app, data, app, kafka):
    assert len(kafka.records("orders")) == 1

def test_in_two_steps(data, bills, kafka):
    assert len(kafka.records("bills")) == 1

class TestOverridden:
    @pytest.fixture
    def orders(self):
        return Path("orders.jsonl").read_text()

    @pytest.fixture
    def kafka(self, orders, kafka):
        return kafka

    def test_it(self, closing_app, data, kafka): pass

def test_in_its_own_turn(tmp_path, kafka): pass

def test_not_reached(): pass
"""
    result = run(test_it=module)
    result.assert_outcomes(passed=3, errors=1)
    result.stdout.fnmatch_lines(["*setup of test_in_its_own_turn*", "*orders.jsonl*", "*fix the project file*"])


@pytest.mark.parametrize("process", [False, True])
def test_an_unused_kit_follows_the_files_of_its_project_and_still_closes_last(run, process):
    module = """
from pathlib import Path

@pytest.fixture(autouse=True)
def a_closing_app():
    yield
    connect()

@pytest.fixture
def write(request):
    for name, text in request.param.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)

PROJECT = "schemas = 'schemas'\\n[topics.bills]\\nrecords = 'bills.jsonl'"
STEPS = [
    ({"pykbroker.toml": "[topics.orders]"}, "orders", 0, None),
    ({"pykbroker.toml": PROJECT, "bills.jsonl": "1", "schemas/a-value.avsc": '"int"'}, "bills", 1, "a-value"),
    ({"bills.jsonl": "1\\n2"}, "bills", 2, "a-value"),
    ({"schemas/b-value.avsc": '"int"'}, "bills", 2, "b-value"),
]

@pytest.mark.parametrize("write, topic, records, subject", STEPS, indirect=["write"])
def test_it(write, kafka, topic, records, subject):
    assert topic in kafka.topics()
    assert len(kafka.records(topic)) == records
    assert subject is None or kafka.latest_schema(subject)
"""
    result = run(f"-opykbroker_process={process}", test_it=module)
    result.assert_outcomes(passed=4)
    result.stdout.no_fnmatch_line("*pykbroker notice*")


USED = """
from confluent_kafka import Producer

@pytest.fixture
def producer():
    producer = Producer({"bootstrap.servers": os.environ["SERVERS"]})
    producer.list_topics(timeout=30)
    return producer

@pytest.fixture
def seed(producer):
    producer.produce("seeded", b"tea")
    assert producer.flush(30) == 0
"""


@pytest.mark.usefixtures("projects")
def test_a_used_kit_keeps_its_project_and_a_notice_says_so(run):
    module = """
@pytest.fixture
def same(monkeypatch):
    monkeypatch.setenv("PYKBROKER_PROJECT", os.path.abspath("pykbroker.toml"))

@pytest.fixture
def holder(request):
    return request.getfixturevalue("kafka")

def test_same(seed, same, kafka):
    assert kafka.topics() == ["seeded"]

def test_client(seed, choice, kafka):
    assert kafka.topics() == ["seeded"]

def test_held(holder, choice, kafka):
    assert holder.topics() == []

class TestCall:
    @pytest.fixture
    def kafka(self, kafka):
        self.kit = kafka
        return kafka

    @pytest.fixture
    def caller(self):
        self.kit.create_topic("own")

    def test_it(self, caller, choice, kafka):
        assert kafka.topics() == ["own"]

class TestArgumentOfAnOverride:
    @pytest.fixture
    def kafka(self, kafka, seed):
        return kafka

    def test_it(self, choice, kafka):
        assert kafka.topics() == ["seeded"]
"""
    result = run(test_it=USED + VARIABLE.format(autouse=False) + module)
    result.assert_outcomes(passed=5)
    [notice] = (line for line in result.outlines if "pykbroker notice" in line)
    assert "test_client: the fixture `choice` has changed the project after the broker was used" in notice
    assert "`def kafka(choice, kafka): return kafka`" in notice
    result.stdout.no_fnmatch_line("pykbroker project: *shop*")


@pytest.mark.usefixtures("projects")
def test_the_project_changes_after_a_mere_connection_or_with_the_remedy(run):
    module = """
def test_connected(producer, choice, kafka):
    assert kafka.topics() == ["orders"]

class TestRemedy:
    @pytest.fixture
    def kafka(self, choice, kafka): return kafka

    def test_it(self, seed, choice, kafka):
        assert kafka.topics() == ["orders", "seeded"]
"""
    result = run(test_it=USED + VARIABLE.format(autouse=False) + module)
    result.assert_outcomes(passed=2)
    [line] = (line for line in result.outlines if line.startswith("pykbroker "))
    assert "shop" in line


@pytest.mark.usefixtures("projects")
def test_a_created_topic_or_a_cleared_environment_keeps_the_kit_unless_a_fixture_chooses_a_project(
    run, pytester, monkeypatch
):
    pytester.makefile(".toml", bills="[topics.bills]\nrecords = 'bills.jsonl'")
    pytester.makefile(".jsonl", bills="1")
    monkeypatch.setenv("PYKBROKER_PROJECT", "bills.toml")
    module = """
from pathlib import Path
from unittest.mock import patch

@pytest.fixture
def created():
    Producer({"bootstrap.servers": os.environ["SERVERS"]}).list_topics("own", timeout=30)

@pytest.fixture
def rewritten():
    Path("bills.jsonl").write_text("22")

@pytest.fixture
def cleared():
    with patch.dict(os.environ, {"SERVERS": os.environ["SERVERS"]}, clear=True):
        yield

@pytest.fixture
def unset(monkeypatch):
    monkeypatch.delenv("PYKBROKER_PROJECT")

def test_rewritten(created, rewritten, kafka):
    assert any(request.topics == ["own"] for request in kafka.requests())

def test_cleared(cleared, kafka):
    assert kafka.topics() == ["bills"]

def test_chosen(created, cleared, choice, kafka):
    assert kafka.topics() == ["orders"]

def test_unset(unset, kafka):
    assert kafka.topics() == []
"""
    result = run(test_it=USED + VARIABLE.format(autouse=False) + module)
    result.assert_outcomes(passed=4)
    [notice] = (line for line in result.outlines if "pykbroker notice" in line)
    assert "the fixture `rewritten` has changed the project" in notice


@pytest.mark.usefixtures("projects")
def test_an_override_may_reach_its_original_through_other_fixtures(run):
    module = """
@pytest.fixture
def app(choice):
    connect()
    yield "original"
    connect()

@pytest.fixture
def inner(app): return app + " inner"

@pytest.fixture
def outer(inner): return inner + " outer"

class TestOverridden:
    @pytest.fixture
    def app(self, inner, outer): return outer + " override"

    def test_it(self, app, kafka):
        assert (app, kafka.topics()) == ("original inner outer override", ["orders"])
"""
    run(test_it=VARIABLE.format(autouse=False) + module).assert_outcomes(passed=1)


def test_a_marker_restarts_a_used_kit_and_a_notice_says_so(run):
    module = """
def test_unused(choice, seed, kafka):
    assert kafka.topics() == ["orders", "seeded"]

def test_used(seed, choice, kafka):
    assert kafka.topics() == ["orders"]
"""
    result = run(test_it=USED + MARKER.format(autouse=False) + module)
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["pykbroker notice: *test_used: the fixture `choice` *marker*lost its data*"])


def test_no_kit_starts_if_a_parameter_replaces_the_fixture_that_requests_it(run):
    module = """
@pytest.fixture
def app(kafka): pass

def pytest_generate_tests(metafunc):
    metafunc.parametrize("app", ["fake"])

def test_it(tmp_path, app):
    with pytest.raises(ConnectionRefusedError):
        connect()
"""
    run(test_replaced=module).assert_outcomes(passed=1)


def test_an_application_with_a_wider_scope_is_named(run):
    consuming = """
from confluent_kafka import Consumer

@pytest.fixture(scope="module")
def service():
    yield Consumer({"bootstrap.servers": os.environ["SERVERS"], "group.id": "billing", "enable.auto.commit": False})

def test_without_a_member(service, kafka): pass

def test_with_a_member(service, kafka):
    service.subscribe([kafka.create_topic()])
    while not service.assignment():
        service.poll(0.1)
"""
    connecting = "app = pytest.fixture(application, name='app', scope='session')\ndef test_it(app, kafka): pass"
    without = "client = pytest.fixture(application, name='client')\ndef test_it(client): pass"
    result = run(test_consuming=consuming, test_connecting=connecting, test_without=without)
    result.assert_outcomes(passed=2, errors=2)
    result.stdout.fnmatch_lines(["No broker ran at the address*`client`*the argument `kafka`*"])
    result.stdout.fnmatch_lines(['*test_with_a_member: *consumers of billing*`service`*kafka_fixture(scope="module")*'])
    result.stdout.fnmatch_lines(['No broker ran yet. If the fixture `app` *kafka_fixture(scope="session")*'])
