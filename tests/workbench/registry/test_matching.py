"""Which version a look-up or a registration finds, and which new schemas are rejected."""

import json

import pytest

from tests.workbench.registry.memory import Memory, optional, record, reference

A, AB = record("a"), record("a", optional("b"))
INNER, OUTER = record("x", name="Inner"), record({"name": "inner", "type": "Inner"})
RULES = {"domainRules": [{"name": "r", "type": "CEL"}]}


def properties(name, value):
    return {"properties": {f"confluent:{name}": str(value)}}


def found(api, **members):
    response = api("POST /subjects/s", {"schema": A, **members})
    return response.get("version", response.get("error_code"))


@pytest.mark.parametrize("query", ["", "?normalize=true"])
def test_an_avro_schema_with_references_is_found_by_its_whole_text(query):
    api, whole = Memory(), record({"name": "inner", "type": json.loads(INNER)})
    api.register("inner", INNER)
    assert api.register("s", OUTER, references=[reference("Inner", "inner", "1")]) == 2
    for path in ("/subjects/s", "/subjects/s/versions"):
        assert api(f"POST {path}{query}", {"schema": whole})["references"] == [reference("Inner", "inner")]
    assert len(api.log) == 2
    documented = record({"name": "inner", "type": json.loads(INNER) | {"doc": "other"}})
    assert api.error(f"POST /subjects/s{query}", {"schema": documented}) == 40403


def test_other_references_make_another_version():
    api = Memory()
    assert api.register("inner", INNER) == api.register("twin", INNER)
    assert [api.register("s", OUTER, references=[reference("Inner", name)]) for name in ("inner", "twin")] == [2, 3]


def test_the_order_of_avro_properties_makes_no_new_version():
    api = Memory()
    assert api.register("s", '{"type":"string","b":1,"a":2}') == api.register("s", '{"type":"string","a":2,"b":1}') == 1


def test_either_side_of_a_look_up_may_lack_confluent_version():
    api = Memory()
    assert [api.register("s", A), api.register("s", A, version="2"), api.register("s", A, version=-1)] == [1, 2, 2]
    assert [found(api, metadata=properties("version", number)) for number in (1, 2, 3)] == [1, 2, 40403]
    assert found(api) == 1
    api("DELETE /subjects/s/versions/1")
    api.register("s", AB, metadata={"properties": {"k": "v"}})
    assert found(api) == api.register("s", A) == 2


def test_a_look_up_prefers_the_inherited_rules_to_empty_ones():
    api = Memory()
    assert [api.register("s", A, ruleSet={}), found(api), api.register("s", "", ruleSet=RULES)] == [1, 1, 2]
    assert [found(api), found(api, ruleSet={})] == [2, 1]


def test_default_metadata_applies_to_a_schema_that_is_registered_again():
    api = Memory()
    api.register("s", A)
    api("PUT /config", {"defaultMetadata": {"properties": {"owner": "shop"}}})
    assert [api.register("s", A), api.register("s", A)] == [2, 2]


@pytest.mark.parametrize("namespace", ["my-shop.orders", "a..b", "a.", "a.1", "a b"])
def test_an_invalid_namespace_is_rejected_only_if_validation_is_requested(namespace):
    api, inner = Memory(), {"type": "fixed", "size": 1, "name": f"{namespace}.F"}
    schemas = json.dumps(json.loads(A) | {"namespace": namespace}), record({"name": "f", "type": inner})
    api("PUT /config", {"validateNewSchemas": True})
    for schema in schemas:
        assert Memory().register("s", schema) == 1
        assert api.register("s", schema) == 42201
        assert api.error("POST /compatibility/subjects/s/versions", {"schema": schema}) == 42201
    api("PUT /config", {"validateNewSchemas": False})
    assert api.register("s", schemas[0]) == 1


@pytest.mark.parametrize(
    ("schema_type", "schema"),
    [("AVRO", A), ("JSON", '{"properties":{"a":{}}}'), ("PROTOBUF", "message M { optional int32 a = 1; }")],
)
def test_validate_fields_protects_reserved_fields(schema_type, schema):
    def register(subject, reserved):
        return api.register(subject, schema, schemaType=schema_type, metadata=properties("reserved", reserved))

    api = Memory()
    assert register("before", "a") == 1
    api("PUT /config", {"validateFields": True, "compatibility": "NONE"})
    assert [register("s", reserved) for reserved in ("x, a", "x", "y", "x,y")] == [40901, 2, 40901, 3]


def test_validate_fields_rejects_a_missing_import_and_a_property_with_two_dollars():
    api = Memory()
    api.register("a", "message A {}", schemaType="PROTOBUF")
    api("PUT /config/strict", {"validateFields": True})
    proto = {"schemaType": "PROTOBUF", "references": [reference("a.proto", "a")]}
    text = "message B { optional A a = 1; }"
    assert api.register("strict", '{"properties":{"$$a":{}}}', schemaType="JSON") == 42201
    assert [api.register("strict", text, **proto), api.register("lax", text, **proto)] == [42201, 2]
    assert api.register("strict", f'import "a.proto"; {text}', **proto) == 3


def test_an_import_is_not_normalized_and_finds_one_that_was():
    api, body = Memory(), {"schema": '{"type":"string","b":1,"a":2}', "schemaType": "JSON"}
    api("PUT /config", {"normalize": True})
    assert api("POST /subjects/old/versions", body)["schema"] != body["schema"]
    api("PUT /mode?force=true", {"mode": "IMPORT"})
    assert api("POST /subjects/s/versions?normalize=true", body | {"id": 7})["schema"] == body["schema"]
    assert [api(f"POST /subjects/{name}/versions", body | {"id": 1})["id"] for name in ("old", "t")] == [1, 1]


def test_a_copy_of_the_state_is_independent():
    api = Memory()
    api.register("inner", INNER)
    api.register("s", OUTER, references=[reference("Inner", "inner")])
    calls = ["GET /schemas", "GET /subjects/inner/versions/1/referencedby", "GET /schemas/ids/2/versions"]
    calls += [f"GET /schemas/guids/{api('GET /schemas/ids/2')['guid']}/ids", "GET /config", "GET /contexts"]
    before, other = [api(call) for call in calls], Memory()
    other.state = api.state.copy()
    assert [other(call) for call in calls] == before
    assert other.register("inner", record("x", optional("y"), name="Inner")) == 3
    other.register(":.c:t", A)
    other("PUT /config", {"compatibility": "NONE"})
    other("DELETE /subjects/s")
    other("DELETE /subjects/s?permanent=true")
    assert [api(call) for call in calls] == before
    assert api("POST /subjects/inner", {"schema": INNER})["id"] == 1


def test_a_version_number_can_be_repeated_only_with_the_same_schema():
    api = Memory()
    assert api("POST /subjects/s/versions", {"schema": A, "version": 1})["version"] == 1
    assert api("POST /subjects/s/versions", {"schema": A, "version": 1})["version"] == 1
    assert api.error("POST /subjects/s/versions", {"schema": record(), "version": 1}) == 42201
    assert api("POST /subjects/s/versions", {"schema": A})["version"] == 1
    api("PUT /config", {"defaultMetadata": {"properties": {"owner": "shop"}}})
    assert api("POST /subjects/s/versions", {"schema": A, "version": 1})["version"] == 1
