"""Checks for the pages that have no block to run. Each takes statements from its page and tries them."""

import asyncio
import re
import tomllib
from collections.abc import Callable
from contextlib import closing

import pytest
from aiokafka import AIOKafkaProducer
from confluent_kafka import Producer
from kafka import KafkaProducer

from compat_tests.manual.page import MANUAL
from compat_tests.manual.person import SECONDS, Person
from pykbroker.broker.config.errors import ConfigError
from pykbroker.image.schema_registry.variables import PREFIX, read_settings
from pykbroker.testing import KafkaBroker
from pykbroker.text.release_option import VERSION_VARIABLE
from tests.support.brokers import READY, ROOT
from tools import build_hook
from tools.bench.__main__ import ALL as BENCHMARKS


def containers(text: str, person: Person) -> None:
    """The page and its reference agree with the files that their commands use."""
    text += (MANUAL / "reference-image.md").read_text("utf-8")
    _check_image_files(text)
    dockerfile = (ROOT / "tools/image/Dockerfile").read_text()
    assert f"FROM {_find('the base image `(.+?)`', text)}\n" in dockerfile
    command, user = _find("The image runs `(.+?)`", text), _find(r"as user (\d+)", text)
    port = _find(r"exposes (\d+ and \d+)", text).replace(" and ", " ")
    assert {f"USER {user}", f"EXPOSE {port}"} <= set(dockerfile.splitlines())
    default = ROOT / "tools/image" / _find(r'CMD \["/opt/kafka/libs/(.+?)"\]', dockerfile)
    assert f"usual={command}\n" in default.read_text()


def systemd(text: str, person: Person) -> None:
    """The page agrees with the unit that it installs."""
    _check_image_files(text)
    unit = (ROOT / "tools/image/pykbroker.service").read_text()
    venv, data, settings = (
        _find(pattern, text) for pattern in (r"-m venv (\S+)", "keeps its data in `(.+?)`", "lines from `(.+?)`")
    )
    assert f"ExecStart={venv}/bin/pykbroker --data-dir {data}\n" in unit
    assert f"EnvironmentFile=-{settings}\n" in unit


def _check_image_files(text: str) -> None:
    files = set(re.findall(r"tools/image/[\w.]+\w", text))
    assert files
    assert [name for name in files if not (ROOT / name).is_file()] == []


def contributing(text: str) -> None:
    """Each file, test and identifier that the recipes name exists."""
    paths = set(re.findall(r"(?<!/)\b(?:pykbroker|protocol_specs|tools|tests|compat_tests)/[\w/.-]*[\w/]", text))
    assert [path for path in paths if not (ROOT / path).exists()] == []
    code = "\n".join((ROOT / path).read_text("utf-8") for path in paths if (ROOT / path).is_file())
    names = {*re.findall(r"`@?([A-Za-z_]+)(?:\(\))?`", text), *re.findall(r"::(\w+)", text)}
    assert len(names) > 10
    assert [name for name in names if not re.search(rf"\b{name}\b", code)] == []


def limits(text: str, person: Person) -> None:
    """The broker does not start with a setting that the page calls rejected."""
    refused = re.findall(r"`([a-z.]+\.class|[a-z.]+=true)`[^|\n]* rejected", text)
    assert refused
    for shown in refused:
        name, _, value = shown.partition("=")
        setting = f"{name}={value or 'com.example.Plugin'}"
        assert setting in _refusal(person, f"--set {setting}")  # an unknown name is reported without its value


def cluster(text: str, person: Person) -> None:
    """The page gives the largest number of local brokers."""
    most = int(_find(r"1 to (\d+) brokers", text))
    assert str(most) in _refusal(person, f"--brokers {most + 1}")


def _refusal(person: Person, options: str) -> str:
    """Returns the message of a broker that must exit with 2. One that starts exits with 0 at the end of its input."""
    person.run(["bash", "-c", f"true | pykbroker --ephemeral --port 0 --stop-with-stdin {options}; test $? = 2"])
    return person.printed


def environment(text: str, person: Person) -> None:
    """The page and the table of internal variables list exactly the PYKBROKER_* variables that the source names."""
    variable = re.compile(r"\bPYKBROKER_[A-Z_]*[A-Z]\b")
    source = "\n".join(path.read_text("utf-8") for path in (ROOT / "pykbroker").rglob("*.py"))
    source += f" {build_hook.VARIABLE}"
    internal = (ROOT / "tools/README.md").read_text("utf-8").partition("\n## Internal variables\n")[2]
    assert set(variable.findall(text + internal.partition("\n## ")[0])) == set(variable.findall(source))


def zookeeper(text: str, person: Person) -> None:
    """The image's source has each variable that the page names, as a variable or as a dotted setting."""
    source = "\n".join(path.read_text("utf-8") for path in (ROOT / "pykbroker" / "image").rglob("*.py"))
    known = f"{source} {VERSION_VARIABLE}".upper().replace(".", "_")
    names = re.findall(r"`([A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+)[`=]", text)
    assert names
    assert [name for name in names if name not in known] == []


def java_go_node(text: str, person: Person) -> None:
    """Each package reads the variables that the page names, and the command that they start ends with its input."""
    variables = set(re.findall(r"`(PYKBROKER\w*)`", text.partition("### Finding the broker")[2]))
    assert variables
    for language, pattern in (("java", "src/main/**/*.java"), ("go", "*.go"), ("node", "lib/*.js")):
        source = "\n".join(path.read_text("utf-8") for path in (ROOT / "pykbroker" / "sdk" / language).glob(pattern))
        assert variables <= set(re.findall(r"PYKBROKER\w*", source)), language
    person.run(["bash", "-c", "true | " + _find("for each test process, as `(.+?)`", text)])


def platforms(text: str, person: Person) -> None:
    """The oldest supported Python is the one that the package requires, and the files that the page names exist."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    assert project["requires-python"] == ">=" + _find(r"CPython ([0-9.]+) and", text)
    files = re.findall(r"`(tools/.+?)`", text)
    assert files
    assert [name for name in files if not (ROOT / name).is_file()] == []


def schema_container(text: str, person: Person) -> None:
    """The registry has the defaults that the reference gives, and rejects the variables that it calls rejected."""
    text += (MANUAL / "reference-registry.md").read_text("utf-8")
    broker = {f"{PREFIX}KAFKASTORE_BOOTSTRAP_SERVERS": "kafka:9092"}
    settings = read_settings(broker)
    for default in (settings.topic, settings.group, settings.init_timeout_ms, settings.session_timeout_ms):
        assert re.search(rf"\(default: `?{default}\b", text), default
    rejected = re.findall(r"`([A-Z_]+)=(\w+)`", text)
    assert rejected
    for name, value in rejected:
        with pytest.raises(ConfigError, match=name):
            read_settings(broker | {PREFIX + name: value})


def speed(text: str, person: Person) -> None:
    """The benchmarks that the figures come from exist, and so does the switch for machine code."""
    named = " ".join(re.findall(r"tools/dev\.py bench ([a-z ]+) --rounds", text)).split()
    assert named
    assert [name for name in named if name not in BENCHMARKS] == []
    value = _find(rf"{build_hook.VARIABLE}=(\w+) \S*pip ", text)
    assert build_hook.requested_build({build_hook.VARIABLE: value}) == "records"


def windows(text: str, person: Person) -> None:
    """The way to stop a broker from a program works; it is the same on every system."""
    option = _find("start it with `(.+?)` and close its standard input", text)
    program = f"""
from subprocess import PIPE, Popen
with Popen(["pykbroker", "--ephemeral", "--port", "0", {option!r}], stdin=PIPE, stdout=PIPE, text=True) as broker:
    try:
        assert broker.stdout.readline().startswith({READY!r})
        broker.communicate(timeout={SECONDS})
    finally:
        broker.kill()
assert broker.returncode == 0
"""
    person.run(["python3", "-c", program])


def works_with(text: str, person: Person) -> None:
    platforms(text, person)
    windows(text, person)
    python_clients(text)


def python_clients(text: str) -> None:
    """Each Python client of the page writes over TLS with a password, so neither is listed as not working."""
    assert not re.search("TLS|password|ACL|quota", text.split("## What doesn't")[1])
    clients = re.findall(r"^\| (confluent-kafka|kafka-python|aiokafka)\b", text, re.MULTILINE)
    with KafkaBroker(tls=True, users={"alice": "secret"}) as kafka:
        kafka.create_topic("clients")
        confluent = Producer(kafka.client_config())
        confluent.produce("clients", b"confluent-kafka")
        assert confluent.flush(SECONDS) == 0
        with closing(KafkaProducer(**kafka.client_kwargs())) as producer:
            producer.send("clients", b"kafka-python").get(SECONDS)
        asyncio.run(_send_with_aiokafka(kafka))
        assert sorted(record.text for record in kafka.records("clients")) == sorted(clients)


async def _send_with_aiokafka(kafka: KafkaBroker) -> None:
    async with AIOKafkaProducer(**kafka.client_kwargs()) as producer:
        await producer.send_and_wait("clients", b"aiokafka")


def _find(pattern: str, text: str) -> str:
    match = re.search(pattern, " ".join(text.split()))  # a statement may be wrapped
    assert match, f"the page no longer says {pattern!r}"
    return match[1]


CHECKS: dict[str, Callable[[str, Person], None]] = {
    "cluster": cluster,
    "containers": containers,
    "run": java_go_node,
    "limits": limits,
    "registry": schema_container,
    "running": systemd,
    "speed": speed,
    "variables": environment,
    "works-with": works_with,
    "zookeeper": zookeeper,
}
