"""The `_schemas` topic: the exact records that we write, the records of other registries, and compaction."""

import hashlib
import json
import uuid

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.workbench.registry.memory import Memory, optional, record, reference


def schema_record(subject, version, schema_id, schema, **members):
    key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
    value = {"subject": subject, "version": version, "id": schema_id, "schema": schema, **members}
    return json.dumps(key, separators=(",", ":")).encode(), json.dumps(value).encode()


def test_records_have_confluents_format():
    api = Memory()
    api.register("ü", '"int"')
    api.register(":.c:t", '"int"')
    api("DELETE /subjects/ü")
    api("PUT /config", {"compatibility": "FULL"})
    api("PUT /config/ü", {"compatibility": "NONE"})
    api("DELETE /config/ü")
    api("PUT /mode/ü", {"mode": "IMPORT"})
    assert [f"{key.decode()} {value and value.decode()}" for key, value in api.log] == [
        '{"keytype":"SCHEMA","subject":"ü","version":1,"magic":1} '
        r'{"subject":"ü","version":1,"id":1,"schemaType":"AVRO","schema":"\"int\"","deleted":false}',
        '{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"tenant":"default","context":".c"}',
        '{"keytype":"SCHEMA","subject":":.c:t","version":1,"magic":1} '
        r'{"subject":":.c:t","version":1,"id":1,"schemaType":"AVRO","schema":"\"int\"","deleted":false}',
        '{"keytype":"DELETE_SUBJECT","subject":"ü","magic":0} {"subject":"ü","version":1}',
        '{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}',
        '{"keytype":"CONFIG","subject":"ü","magic":0} {"subject":"ü","compatibilityLevel":"NONE"}',
        '{"keytype":"CONFIG","subject":"ü","magic":0} None',
        '{"keytype":"NOOP", "magic":0} {"maxDeletedIds":{".":1}}',
        '{"keytype":"SCHEMA","subject":"ü","version":1,"magic":1} None',
        '{"keytype":"CLEAR_SUBJECT","subject":"ü","magic":0} {"subject":"ü"}',
        '{"keytype":"MODE","subject":"ü","magic":0} {"subject":"ü","mode":"IMPORT"}',
    ]


def test_the_guid_covers_the_text_the_references_and_the_metadata():
    members = {"references": [reference("n", "t", 2)], "metadata": {"properties": {"b": "2", "a": "1"}}}
    api = Memory([schema_record("s", 1, 1, "text", **members)])
    digest = hashlib.md5(b"textnt\0\0\0\2\1a1b2", usedforsecurity=False).digest()
    assert api("GET /schemas/ids/1")["guid"] == str(uuid.UUID(bytes=digest))


def test_records_written_by_karapace_are_read():
    key = b'{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}'
    text = json.dumps(json.loads(record("a")), sort_keys=True)
    config = b'{"subject":null,"magic":0,"keytype":"CONFIG"}'
    api = Memory(
        [(key, schema_record("s", 1, 7, text, references=None)[1]), (config, b'{"compatibilityLevel":"FULL"}')]
    )
    assert api.register("s", record("a")) == api("POST /subjects/s", {"schema": record("a")})["id"] == 7
    assert api("GET /config") == {"compatibilityLevel": "FULL"}
    assert Memory([*api.log, (key, b"")])("GET /subjects?deleted=true") == []

    api("DELETE /subjects/s")
    api("DELETE /subjects/s?permanent=true")
    api("DELETE /config")
    assert api.compacted()("GET /subjects?deleted=true") == []
    assert api.compacted()("GET /config") == {"compatibilityLevel": "BACKWARD"}


@pytest.mark.parametrize(
    ("key", "value"),
    [
        (b"", b"{}"),
        (b"[" * 10_000, None),
        (b'{"keytype":"SCHEMA","subject":"t"}', b"{}"),
        (b'{"keytype":"MODE"}', b'{"mode":1}'),
        (b'{"keytype":"DELETE_SUBJECT","subject":"s"}', b"{}"),
        (schema_record("t", 1, 2, "")[0], b"\xff"),
        schema_record("t", 1, None, '"long"'),
        schema_record("t", 1, 1, '"long"'),
        schema_record("t", 1, 2, '"long"', references=[1]),
    ],
    ids=lambda value: str(value)[:30],
)
def test_an_invalid_record_changes_nothing(key, value):
    api = Memory([schema_record("s", 1, 1, '"int"'), (b'{"keytype":"NOOP","magic":0}', None)])
    with pytest.raises(ValueError):  # noqa: PT011 - each has its own message
        api.append([(key, value)])
    assert [(found["subject"], found["schema"]) for found in api("GET /schemas")] == [("s", '"int"')]


def test_a_stored_schema_that_does_not_parse_can_be_read_and_replaced():
    api = Memory([schema_record("s", 1, 1, '"R"', references=[reference("R", "s")])])
    assert api("GET /schemas/ids/1")["schema"] == '"R"'
    assert "cycle" in api("POST /subjects/s/versions", {"schema": '"int"'})["message"]
    api("PUT /config/s", {"compatibility": "NONE"})
    assert api.register("s", '"int"') == 2


SUBJECTS = st.sampled_from(["s", "t", ":.c:s"])
BOOLEANS = st.sampled_from(["true", "false"])
SCHEMAS = st.sampled_from([{"schema": record(optional(name))} for name in "abc"])
CALLS = st.one_of(
    st.tuples(st.builds("POST /subjects/{}/versions".format, SUBJECTS), SCHEMAS),
    st.tuples(st.builds("DELETE /subjects/{}?permanent={}".format, SUBJECTS, BOOLEANS)),
    st.tuples(st.builds("DELETE /subjects/{}/versions/{}?permanent={}".format, SUBJECTS, st.integers(1, 3), BOOLEANS)),
    st.tuples(st.builds("PUT /config/{}".format, SUBJECTS), st.just({"compatibility": "FULL"})),
    st.tuples(st.builds("PUT /mode/{}".format, SUBJECTS), st.sampled_from([{"mode": "IMPORT"}, {"mode": "READWRITE"}])),
)


@pytest.mark.slow
@given(st.lists(CALLS, min_size=15, max_size=40))
def test_compaction_keeps_the_state(calls):
    api = Memory()
    for call in calls:
        api(*call)
    compacted = api.compacted()
    assert compacted("GET /schemas?deleted=true") == api("GET /schemas?deleted=true")
    assert (compacted.state.configs, compacted.state.modes) == (api.state.configs, api.state.modes)
