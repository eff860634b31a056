"""The schema registry of real brokers, over HTTP."""

import json
import re
import subprocess
import sys
import threading
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest

from pykbroker.broker.security.scram import MECHANISMS
from pykbroker.cli.main import main
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    ScramCredentialUpsertion,
)
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.record.reader import iterate_records
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin import registry as running
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.records.schemas_topic import TailPosition, read_tail
from pykbroker.workbench.admin.records.sending import target_of
from pykbroker.workbench.admin.records.write import write_rows
from pykbroker.workbench.admin.topics import create_topic
from pykbroker.workbench.registry import compatibility
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.web.registry.loopback import serve_on_loopback
from tests.support.http_broker import COMMAND, Served, served
from tests.support.waiting import eventually
from tests.workbench.registry.memory import optional, record
from tests.workbench.registry.test_records import schema_record

pytestmark = pytest.mark.slow
USERS = {"admin": "secret", "alice": "secret"}  # the first is a super user
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
CONFLUENT = "application/vnd.schemaregistry.v1+json"


def send(url, request, body=None, **headers):
    """Returns the status and the JSON of the response to a request such as "GET /subjects"."""
    (method, path), parts = request.split(" "), urlsplit(url)
    with closing(HTTPConnection(parts.netloc, timeout=60)) as connection:
        headers = {"Content-Type": CONFLUENT} | {name.replace("_", "-"): text for name, text in headers.items()}
        connection.request(method, parts.path + path, None if body is None else json.dumps(body), headers)
        with connection.getresponse() as response:
            assert response.headers["Content-Type"] == CONFLUENT
            return response.status, json.load(response)


def register(url, subject, schema, **headers):
    """Registers a schema. Returns its id, or the error code."""
    _, body = send(url, f"POST /subjects/{subject}/versions", {"schema": schema}, **headers)
    return body.get("id", body.get("error_code"))


def basic(credentials):
    return f"Basic {b64encode(credentials.encode()).decode()}"


def timestamps(unit):
    return record({"name": "at", "type": {"type": "long", "logicalType": f"timestamp-{unit}"}})


def hazards(api):
    return [event["text"] for event in api.call("events") if event["rule"] == "schema_hazard"]


@pytest.fixture(scope="module")
def api():
    with served() as api:
        yield api


@pytest.fixture
def url(api):
    assert (
        main(["kafka-topics", "--bootstrap-server", api.bootstrap, "--delete", "--if-exists", "--topic=_schemas"]) == 0
    )
    eventually(lambda: api.ask("/api/describe_topic", {"topic": "_schemas"})[0] == 422)
    return f"{api.url}/registry"


@contextmanager
def kit(**options):
    """Yields a function that runs a coroutine function on a kit's cluster, and the URL of its registry."""
    with closing(ThreadLink(Options(**options))) as link:
        yield link.call, link.call(serve_on_loopback)


def ask(run, request, version=None):
    return run(lambda cluster: cluster.brokers.by_id[1].client.ask(request, version))


def test_only_the_first_write_creates_the_topic(api, url):
    assert send(url, "GET /subjects") == (200, [])
    assert register(url, "s", "{") == 42201
    assert api.ask("/api/describe_topic", {"topic": "_schemas"})[0] == 422
    assert register(url, "a%2Fb", '"int"') == 1
    topic = api.call("describe_topic", topic="_schemas")
    assert (topic["partitions"], topic["settings"]) == (1, {"cleanup.policy": "compact"})
    assert send(url, "GET /subjects") == (200, ["a/b"])
    assert send(url, "GET /schemas/ids/1/schema") == (200, "int")


def test_registry_is_empty_after_clear(api, url):
    assert register(url, "s", '"int"') == 1
    api.call("clear")
    assert send(url, "GET /subjects") == (200, [])
    assert register(url, "t", '"long"') == 2


def test_the_records_of_other_writers_are_read(api, url):
    karapace = b'{"subject":"k","version":1,"magic":1,"keytype":"SCHEMA"}', schema_record("k", 1, 9, '"long"')[1]
    for key, value in (schema_record("c", 1, 7, '"int"'), (b"broken", b"{"), karapace):
        api.call("produce", topic="_schemas", key=key.decode(), value=value.decode())
        assert send(url, "GET /subjects")[0] == 200
    assert [register(url, name, schema) for name, schema in (("c", '"int"'), ("k", '"long"'))] == [7, 9]
    assert register(url, "new", '"float"') == 10
    assert api.call("describe_topic", topic="_schemas")["settings"] == {"cleanup.policy": "compact"}


def test_a_topic_with_several_partitions_is_reported(api, url):
    api.call("create_topic", name="_schemas", partitions=2)
    status, body = send(url, "GET /subjects")
    assert (status, body["error_code"], "2 partitions" in body["message"]) == (500, 50001, True)
    [advice] = re.findall("`pykbroker (.*)`", body["message"])
    assert main(advice.replace("HOST:PORT", api.bootstrap).split()) == 0
    eventually(lambda: send(url, "GET /subjects") == (200, []))


def test_a_schema_must_fit_into_a_record(api, url):
    api.call("create_topic", name="_schemas", settings={"max.message.bytes": "500", "cleanup.policy": "compact"})
    assert register(url, "s", record("a" * 500)) == 42209
    for size, advice in ((500, "Raise that config"), (1_000_000, "Move some of its types")):
        assert advice in send(url, "POST /subjects/s/versions", {"schema": record("a" * size)})[1]["message"]
    assert register(url, "s", record("a")) == 1


def test_origin_host_type_and_size_checks_apply_to_the_registry(url):
    for headers, status in [
        ({"Origin": "http://example.invalid"}, 403),
        ({"Host": "example.invalid"}, 403),
        ({"Content_Type": "text/plain"}, 415),
        ({"Content_Length": str(2**30)}, 413),
    ]:
        response = send(url, "POST /subjects/s/versions", **headers)
        assert (response[0], response[1]["error_code"]) == (status, status)
    for kind in ("application/json; charset=utf-8", "application/octet-stream", "application/vnd.schemaregistry+json"):
        assert register(url, "s", '"int"', Content_Type=kind) == 1
    assert send(url, "GET /nothing") == (404, {"error_code": 404, "message": "HTTP 404 Not Found"})


def test_the_host_names_of_container_tools_are_accepted(url):
    for tool in ("container", "testcontainers", "minikube", "k3d", "lima", "orb", "rancher-desktop"):
        host = f"host.{tool}.internal:8081"
        assert send(url, "GET /subjects", Host=host)[0] == 200
        assert send(url, "GET /subjects", Host=host, Origin="http://example.invalid")[0] == 403
        assert send(url, "GET /subjects", Origin=f"http://{host}")[0] == 403
    for host in ("host.other.internal", "host.lima.internal.invalid", "my-host.orb.internal", "gateway.k3d.internal"):
        assert send(url, "GET /subjects", Host=host)[0] == 403


def test_an_unknown_host_is_logged_once(tmp_path):
    with (tmp_path / "log").open("w") as log, served(stderr=log) as api:
        hosts = ["host.docker.internal:9080", "0.0.0.0:9080", "kafka:9080", "kafka:9080", "other"]
        statuses = [send(f"{api.url}/registry", "GET /subjects", Host=host)[0] for host in hosts]
    assert statuses == [200, 200, 403, 403, 403]
    [line] = [line for line in (tmp_path / "log").read_text(encoding="utf-8").splitlines() if "Host" in line]
    assert ("'kafka:9080'" in line, "--http-token" in line) == (True, True)


def test_a_client_with_another_url_is_told_the_registrys(api, url):
    path = api.call("kits")["path"]
    with kit() as (_, own):
        for given, right in (
            (api.url, url),
            (f"{api.url}/api", url),
            (api.url + path, f"{api.url}{path}/registry"),
            (f"{own}/registry", own),
        ):
            for request in "POST /subjects/s/versions", "GET /schemas/ids/1":
                status, body = send(given, request)
                assert (status, body["error_code"], body["message"].split()[-1]) == (404, 404, right)
            assert register(right, "s", '"int"') == 1
    assert api.ask(path, method="DELETE")[0] < 300
    assert api.ask("/api/schemas/diff?name=s&old=1&new=1", method="GET")[0] == 200


def test_deleting_a_context_returns_no_content(api, url):
    with api.connect() as connection:
        connection.request("DELETE", "/registry/contexts/.unused")
        with connection.getresponse() as response:
            assert (response.status, response.read()) == (204, b"")


def test_a_fresh_kit_has_its_own_registry(api, url):
    path = api.call("kits", brokers=3)["path"]
    assert register(f"{api.url}{path}/registry", "s", '"int"') == 1
    assert api.ask(f"{path}/describe_topic", {"topic": "_schemas"})[1]["replicas"] == 3
    assert send(url, "GET /subjects") == (200, [])
    api.ask(path, method="DELETE")
    assert send(f"{api.url}{path}/registry", "GET /subjects")[1]["error_code"] == 404


def test_schemas_survive_compaction_and_a_kill(tmp_path):
    command = [
        *(word for word in COMMAND if word != "--ephemeral"),
        "--data-dir",
        str(tmp_path),
        "--registry-port",
        "0",
        "--set=log.cleaner.backoff.ms=50",
    ]

    @contextmanager
    def started():
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield Served(process), process.stdout.readline().removeprefix("pykbroker registry: ").strip()
            finally:
                process.kill()

    with started() as (api, url):
        assert [register(url, "s", record(optional(name))) for name in "abc"] == [1, 2, 3]
        for request in ("s/versions/1", "s/versions/1?permanent=true", "s/versions/2"):
            assert send(url, f"DELETE /subjects/{request}")[0] == 200
        with pytest.raises(Exception, match=r"must keep cleanup\.policy=compact"):
            api.call("topics/configure", name="_schemas", configs={"cleanup.policy": "delete"})
        api.call("topics/configure", name="_schemas", configs={"segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
        assert send(url, "PUT /config", {"compatibility": "FULL"})[0] == 200  # begins a new segment
        eventually(lambda: len(api.call("records", topic="_schemas")) < 7)
        assert register(url, "t", '"int"') == 4
        before = send(url, "GET /schemas?deleted=true")
    with started() as (api, url):
        assert (
            send(url, "GET /schemas?deleted=true") == send(f"{api.url}/registry", "GET /schemas?deleted=true") == before
        )
        assert register(url, "u", '"long"') == 5


def test_schema_ids_stay_unique_while_the_leader_is_killed():
    with served("--brokers", "3") as api, ThreadPoolExecutor(8) as pool:
        url = f"{api.url}/registry"

        def register_with_retries(number):
            results = (register(url, f"s{number}", record(f"f{number}")) for _ in range(20))
            return next(result for result in results if result not in (50001, 50002))

        ids = list(pool.map(register_with_retries, range(8)))
        assert api.call("describe_topic", topic="_schemas")["replicas"] == 3
        pending = pool.map(register_with_retries, range(8, 40))
        api.call("kill", id=api.call("leader", topic="_schemas", partition=0))
        ids += pending
        assert sorted(ids) == list(range(1, 41))
        stored = [json.loads(found["value"]) for found in api.call("records", topic="_schemas")]
        assert sorted((value["id"], value["subject"]) for value in stored) == sorted(
            (i, f"s{n}") for n, i in enumerate(ids)
        )

        assert [register(url, "orders-value", timestamps(unit)) for unit in ("millis", "micros")] == [41, 42]
        api.call("wait_for_event", rule="schema_hazard")


def test_changed_timestamp_unit_raises_a_schema_hazard_event(api, url):
    assert [register(url, "orders-value", timestamps(unit)) for unit in ("millis", "micros")] == [1, 2]
    [text] = hazards(api)
    assert text.startswith("Version 2 of subject orders-value was accepted")


def test_secured_registry_accepts_a_password_or_the_token():
    with served("--user", "alice:sécret:1", "--http-token", "token") as api:
        url = f"{api.url}/registry"
        for wrong in ("", basic("alice:wrong"), basic("bob:sécret:1"), basic("alice"), "Basic !", "Bearer wrong"):
            status, body = send(url, "GET /", Authorization=wrong)
            assert (status, body["error_code"]) == (401, 401)
        right = basic("alice:sécret:1")
        assert register(url, "s", '"int"', Authorization=right) == 1
        assert send(url, "GET /subjects", Authorization="Bearer token") == (200, ["s"])
        assert send(url, "DELETE /subjects/s", Authorization=right) == (200, [1])
        assert send(url, "GET /subjects", Authorization=right, Origin="http://example.invalid")[0] == 403
        assert api.ask("/api/topics", {}, {"Authorization": right})[0] == 401


def test_scram_user_can_authenticate_to_the_registry_of_a_kit():
    with kit(users={"alice": "secret"}) as (run, url):
        assert send(url, "GET /subjects", Authorization=basic("bob:other"))[0] == 401
        salted = MECHANISMS["SCRAM-SHA-512"].salted_password("other", b"salt", 4096)
        ask(
            run,
            AlterUserScramCredentialsRequest(upsertions=[ScramCredentialUpsertion("bob", 2, 4096, b"salt", salted)]),
        )
        assert send(url, "GET /subjects", Authorization=basic("bob:other")) == (200, [])
        assert send(url, "GET /subjects", Authorization=basic("bob:secret"))[0] == send(url, "GET /subjects")[0] == 401


def test_deleting_needs_an_acl_for_the_user_and_the_clients_host():
    with kit(users=USERS, settings=AUTHORIZER) as (run, url):
        alice = {"Authorization": basic("alice:secret")}
        assert register(url, "s", '"int"', **alice) == 1
        for host, status in (("192.0.2.1", 403), ("127.0.0.1", 200)):
            topic = ResourceType.TOPIC, "_schemas", PatternType.LITERAL
            acl = AclCreation(*topic, "User:alice", host, AclOperation.WRITE, AclPermissionType.ALLOW)
            assert ask(run, CreateAclsRequest(creations=[acl])).results[0].error_code == 0
            assert send(url, "DELETE /subjects/s", **alice)[0] == status


def test_a_client_without_credentials_is_anonymous_to_the_authorizer_of_a_kit():
    with kit(settings=AUTHORIZER) as (_, url):
        for headers in ({}, {"Authorization": basic("admin:guess")}):
            status, body = send(url, "PUT /mode", {"mode": "READONLY"}, **headers)
            assert (status, body["error_code"], body["message"].split()[0]) == (403, 40301, "User:ANONYMOUS")


def test_acls_apply_to_users_on_both_ports_and_not_to_the_token():
    [setting] = map("=".join, AUTHORIZER.items())
    users = [f"--user={name}:{password}" for name, password in USERS.items()]
    with served(*users, "--set", setting, "--http-token", "token", "--registry-port", "0") as api:
        for url in (f"{api.url}/registry", api.process.stdout.readline().split()[-1]):
            for header, status in ((basic("alice:secret"), 403), (basic("admin:secret"), 200), ("Bearer token", 200)):
                assert send(url, "PUT /config", {"compatibility": "NONE"}, Authorization=header)[0] == status


def test_the_acls_of_a_fresh_kit_apply_to_its_users(api):
    path = api.call("kits", users=USERS, settings=AUTHORIZER)["path"]
    url = f"{api.url}{path}/registry"
    assert register(url, "s", '"int"') == 1
    status, body = send(url, "DELETE /subjects/s", Authorization=basic("alice:secret"))
    assert (status, body["message"].split()[0]) == (403, "User:alice")
    assert send(url, "DELETE /subjects/s") == (200, [1])
    api.ask(path, method="DELETE")


def test_other_calls_do_not_wait_for_a_compatibility_check(monkeypatch):
    has_begun, may_end, problems = threading.Event(), threading.Event(), compatibility.problems

    def held(state, config, content, *arguments):
        if content.text == '"long"':
            has_begun.set()
            assert may_end.wait(60)
        return problems(state, config, content, *arguments)

    monkeypatch.setattr(compatibility, "problems", held)
    with kit() as (_, url), ThreadPoolExecutor() as pool:
        assert register(url, "slow", '"int"') == 1
        slow = pool.submit(register, url, "slow", '"long"')
        try:
            assert has_begun.wait(60)
            assert send(url, "GET /schemas/ids/1/schema") == (200, "int")
            assert send(url, "POST /subjects/slow", {"schema": '"int"'})[1]["id"] == 1
            assert register(url, "other", '"string"') == 2
            assert send(url, "GET /subjects") == (200, ["other", "slow"])
            assert not slow.done()
        finally:
            may_end.set()
        assert slow.result() == 3  # its first decision had the id 2


def test_concurrent_registrations_get_ids_of_their_own():
    with kit() as (_, url), ThreadPoolExecutor(12) as pool:
        ids = pool.map(lambda number: register(url, f"s{number}", record(f"f{number}")), range(24))
        assert sorted(ids) == list(range(1, 25))


def test_the_registry_is_read_only_while_another_one_runs():
    with kit(settings={"group.initial.rebalance.delay.ms": "0"}) as (run, url):
        assert register(url, "s", '"int"') == 1
        join = JoinGroupRequest(group_id="other", session_timeout_ms=300_000, rebalance_timeout_ms=1000)
        join.protocol_type, join.protocols = "sr", [JoinGroupRequestProtocol("v0", b"{}")]
        for _ in range(10_000):  # until the coordinator is loaded
            ask(run, FindCoordinatorRequest(key="other"), 3)
            if not (joined := ask(run, join, 3)).error_code:
                break
        status, body = send(url, "POST /subjects/t/versions", {"schema": '"long"'})
        assert (status, body["error_code"], "another registry" in body["message"]) == (422, 42205, True)
        assert (send(url, "GET /mode")[1], register(url, "s", '"int"')) == ({"mode": "READONLY"}, 1)
        ask(run, LeaveGroupRequest(group_id="other", member_id=joined.member_id), 2)
        assert register(url, "t", '"long"') == 2


def test_write_that_loses_a_race_with_another_writer_leaves_no_record():
    with kit() as (run, url):
        assert register(url, "s", '"int"') == 1

        async def overtake_next_write(cluster):
            async def overtake(topic, *_):
                cluster.before_write.remove(overtake)
                key, value = schema_record("t", 1, 2, '"float"')
                await write_rows(cluster, topic, [NewRecord(value, key)])

            cluster.before_write.append(overtake)

        run(overtake_next_write)
        assert "another client wrote" in send(url, "POST /subjects/t/versions", {"schema": '"long"'})[1]["message"]
        # A third record would have the key of the second, and replace it at the next compaction.
        assert run(lambda cluster: cluster.brokers.call_any(read_tail, TailPosition())).tail.log_end == 2
        assert send(url, "GET /schemas/ids/2/schema") == (200, "float")
        assert register(url, "u", '"long"') == 3


def test_without_a_leader_reads_work_and_writes_fail(monkeypatch):
    with kit(brokers=2) as (run, url):
        run(lambda cluster: create_topic(cluster, "_schemas", settings={"cleanup.policy": "compact"}))
        assert register(url, "s", '"int"') == 1
        [leader] = run(lambda cluster: cluster.brokers.call_any(target_of, "_schemas")).leaders
        run(lambda cluster: cluster.stop(leader))
        with monkeypatch.context() as patch:
            patch.setattr("pykbroker.workbench.registry.service_loop.STORE_TIMEOUT", 0)
            assert register(url, "t", '"long"') == 50002
        run(lambda cluster: cluster.stop())
        assert register(url, "t", '"long"') == 50001
        assert run(lambda cluster: cluster.part(running.built_in).by_subject("s")).schema.text == '"int"'
        run(lambda cluster: cluster.start())
        assert register(url, "t", '"long"') == 2


def test_registry_imports_neither_the_web_api_nor_a_schema_format():
    code = "import sys, pykbroker.workbench.kit_server.site, pykbroker.workbench.admin.registry; print(*sys.modules)"
    loaded = set(subprocess.check_output([sys.executable, "-c", code], text=True).split())
    lazy = (f"pykbroker.workbench.{name}" for name in ("web.api", "schemas.avro", "schemas.protobuf"))
    assert not loaded & {"pykbroker.testing", *lazy}


def test_the_registry_port_works_without_the_http_port():
    command = [*COMMAND, "--http-port", "off", "--registry-port", "0", "--brokers", "1", "--stop-with-stdin"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        _, line = process.stdout.readline(), process.stdout.readline()
        url = line.removeprefix("pykbroker registry: ").strip()
        assert register(url, "s", '"int"') == 1
        assert send(url, "GET /", Host="example.invalid")[0] == 403
        assert send(url, "GET /api/topics")[0] == 404
        process.communicate(timeout=60)


def test_the_first_read_fails_without_a_leader_instead_of_returning_no_subjects(monkeypatch):
    with kit(brokers=2) as (run, url):
        run(lambda cluster: create_topic(cluster, "_schemas", settings={"cleanup.policy": "compact"}))
        stored = [NewRecord(value, key) for key, value in [schema_record("s", 1, 1, '"int"')]]
        run(lambda cluster: write_rows(cluster, "_schemas", stored))
        target = run(lambda cluster: cluster.brokers.call_any(target_of, "_schemas"))
        run(lambda cluster: cluster.stop(target.leaders[0]))
        with monkeypatch.context() as patch:
            patch.setattr("pykbroker.workbench.registry.service_loop.STORE_TIMEOUT", 0.1)
            status, body = send(url, "GET /subjects")
        assert (status, "it has no leader" in body["message"]) == (500, True)
        run(lambda cluster: cluster.start())
        assert send(url, "GET /subjects") == (200, ["s"])


def test_the_local_client_reads_a_response_whose_records_are_in_a_file():
    with kit() as (run, url):
        assert register(url, "s", record(*(f"field{number}" for number in range(5000)))) == 1
        topics = [FetchTopic("_schemas", partitions=[FetchPartition(partition=0, partition_max_bytes=1 << 20)])]
        [topic] = ask(run, FetchRequest(topics=topics), 12).responses
        [stored] = iterate_records(topic.partitions[0].records, 0)
        assert b"field4999" in stored.value
