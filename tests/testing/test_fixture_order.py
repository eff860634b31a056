"""With `pykbroker_env`, the broker runs for as long as the application's fixture, or pytest says why it does not."""

import re
from textwrap import indent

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
    """Uses only options that pytest 7.3 has, because compat_tests/testing repeats these tests on that version."""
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
REWRITTEN = """
@pytest.fixture(autouse={autouse})
def choice():
    with open("pykbroker.toml", "w") as file:
        file.write("[topics.orders]")
    yield
    open("pykbroker.toml", "w").close()
"""
USES = """
@pytest.fixture
def app(choice):
    yield from application()

def test_it(app, kafka):
    assert "orders" in kafka.topics()
"""


@pytest.fixture
def projects(pytester, monkeypatch):
    """Makes PYKBROKER_PROJECT name the working directory, which has a project, as its folder `shop` has."""
    (pytester.path / "pykbroker.toml").write_text("", encoding="utf-8")
    (pytester.mkdir("shop") / "pykbroker.toml").write_text("[topics.orders]", encoding="utf-8")
    monkeypatch.setenv("PYKBROKER_PROJECT", ".")


def advised_code(result):
    """Returns the code that each failure advises, by the name of its test."""
    reports = re.split(r"^_+ (?:ERROR at setup of )?(\S+) _+$", result.stdout.str(), flags=re.MULTILINE)
    code = re.compile(r"^(@pytest.fixture.*\n)?def kafka\(.*", re.MULTILINE)
    return {name: code.search(text)[0] for name, text in zip(reports[1::2], reports[2::2], strict=True)}


@pytest.mark.usefixtures("projects")
def test_a_late_marker_or_project_fails_the_test_until_the_advised_code_is_pasted(run):
    choices = {"marker": MARKER, "variable": VARIABLE, "directory": DIRECTORY, "rewritten": REWRITTEN}
    modules = {
        f"test_{name}_{autouse}": choice.format(autouse=autouse) + USES.replace("_it", f"_{name}_{autouse}")
        for name, choice in choices.items()
        for autouse in (True, False)
    }
    result = run(**modules)
    result.assert_outcomes(errors=len(modules))
    result.stdout.fnmatch_lines(["The fixture `choice` changed the project*", "The fixture `choice` added a `kafka` *"])
    code = advised_code(result)
    assert set(code.values()) == {"@pytest.fixture\ndef kafka(choice, kafka): return kafka"}
    run(**{name: text + code[name] for name, text in modules.items()}).assert_outcomes(passed=len(modules))


@pytest.mark.usefixtures("projects")
def test_the_advised_code_fits_a_class_an_override_and_a_test_that_fails_earlier(run):
    choices = MARKER.format(autouse=False).replace("choice", "marker") + VARIABLE.format(autouse=False)
    in_class = """
class TestIt:
    def test_class(self, marker, choice, kafka):
        assert kafka.topics() == ["orders"]
"""
    overridden = """
@pytest.fixture
def kafka(tmp_path, kafka):
    kafka.create_topic("own")
    return kafka

def test_overridden(choice, kafka):
    assert kafka.topics() == ["orders", "own"]
"""
    failing = """
@pytest.fixture
def app(choice, kafka):
    assert kafka.topics() == ["orders"]

def test_failing(app): pass
"""
    result = run(test_1=choices + in_class, test_2=choices + overridden, test_3=choices + failing)
    result.assert_outcomes(errors=3)
    code = advised_code(result)
    assert code["TestIt.test_class"].endswith("def kafka(self, marker, choice, kafka): return kafka")
    result = run(
        test_1=choices + in_class + indent(code["TestIt.test_class"], "    "),
        test_2=choices + overridden.replace("def kafka(tmp_path, kafka):", code["test_overridden"]),
        test_3=choices + failing + code["test_failing"],
    )
    result.assert_outcomes(passed=3)


@pytest.mark.parametrize("process", [False, True])
def test_records_and_schemas_must_be_written_before_the_broker_starts(run, pytester, process):
    pytester.makefile(".toml", pykbroker="schemas = 'schemas'\n[topics.bills]\nrecords = 'bills.jsonl'")
    pytester.makefile(".jsonl", bills="1")
    (pytester.mkdir("schemas") / "a-value.avsc").write_text('"int"', encoding="utf-8")
    module = """
from pathlib import Path

@pytest.fixture
def write(request):
    Path(request.param[0]).write_text(request.param[1])

FILES = [("schemas/notes.txt", "unrelated"), ("bills.jsonl", "1\\n2"), ("schemas/b-value.avsc", '"int"')]

@pytest.mark.parametrize("write", FILES, indirect=True, ids=["notes", "records", "schema"])
def test_it(write, kafka): pass
"""
    result = run(f"-opykbroker_process={process}", test_it=module)
    result.assert_outcomes(passed=1, errors=2)
    assert list(advised_code(result)) == ["test_it[records]", "test_it[schema]"]


def test_a_broker_that_lacks_a_file_names_the_fixture_that_has_not_run(run, pytester):
    pytester.makefile(".toml", pykbroker="[topics.orders]\nrecords = 'orders.jsonl'")
    module = """
@pytest.fixture
def data():
    with open("orders.jsonl", "w") as file:
        file.write("1")

def test_it(data, kafka):
    assert len(kafka.records("orders")) == 1
"""
    result = run(test_it=module)
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*orders.jsonl*", "*If the fixture `data` prepares*", "*fix the project file*"])
    run(test_it=module + advised_code(result)["test_it"]).assert_outcomes(passed=1)


def test_a_marker_that_cannot_come_before_the_broker_fails_the_test(run):
    module = """
@pytest.fixture
def app(request, kafka):
    request.node.add_marker(pytest.mark.kafka(topics=["orders"]))

def test_fixture(app): pass

def test_body(request, kafka):
    request.node.add_marker(pytest.mark.kafka(topics=["orders"]))

def test_not_for_the_broker(request, kafka):
    request.node.add_marker(pytest.mark.kafka(shake=False))
"""
    result = run(test_it=module)
    result.assert_outcomes(passed=1, failed=1, errors=1)
    result.stdout.fnmatch_lines(["The fixture `app` added *above the test*", "The test added *above the test*"])


def test_a_late_mishap_fails_the_test_in_any_order(run):
    module = """
@pytest.fixture
def late(request):
    request.node.add_marker(pytest.mark.kafka(mishap="write-failed"))

def test_after(late, kafka): pass

class TestBefore:
    @pytest.fixture
    def kafka(self, late, kafka): return kafka

    def test_before(self, kafka): pass
"""
    result = run(test_it=module)
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(["A `kafka` marker with mishap= *above the test*"] * 2)


def test_a_broker_from_getfixturevalue_misses_no_marker(run):
    module = """
@pytest.fixture
def broker(request):
    return request.getfixturevalue("kafka")

def test_it(broker, choice):
    assert broker.topics() == ["orders"]
""" + MARKER.format(autouse=False)
    result = run(test_it=module)
    result.assert_outcomes(errors=1)
    run(test_it=module + advised_code(result)["test_it"]).assert_outcomes(passed=1)


def test_a_marker_may_precede_getfixturevalue_but_not_follow_it(run):
    module = """
def test_before(request):
    request.applymarker(pytest.mark.kafka(topics=["orders"]))
    assert request.getfixturevalue("kafka").topics() == ["orders"]

@pytest.fixture
def broker(request):
    return request.getfixturevalue("kafka")

@pytest.fixture
def late(broker, request):
    request.applymarker(pytest.mark.kafka(topics=["orders"]))

def test_after(late): pass
"""
    result = run(test_it=module)
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["The fixture `late` added *above the test*"])


def test_a_shared_broker_fails_each_test_with_the_late_fixture(run, pytester):
    pytester.makeconftest("from pykbroker.testing import kafka_fixture\nkafka = kafka_fixture()")
    narrow = MARKER.format(autouse=False)
    wide = narrow.replace("autouse=False", 'scope="module"')
    tests = """
def test_without(kafka): pass

def test_unrelated(choice): pass

@pytest.mark.parametrize("case", [1, 2])
def test_with(choice, kafka, case):
    assert kafka.topics() == ["orders"]
"""
    result = run(test_narrow=narrow + tests, test_wide=wide + tests)
    result.assert_outcomes(passed=4, errors=4)
    report = result.stdout.str().partition("short test summary")[0]  # in CI, the summary repeats whole messages
    assert sum('scope="module", and' in line for line in report.splitlines() if line.startswith("With")) == 2
    [code] = set(advised_code(result).values())
    run(test_narrow="", test_wide=wide + tests + code).assert_outcomes(passed=4)


@pytest.mark.usefixtures("projects")
def test_a_fixture_that_chooses_no_other_project_for_the_broker_fails_no_test(run):
    module = """
from unittest.mock import patch

@pytest.fixture
def left(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)

@pytest.fixture
def cleared():
    with patch.dict(os.environ, clear=True):
        yield

@pytest.fixture
def same(monkeypatch):
    monkeypatch.setenv("PYKBROKER_PROJECT", os.path.abspath("pykbroker.toml"))

@pytest.fixture
def filled(kafka):
    kafka.create_topic("own")

@pytest.fixture
def for_a_command(filled, monkeypatch):
    monkeypatch.setenv("PYKBROKER_PROJECT", os.path.abspath("shop"))

def test_left(left, kafka): pass

def test_cleared(cleared, left, kafka): pass

def test_same(same, kafka): pass

def test_for_a_command(for_a_command, left): pass

def test_in_the_body(kafka, monkeypatch):
    monkeypatch.setenv("PYKBROKER_PROJECT", "shop")

@pytest.mark.kafka(project=False)
def test_without_a_project(choice, kafka): pass
"""
    shared = module.partition("@pytest.mark.kafka")[0] + "kafka = kafka_fixture()"
    run(test_own=VARIABLE.format(autouse=False) + module, test_shared=shared).assert_outcomes(passed=11)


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
