"""fail() on every API and version that a broker serves."""

import pytest

from pykbroker.broker.dispatch.served import SERVED, TELEMETRY
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Struct
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.schema import schemas
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.capture.entries import role_of, roles_in
from tests.support.kit_client import Wire

APIS = {API_TABLE[key].name: API_TABLE[key] for key in (*SERVED, *TELEMETRY)}
ERROR = ErrorCode.POLICY_VIOLATION  # The broker never returns this error by itself.
ONE_ERROR = ("Heartbeat", "DescribeLogDirs", "ListPartitionReassignments")


def sample(schema, name, version, ids, topic="a"):
    """Builds a struct with one entry in each list, except that lists of topics have one entry per topic."""
    made = schema.struct_class(name)()
    for field in schema.structs[name]:
        if not field.is_in(version) or field.tag is not None or field.attribute == "forgotten_topics_data":
            continue
        if field.struct:
            if not field.array:
                continue
            inner = schema.structs[field.struct]
            is_of_topics = any(role_of(one) == "topic" or one.attribute == "resource_name" for one in inner)
            values = [sample(schema, field.struct, version, ids, one) for one in (ids if is_of_topics else [topic])]
        elif role_of(field) == "topic" or field.attribute == "resource_name":
            values = [ids[one] if field.type == "uuid" else one for one in (ids if field.array else [topic])]
        elif field.type == "string":
            values = ["x"]
        elif field.array and field.type.startswith("int"):
            values = [0]
        elif (value := {"acks": 1, "resource_type": 2, "replica_id": -1}.get(field.attribute)) is not None:
            values = [value]
        else:
            continue
        setattr(made, field.attribute, values if field.array else values[0])
    return made


def failed(struct, ids, topic=None):
    """Returns the topics whose entries have the error. None stands for an error outside any topic's entry."""
    values = [getattr(struct, name) for name in struct.__slots__]
    topic = next((name for name, uuid in ids.items() if name in values or uuid in values), topic)
    found = {topic for name in struct.__slots__ if name.endswith("error_code") and getattr(struct, name) == ERROR}
    rows = [row for value in values if isinstance(value, list) for row in value if isinstance(row, Struct)]
    return found.union(*(failed(row, ids, topic) for row in rows))


def failures(api, **rule):
    schema = schemas()[f"{api}Request"]
    with KafkaBroker() as kafka, Wire(kafka) as wire:
        kafka.create_topic("a")
        kafka.create_topic("b")
        ids = {one.name: one.topic_id for one in wire.ask(MetadataRequest(topics=None)).topics}
        kafka.fail(api, ERROR, **rule)
        found = {}
        for version in range(APIS[api].min_version, APIS[api].max_version + 1):
            response = wire.ask(sample(schema, schema.name, version, ids), version)
            assert response is not None, version
            found[version] = failed(response, ids)
        return found, {one.error for one in kafka.requests(api) if one.fault}


@pytest.mark.slow
@pytest.mark.parametrize("api", APIS)
def test_the_response_has_the_error(api):
    found, listed = failures(api)
    assert [version for version, topics in found.items() if not topics] == []
    # The sample has no share session, so the broker's own error for that is the one listed.
    assert listed == {"INVALID_SHARE_SESSION_EPOCH" if api == "ShareAcknowledge" else ERROR.name}


@pytest.mark.parametrize("api", [api for api in APIS if "topic" in roles_in(f"{api}Request")])
def test_only_the_named_topic_fails(api):
    found, _ = failures(api, topic="a")
    if api.endswith(ONE_ERROR):
        assert all(None in topics for topics in found.values()), found
    else:
        assert {version: topics for version, topics in found.items() if topics != {"a"}} == {}
