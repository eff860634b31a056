"""Every front end that searches for pykbroker.toml ignores a file of another meaning, and shows a notice."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.kit_server.fresh_kits import FreshKits, KitHook, KitOptions
from pykbroker.workbench.kit_server.kit_projects import KitProjects
from pykbroker.workbench.project.location import FILE_NAME, PROJECT_VARIABLE, find_project
from tests.support.brokers import ROOT
from tests.support.http_broker import served

FOREIGN = b'port = 9092\n[client]\ntopics = ["a"]\n'


@pytest.fixture
def file(tmp_path, monkeypatch):
    """A foreign file in the parent of the working directory."""
    monkeypatch.delenv(PROJECT_VARIABLE, raising=False)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    (tmp_path / ".git").touch()
    (inner := tmp_path / "services" / "billing").mkdir(parents=True)
    monkeypatch.chdir(inner)
    (path := inner.parent / FILE_NAME).write_bytes(FOREIGN)
    return path


def notices_in(text, file):
    return text.count(f"pykbroker project: ignoring {file}, because ")


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (FOREIGN, "none of the keys"),
        (FOREIGN.decode().encode("utf-16"), "none of the keys"),
        (b"port: 9092\n# topics\n", "none of the keys"),
        (b'name = "caf\xe9"', "none of the keys"),
        (b"\x00\x01\xff\x00\xd8", "none of the keys"),
        (b"a = " + b"[" * 5000, "none of the keys"),
        (b"[topcis.orders]", "Did you mean topics instead of topcis?"),
        (b'Kafka-Version = "3.9"', "Did you mean kafka_version instead of Kafka-Version?"),
        (None, "it is a folder"),
    ],
    ids=lambda value: repr(value)[:30],
)
def test_the_search_continues_above_a_foreign_file(file, tmp_path, content, reason):
    file.unlink()
    file.mkdir() if content is None else file.write_bytes(content)
    lines = []
    assert find_project(notify=lines.append) is None
    assert [(notices_in(line, file), reason in line) for line in lines] == [(1, True)]
    (tmp_path / FILE_NAME).write_text("[topics.orders]")
    assert find_project() == str(tmp_path / FILE_NAME)


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"# nothing yet",
        b"port = 1\n[topics.orders]",
        b"[topics.orders",
        b"```toml\rschemas = schemas\r```",
        b'schemas = "caf\xe9"',
        b"\xef\xbb\xbf[settings]",
        "[service]".encode("utf-16"),
    ],
)
def test_a_file_that_may_be_a_project_ends_the_search(file, content):
    file.write_bytes(content)
    assert find_project(notify=pytest.fail) == str(file)


def test_an_unreadable_file_is_left_to_the_reader(file, monkeypatch):
    def deny(*_):
        raise PermissionError

    monkeypatch.setattr("pykbroker.workbench.project.foreign.open", deny, raising=False)  # root can read any file
    assert find_project(notify=pytest.fail) == str(file)


def test_a_named_file_is_not_ignored(file, monkeypatch):
    with pytest.raises(ConfigError, match="port: unknown key"):
        KafkaBroker(project=file).start()
    monkeypatch.setenv(PROJECT_VARIABLE, str(file.parent))  # as the image does for its mounted folder
    with pytest.raises(ConfigError, match="port: unknown key"):
        KafkaBroker(project=True).start()


def test_a_kafka_broker_logs_the_notice(file, caplog):
    with KafkaBroker(project=True) as kafka:
        assert kafka.topics() == []
    assert notices_in(caplog.text, file) == 1


@pytest.mark.parametrize("has_project", [False, True])
async def test_the_packages_for_java_go_and_node_get_the_notice_once(file, tmp_path, has_project):
    if has_project:
        (tmp_path / FILE_NAME).write_text("[topics.orders]")
    hook = KitHook(None)
    hook.projects = KitProjects(True)
    kits = FreshKits(hook)
    try:
        first, second = [(await kits.make(KitOptions(directory=os.getcwd()))).project for _ in range(2)]
    finally:
        await kits.close()
    assert (first.topics, notices_in("".join(first.notices), file)) == (["orders"] * has_project, 1)
    assert second == (first._replace(notices=[]) if has_project else None)


@pytest.mark.slow
def test_serve_logs_the_notice(file, capfd):
    with served(cwd=Path.cwd()) as broker:
        assert broker.call("topics") == []
    assert notices_in(capfd.readouterr().err, file) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        ("pykbroker", "run", "--", sys.executable, "-V"),
        ("pykbroker", "kits"),
        ("pytest", "-p", "pykbroker.testing.plugin", "-W", "error"),
        ("pytest", "-p", "pykbroker.testing.plugin", "-W", "error", "--kafka-shake"),
    ],
    ids=["run", "kits", "pytest", "shake"],
)
def test_a_command_succeeds_and_prints_the_notice_once(file, monkeypatch, arguments):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    Path("test_it.py").write_text(
        "import pytest\npytestmark = pytest.mark.kafka(shake=False)\ndef test_a(kafka): pass\ndef test_b(kafka): pass"
    )
    done = subprocess.run([sys.executable, "-m", *arguments], input="", capture_output=True, text=True)
    output = done.stdout + done.stderr
    assert (done.returncode, notices_in(output, file)) == (0, 1), output
