"""pykbroker clone writes nothing if a part of the source fails. With --no-strict it reports each omission."""

import json
from copy import copy
from functools import partial
from pathlib import Path
from urllib.parse import unquote, urlencode

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.client.clone import checking, cluster, command
from pykbroker.cli.client.clone.topics import TopicCopy
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.schemas import rest
from pykbroker.protocol.messages import delete_records
from pykbroker.protocol.messages.fetch import FetchResponse
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import topic_watch
from pykbroker.workbench.client.connection import Connection
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.rest import decide
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.registry.transfer.calls import in_memory
from tests.support.scripted_http import reply, scripted

pytestmark = pytest.mark.own_broker
FILE = Path("copy/pykbroker.toml")


@pytest.fixture
def shop(kit, monkeypatch):
    monkeypatch.setattr(topic_watch, "DELETED_AFTER_SECONDS", 0.05)
    for topic in ("bad", "good"):
        for letter in "abc":
            kit.produce(topic, f"{topic}-{letter}")
    return kit


def cloned(cli, options="--records 2"):
    """Returns the number of records, and the text of each omission by name."""
    report = cli.json(f"clone copy -y --no-strict {options}")
    omissions = [note for note in report["notes"] if note["is_omission"]]
    return report["records"], {name: note["text"] for note in omissions for name in note["names"] or [""]}


def before(monkeypatch, owner, name, action):
    function = getattr(owner, name)

    def patched(*arguments):
        action()
        return function(*arguments)

    monkeypatch.setattr(owner, name, patched)


def test_a_healthy_broker_with_a_project_passes_strict(cli, shop):
    shop.register_schema("good-value", '"int"')
    shop.register_schema("other", '"long"')
    cli(f"clone copy --records 2 --strict --topics '[f,g]ood' --registry {shop.schema_registry_url}")
    with KafkaBroker(project=FILE, brokers=2) as clone:
        clone.create_topic("safe", replicas=2, settings={"min.insync.replicas": "2"})
        clone.produce("__pykbroker_project", "ended", key="a load")  # only a broker with lasting data writes it
        cli.address = clone.bootstrap_servers
        assert cli.json("clone second --records 2 --strict")["topics"] == 2
        assert "__pykbroker_project" not in cli("topics")
        assert "__pykbroker_project" in cli("topics --all")
        assert cli("consume __pykbroker_project -e")


def files():
    return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}


def test_a_partial_clone_replaces_nothing_unless_it_is_accepted(cli, shop):
    cli("clone copy --records 2")
    whole = files()
    shop.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED", topic="bad")
    for folder in ("copy", "new/folder"):
        message = cli(f"clone {folder} --records 2 -y", expect=1).splitlines()[-1]
        assert "incomplete. Not allowed: records (TOPIC_AUTHORIZATION_FAILED): bad" in message
        assert ("--no-strict" in message, files()) == (True, whole)
    cli("clone copy --records 2 -y --no-strict")
    assert [name for name, topic in read_project(FILE).topics.items() if topic.records] == ["good"]


def test_a_cluster_without_a_registry_is_cloned_but_replaces_no_schemas(cli, shop):
    shop.produce("framed", b"\0\0\0\0\1a")
    with scripted(registry_of(["framed-value"], lambda _: None)) as (url, _):
        cli(f"clone copy --records 1 --registry {url}")
    whole = files()
    assert "the schemas that the former clone has" in cli("clone copy --records 1 -y", expect=1)
    assert files() == whole
    assert cli.json("clone other --records 1")["records"] == 3


@pytest.mark.parametrize("api", ["DescribeConfigs", "ListOffsets", "Fetch"])
def test_a_lasting_error_concerns_only_its_topic(cli, shop, api):
    shop.fail(api, "UNKNOWN_SERVER_ERROR", topic="bad")
    records, omissions = cloned(cli)
    assert (records, list(omissions)) == (4 if api == "DescribeConfigs" else 2, ["bad"])
    assert "UNKNOWN_SERVER_ERROR" in omissions["bad"]


def test_temporary_errors_are_retried(cli, shop):
    shop.fail("Metadata", "LEADER_NOT_AVAILABLE", topic="bad", times=2)
    for api in ("DescribeConfigs", "ListOffsets", "Fetch"):
        shop.fail(api, "UNKNOWN_SERVER_ERROR", topic="bad", times=1)
        shop.fail(api, "NOT_LEADER_OR_FOLLOWER", topic="bad", times=2)
        shop.disconnect(api, times=1)
    assert cloned(cli) == (4, {})


@pytest.mark.parametrize(("owner", "step"), [(cluster, "topic_configs"), (TopicCopy, "add_records")])
def test_a_topic_that_is_deleted_meanwhile_is_noted(cli, shop, monkeypatch, owner, step):
    before(monkeypatch, owner, step, partial(shop.delete_topic, "bad"))
    records, omissions = cloned(cli)
    assert (records, list(omissions)) == (2, ["bad"])
    assert "deleted during the clone" in omissions["bad"]


def test_records_that_are_deleted_meanwhile_are_noted(cli, shop, monkeypatch):
    def delete():
        topic = delete_records.DeleteRecordsTopic("bad", [delete_records.DeleteRecordsPartition(0, 2)])
        with Kafka([cli.address], {}, 60) as kafka:
            kafka.send(delete_records.DeleteRecordsRequest([topic], 60_000))

    before(monkeypatch, TopicCopy, "add_records", delete)
    assert cloned(cli) == (3, {"bad": "some records (deleted during the clone)"})


def test_a_damaged_batch_is_skipped(cli, shop, monkeypatch):
    receive = Connection.receive

    def damaging(self):
        response = receive(self)
        for topic in response.responses if isinstance(response, FetchResponse) else ():
            for entry in topic.partitions:
                entry.records = bytes(entry.records or b"").replace(b"bad-b", b"bad-x")
        return response

    monkeypatch.setattr(Connection, "receive", damaging)
    assert "checksum" in cli("consume bad -e", expect=1)
    assert cloned(cli, "--records 3") == (5, {"bad": "some records (batches that are damaged or cannot be decoded)"})


def test_what_would_stop_the_start_is_left_out(cli, shop, monkeypatch):
    shop.create_topic("odd", settings={"segment.ms": "9000", "segment.jitter.ms": "7"})
    for subject in ("first", "rejected", "third"):
        shop.register_schema(subject, json.dumps({"type": "fixed", "name": subject, "size": 1}))
    prepare = checking.prepare

    def strict(project, *arguments, **options):
        has_schema = project.schemas and any(project.schemas.glob("rejected*"))
        for name, topic in project.topics.items():
            if (name == "bad" and topic.records) or "segment.ms" in topic.config:
                raise ConfigError("no")
        if has_schema:
            raise ConfigError("no")
        return prepare(project, *arguments, **options)

    monkeypatch.setattr(checking, "prepare", strict)
    records, omissions = cloned(cli)
    parts = {name: text.partition(",")[0] for name, text in omissions.items()}
    assert (records, parts) == (2, {"bad": "records", "odd": "segment.ms", "rejected": "version 1"})
    assert read_project(FILE).topics["odd"].config == {"segment.jitter.ms": "7"}
    assert sorted(path.name for path in FILE.parent.glob("cloned/*/*") if path.suffix != ".lock") == [
        "first-v1.avsc",
        "good.kafka",
        "third-v1.avsc",
    ]


def registry_of(subjects, fault):
    """Returns a script for a registry. `fault` gets each request first, and may return a response."""
    state = State()
    for number, subject in enumerate(subjects):
        schema = json.dumps({"type": "fixed", "name": "F", "size": number + 1})
        in_memory(state)("POST", f"/subjects/{subject}/versions", {"schema": schema})

    def respond(request):
        try:
            return fault(request) or reply(decide(state, "GET", request.path, urlencode(request.fields)).body)
        except RegistryError as error:
            return reply(error.body, error.status)

    return respond


@pytest.fixture
def waits(monkeypatch):
    """Collects the waits before the retries of registry requests, which then take no time."""
    seconds = []
    monkeypatch.setattr("pykbroker.cli.schemas.sources.Client", partial(rest.Client, sleep=seconds.append))
    return seconds


def test_failing_subjects_are_noted_and_cost_one_wait_together(cli, waits):
    broken = [f"s{number:02}" for number in range(0, 20, 2)]
    faults = {f"/subjects/{subject}/versions/1": reply(b"down", 503) for subject in broken}
    faults["/subjects/s01/versions"] = reply({"message": "Forbidden"}, 403)
    faults["/subjects/s03/versions"] = reply({"no": "list"})
    faults["/subjects/s05/versions"] = reply({"error_code": 40401, "message": "not found"}, 404)
    faults["/config/s07"] = reply(b"<html>", 500)
    numbers = iter(range(10_000))

    def fault(request):
        return reply(b"", 429) if next(numbers) % 7 == 6 else faults.get(unquote(request.path))

    with scripted(registry_of([f"s{number:02}" for number in range(20)], fault)) as (url, _):
        _, omissions = cloned(cli, f"--registry {url}")
    assert sorted(omissions) == sorted([*broken, "s01", "s03", "s05", "s07"])
    assert omissions["s07"].startswith("the compatibility levels")
    assert len(list(FILE.parent.glob("cloned/schemas/*.avsc"))) == 7
    assert sum(waits) < 20


@pytest.mark.usefixtures("waits")
def test_a_registry_that_is_gone_ends_the_clone(cli):
    paths = []

    def fault(request):
        paths.append(request.path)
        return reply(b"", 503) if "/subjects/b/versions" in paths else None

    with scripted(registry_of("abc", fault)) as (url, _):
        assert "HTTP 503" in cli(f"clone copy --registry {url}", expect=1)
    assert not FILE.exists()


def test_a_list_of_subjects_that_may_be_cut_fails_strict(cli, monkeypatch):
    monkeypatch.setattr("pykbroker.cli.schemas.paging._USUAL_CUT_LENGTH", 2)
    with scripted(registry_of("abc", lambda request: request.path == "/subjects" and reply(["a", "b"]))) as (url, _):
        assert "may be incomplete" in cli(f"clone copy --strict --registry {url}", expect=1).splitlines()[-1]


@pytest.mark.parametrize(("ignores_case", "declared"), [(False, ["Good", "bad", "good"]), (True, ["Good", "bad"])])
def test_topics_that_differ_only_in_case_are_reported(cli, shop, monkeypatch, ignores_case, declared):
    listed_topics = cluster.listed_topics

    def with_twin(kafka):  # the source cannot store both topics if this machine ignores case
        listed = listed_topics(kafka)
        (twin := copy(listed["good"])).name = "Good"
        return {"Good": twin} | listed

    monkeypatch.setattr(cluster, "listed_topics", with_twin)
    monkeypatch.setattr(cluster, "topic_configs", lambda _, topics, __: {topic.name: {} for topic in topics})
    monkeypatch.setattr(command, "is_another_name", lambda *_: ignores_case)
    cli("clone copy", int(ignores_case))
    assert "only in case" in cli.remarks
    cli("clone copy -y --no-strict")
    assert sorted(read_project(FILE).topics) == declared
