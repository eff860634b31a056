"""The calls of the REST API, without a broker."""

import json

import pytest

from pykbroker.workbench.registry.rest import RawSchema, path_of
from pykbroker.workbench.schemas.base import MAX_REFERENCE_DEPTH, MAX_SCHEMA_LENGTH
from tests.workbench.registry.memory import Memory, optional, record, reference

A, AB, ABC = record("a"), record("a", optional("b")), record("a", optional("b"), optional("c"))
INNER, OUTER = record("x", name="Inner"), record({"name": "inner", "type": "Inner"})


@pytest.fixture
def api():
    registry = Memory()
    assert [registry.register("s", schema) for schema in (A, AB)] == [1, 2]
    return registry


def test_same_canonical_schema_has_one_id_in_all_subjects(api):
    assert api.register("s", json.dumps(json.loads(A), indent=2, sort_keys=True)) == 1
    assert len(api.log) == 2
    assert api.register("t", AB) == 2
    assert api("GET /schemas/ids/2/versions") == [{"subject": "s", "version": 2}, {"subject": "t", "version": 1}]
    assert api("GET /schemas/ids/2/subjects") == ["s", "t"]
    assert api("GET /schemas/ids/1?fetchMaxId=True").items() >= {"schema": A, "schemaType": "AVRO", "maxId": 2}.items()


def test_read_endpoints_return_the_registered_schemas(api):
    latest = api("GET /subjects/s/versions/latest")
    assert latest.items() >= {"subject": "s", "version": 2, "id": 2, "schema": AB}.items()
    assert latest == api("GET /subjects/s/versions/-1") == api("POST /subjects/s", {"schema": AB, "other": 1})
    assert latest == api(f"GET /schemas/guids/{latest['guid']}") == api("GET /schemas?latestOnly=true")[0]
    for text in api("GET /subjects/s/versions/1/schema"), api("GET /schemas/ids/1/schema"):
        assert (type(text), text) == (RawSchema, A)
    assert api("GET /subjects/s/versions?offset=1&limit=5&deleted_only=True") == [2]
    assert api("GET /") == {}
    assert api("GET /schemas/types") == ["JSON", "PROTOBUF", "AVRO"]
    assert api("GET /associations/resources/-/orders?resourceType=topic") == []
    assert api("GET /v1/metadata/id")["scope"]["clusters"]["kafka-cluster"] == "cluster"
    assert api("GET /v1/metadata/version")["version"]


@pytest.mark.parametrize(
    ("call", "body", "code"),
    [
        ("GET /nothing", None, 404),
        ("PUT /subjects", None, 405),
        ("GET /subjects/%ff/versions", None, 400),
        ("GET /subjects?limit=x", None, 400),
        ("GET /subjects/t/versions", None, 40401),
        ("GET /subjects/t/versions/1", None, 40401),
        ("GET /subjects/s/versions/3", None, 40402),
        ("GET /subjects/s/versions/0", None, 42202),
        ("GET /subjects/s/versions/2147483648", None, 42202),
        ("GET /schemas/ids/3", None, 40403),
        ("GET /schemas/ids/x", None, 404),
        ("GET /schemas/guids/x", None, 40403),
        ("POST /subjects/t", {"schema": A}, 40401),
        ("POST /subjects/s", {"schema": ABC}, 40403),
        ("POST /subjects/s", {"schema": "{"}, 42201),
        ("POST /subjects/s/versions", b"{", 400),
        ("POST /subjects/s/versions", b"[" * 100_000, 400),
        ("POST /subjects/s/versions", b"", 422),
        ("POST /subjects/s/versions", {}, 42201),
        ("POST /subjects/s/versions", {"schema": {}}, 400),
        ("POST /subjects/s/versions", {"schema": A, "schemaType": "XML"}, 42201),
        ("POST /subjects/s/versions", {"schema": A, "references": [{}]}, 42201),
        ("POST /subjects/s/versions", {"schema": A, "metadata": {"tags": []}}, 400),
        ("POST /subjects/s/versions", {"schema": A, "ruleSet": {"domainRules": [{}]}}, 42210),
        ("POST /subjects/s/versions", {"schema": ABC, "id": 9}, 42205),
        ("POST /subjects/s/versions", {"schema": ABC, "version": 9}, 42201),
        ("POST /subjects/s/versions", {"schema": " " * (MAX_SCHEMA_LENGTH + 1)}, 42209),
        ("POST /subjects/t/versions", {"schema": record({"name": "a", "type": "int", "default": "x"})}, 42201),
        ("POST /subjects/a%00/versions", {"schema": A}, 42208),
        ("POST /compatibility/subjects/s/versions/3", {"schema": A}, 40402),
        ("POST /compatibility/subjects/s/versions", {"schema": "{"}, 42201),
        ("DELETE /subjects/t", None, 40401),
        ("DELETE /subjects/s?permanent=true", None, 40405),
        ("DELETE /subjects/s/versions/1?permanent=true", None, 40407),
        ("DELETE /subjects/s/versions/3", None, 40402),
        ("GET /config/s", None, 40408),
        ("DELETE /config/s", None, 40401),
        ("PUT /config", {"compatibility": "SOME"}, 42203),
        ("GET /mode/s", None, 40409),
        ("PUT /mode", {"mode": "SOME"}, 42204),
        ("PUT /mode/s", {"mode": "IMPORT"}, 42205),
    ],
    ids=lambda value: str(value)[:40],
)
def test_invalid_request_returns_its_error_code_and_writes_nothing(api, call, body, code):
    assert api.error(call, body) == code


def test_subject_may_contain_any_characters(api):
    path = path_of("subjects", "a/b: ü%.proto", "versions")
    assert api(f"POST {path}", {"schema": A})["id"] == 1
    assert api("GET /subjects?subjectPrefix=a%2F") == ["a/b: ü%.proto"]


def test_soft_and_permanent_deletion(api):
    assert api("DELETE /subjects/s/versions/latest") == 2
    assert api.error("DELETE /subjects/s/versions/2") == 40406
    assert api.error("GET /subjects/s/versions/2") == 40402
    assert api("GET /schemas/ids/2")["schema"] == api("GET /subjects/s/versions/2?deleted=true")["schema"] == AB
    assert api("GET /subjects/s/versions?deletedOnly=true") == [2]
    assert api.register("s", AB) == 2
    assert api("GET /subjects/s/versions?deleted=true") == [1, 3]

    api("PUT /config/s", {"compatibility": "FULL"})
    assert api("DELETE /subjects/s") == [1, 3]
    assert api.error("DELETE /subjects/s") == 40404
    assert (api("GET /subjects"), api("GET /subjects?deleted=true")) == ([], ["s"])
    assert api("POST /subjects/s?deleted=true", {"schema": A})["version"] == 1
    assert api("DELETE /subjects/s?permanent=true") == [1, 3]
    assert (api.error("GET /schemas/ids/1"), api.error("GET /config/s")) == (40403, 40408)
    assert api("POST /subjects/s/versions", {"schema": A}).items() >= {"id": 3, "version": 1}.items()


@pytest.mark.parametrize(
    ("level", "accepted"),
    [
        ("NONE", "abcd"),
        ("BACKWARD", "bcd"),
        ("BACKWARD_TRANSITIVE", "cd"),
        ("FORWARD", "abd"),
        ("FORWARD_TRANSITIVE", "ab"),
        ("FULL", "bd"),
        ("FULL_TRANSITIVE", ""),
    ],
)
def test_each_compatibility_level_accepts_the_expected_changes(level, accepted):
    candidates = {
        "a": record("a", "b", "c", "new"),
        "b": record("a", "b", "c"),
        "c": record(),
        "d": record(optional("b"), optional("c"), optional("z"), {"name": "y", "type": "int", "default": 1}),
    }
    api = Memory()
    api.register("s", record("a", "c"))
    api("PUT /config", {"compatibility": "NONE"})
    api.register("s", record(optional("a"), "b", optional("c")))
    assert api("PUT /config/s", {"compatibility": level.lower()}) == {"compatibility": level}
    verdicts = {n: api("POST /compatibility/subjects/s/versions", {"schema": s}) for n, s in candidates.items()}
    assert "".join(name for name, verdict in verdicts.items() if verdict["is_compatible"]) == accepted
    for name, schema in candidates.items():
        assert Memory(api.log).register("s", schema) == (3 if name in accepted else 40901)


def test_a_rejection_names_the_field_and_both_versions(api):
    body = {"schema": record("a", "price")}
    message = api("POST /subjects/s/versions", body)["message"]
    for part in ('subject "s"', "price", "version 2", "the new schema", "default", "BACKWARD"):
        assert part.lower() in message.lower()
    assert "version 1" in api("POST /compatibility/subjects/s/versions/1?verbose=true", body)["messages"][0]
    assert api("POST /compatibility/subjects/t/versions/latest", body) == {"is_compatible": True}
    assert (
        "different schema type" in api("POST /subjects/s/versions", {"schema": "{}", "schemaType": "JSON"})["message"]
    )


def test_changed_timestamp_unit_is_reported_as_a_hazard():
    api = Memory()
    for unit in ("millis", "micros"):
        api.register("s", record({"name": "at", "type": {"type": "long", "logicalType": f"timestamp-{unit}"}}))
    assert [hazard[:3] for hazard in api.hazards] == [("s", 1, 2)]


def test_subject_config_falls_back_to_the_global_config(api):
    assert api("GET /config") == api("GET /config/s?defaultToGlobal=true") == {"compatibilityLevel": "BACKWARD"}
    api("PUT /config", {"compatibility": "FULL"})
    api("PUT /config/s", {"normalize": True})
    assert api("GET /config/s") == api("DELETE /config/s") == {"compatibilityLevel": "FULL", "normalize": True}
    assert api("DELETE /config") == {"compatibilityLevel": "FULL"}
    assert api("GET /config") == {"compatibilityLevel": "BACKWARD"}


def test_normalization_ignores_the_order_of_properties():
    api, first, second = Memory(), '{"type":"string","b":1,"a":2}', '{"type":"string","a":2,"b":1}'
    api.register("s", first, schemaType="JSON")
    assert api.error("POST /subjects/s", {"schema": second, "schemaType": "JSON"}) == 40403
    assert api("POST /subjects/s?normalize=true", {"schema": second, "schemaType": "JSON"})["id"] == 1
    api("PUT /config/t", {"normalize": True})
    assert api.register("t", first) == api.register("t", second) == 2


@pytest.mark.parametrize("mode", ["IMPORT", "READONLY", "READONLY_OVERRIDE"])
@pytest.mark.parametrize(
    ("path", "subject"),
    [
        ("/mode", "t"),
        ("/mode/t", "t"),
        ("/mode/shop%2Forder.proto", "shop%2Forder.proto"),
        ("/mode/:.prod:", ":.prod:s"),
        ("/mode/:.__GLOBAL:", "t"),
    ],
)
def test_a_rejected_write_names_the_request_that_ends_the_mode(api, mode, path, subject):
    api(f"PUT {path}?force=true", {"mode": mode})
    assert api(f"POST /subjects/{subject}/versions", {"schema": A})["message"].endswith(f"READWRITE with PUT {path}")
    api(f"PUT {path}", {"mode": "READWRITE"})
    assert api.register(subject, A) == 1


def test_a_rejected_id_names_a_request_that_works_if_other_subjects_exist(api):
    assert api("POST /subjects/t/versions", {"schema": ABC, "id": 50})["message"].endswith("IMPORT with PUT /mode/t")
    api("PUT /mode/t", {"mode": "IMPORT"})
    assert api.register("t", ABC, id=50) == 50


def test_readonly_and_import_modes_restrict_writes(api):
    assert api("GET /mode") == {"mode": "READWRITE"}
    api("PUT /mode", {"mode": "READONLY"})
    assert (api.register("s", A), api.register("s", ABC), api.error("DELETE /subjects/s")) == (1, 42205, 42205)
    api("PUT /mode/t", {"mode": "IMPORT"})
    assert api.register("t", ABC) == api.register("t", ABC, id=1) == 42205
    assert api.register("t", ABC, id=777, version=5) == api.register("t", ABC, id=777, version=5) == 777
    assert api.register("t", '"int"', id=700, version=2) == 700
    assert api.register("t", '"long"', id=701, version=2) == 42205
    assert api("GET /subjects/t/versions") == [2, 5]
    assert (api("DELETE /mode/t"), api("DELETE /mode")) == ({"mode": "IMPORT"}, {"mode": "READONLY"})
    assert api.register("u", '"long"') == 778


def test_references_must_exist_and_block_deletion():
    api = Memory()
    assert api.register("outer", OUTER, references=[reference("Inner", "inner")]) == 42201
    api.register("inner", INNER)
    assert api.register("outer", OUTER, references=[reference("Inner", "inner", -1)]) == 2
    assert api("GET /schemas/ids/2")["references"] == [reference("Inner", "inner")]
    assert api("GET /subjects/inner/versions/1/referencedby") == [2]
    assert api.error("DELETE /subjects/inner") == api.error("DELETE /subjects/inner/versions/1") == 42206
    assert api("DELETE /subjects/outer") == api("DELETE /subjects/inner") == [1]
    assert api.error("DELETE /subjects/inner?permanent=true") == 42206
    assert api.state.by_id(2).schema.text == OUTER
    assert api.register("other", OUTER, references=[reference("Inner", "inner")]) == 42201


@pytest.mark.slow
def test_shared_references_are_accepted_up_to_the_depth_limit():
    api, ids = Memory(), []
    for level in range(MAX_REFERENCE_DEPTH + 1):
        below = [f"R{number}" for number in range(max(0, level - 2), level)]
        schema = record(*({"name": name, "type": name} for name in below), name=f"R{level}")
        ids.append(api.register(f"R{level}", schema, references=[reference(name, name) for name in below]))
    assert ids == [*range(1, MAX_REFERENCE_DEPTH + 1), 42201]
    assert Memory(api.log).state.by_id(MAX_REFERENCE_DEPTH).subject == f"R{MAX_REFERENCE_DEPTH - 1}"


def test_each_context_has_its_own_ids_and_references(api):
    assert api.register(":.c:inner", INNER) == 1
    body = {"schema": OUTER, "references": [reference("Inner", "inner")]}
    assert api("POST /contexts/.c/subjects/outer/versions", body)["id"] == 2
    assert api("GET /contexts") == [".", ".c"]
    assert api("GET /subjects") == [":.c:inner", ":.c:outer", "s"]
    assert api("GET /contexts/.c/subjects") == api("GET /subjects?subjectPrefix=:.c:") == [":.c:inner", ":.c:outer"]
    for call in ("/contexts/.c/schemas/ids/2", "/schemas/ids/2?subject=:.c:", "/schemas/ids/2?subject=outer"):
        assert api(f"GET {call}")["schema"] == OUTER
    assert api("GET /schemas/ids/2")["schema"] == api("GET /subjects/:.:s/versions/2")["schema"] == AB
    api("PUT /contexts/.c/config", {"compatibility": "NONE"})
    assert (api.register(":.c:inner", '"int"'), api.register("s", '"int"')) == (3, 40901)


def test_metadata_and_rules_are_kept_and_inherited():
    api, rule = Memory(), {"name": "check", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "true"}
    contract = {"metadata": {"properties": {"major": "1"}}, "ruleSet": {"domainRules": [rule | {"disabled": False}]}}
    assert api.register("s", A, **contract) == api.register("s", A) == 1
    assert api.register("plain", A) == 2
    assert api.register("s", AB) == api.register("s", AB) == 3
    assert api.compacted()("GET /subjects/s/versions/2").items() >= contract.items()
    api("PUT /config/s", {"compatibilityGroup": "major"})
    assert api.register("s", '"int"', metadata={"properties": {"major": "2"}}) == 4
    assert api("GET /subjects/s/metadata?key=major&value=1")["version"] == 2
    assert api.error("GET /subjects/s/metadata?key=major&value=3") == 40403


def test_a_version_in_the_request_becomes_a_property(api):
    assert api.register("s", ABC, version=3) == api.register("s", ABC, version=-1) == api.register("s", ABC) == 3
    assert api("GET /subjects/s/versions/latest")["metadata"] == {"properties": {"confluent:version": "3"}}


@pytest.mark.slow
def test_protobuf_is_translated_to_and_from_descriptors():
    api = Memory()
    assert api.register("p", 'syntax = "proto3"; message M { int32 a = 1; }', schemaType="PROTOBUF") == 1
    serialized = api("GET /schemas/ids/1?format=serialized")["schema"]
    assert "message" not in serialized
    assert api.register("p", serialized, schemaType="PROTOBUF") == 1


def test_import_mode_erases_the_deleted_versions_of_its_context_only(api):
    assert api.register(":.other:s", A) == 1
    assert api.error("PUT /mode/:.other:", {"mode": "IMPORT"}) == 42205
    api("DELETE /subjects/:.other:s")
    assert api("PUT /mode/:.other:", {"mode": "IMPORT"}) == {"mode": "IMPORT"}
    assert api.error("GET /subjects/:.other:s/versions?deleted=true") == 40401
    assert api("GET /subjects/s/versions") == [1, 2]


def test_a_json_schema_ignores_the_format_parameter(api):
    schema_id = api.register("j", '{"type":"string"}', schemaType="JSON")
    assert api(f"GET /schemas/ids/{schema_id}?format=resolved")["schema"] == '{"type":"string"}'
