"""The schemas and GUIDs of pykbroker 0.3.0 stay valid. written_by_0_3_0.json has its `_schemas` and its responses."""

import json
from pathlib import Path

import pytest

from pykbroker.workbench.admin.schemas import find_version
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.transfer import files, registration
from tests.workbench.registry.memory import Memory

WRITTEN = json.loads(Path(__file__).with_name("written_by_0_3_0.json").read_text())
OLD = {entry["subject"]: entry for entry in WRITTEN["registrations"]}
# computed by Confluent's Java client for the same requests
CONFLUENT_GUIDS = {
    "meta": "9c16cbd0-ff42-eb04-3762-74fe75fbc0f7",
    "rules": "1881e108-5e71-b9ff-ba6c-4aff2daa5932",
    "both": "f8eaed08-2b0d-34f8-4e1b-6155bd6d94bd",
    "empty": "8bae1791-78c3-2c65-ad8a-28cbdd5ae154",
}


@pytest.fixture
def api():
    return Memory((key.encode(), value.encode()) for key, value in WRITTEN["records"])


@pytest.mark.parametrize(("subject", "guid"), CONFLUENT_GUIDS.items())
def test_a_new_schema_gets_confluents_guid(subject, guid):
    api = Memory()
    assert api("POST /subjects/s/versions", OLD[subject]["request"])["guid"] == guid
    assert api.compacted()(f"GET /schemas/guids/{guid}")["id"] == 1


@pytest.mark.parametrize("subject", OLD)
def test_an_old_guid_resolves_and_the_old_request_finds_its_version(api, subject):
    old = OLD[subject]
    assert api(f"GET /schemas/guids/{old['guid']}")["id"] == find_version(api.state, "t", old["guid"]).id == old["id"]
    assert api(f"GET /schemas/guids/{old['guid']}/ids") == [{"context": ".", "id": old["id"]}]
    for path in (f"/subjects/{subject}", f"/subjects/{subject}/versions"):
        assert api(f"POST {path}", old["request"])["id"] == old["id"]
    assert len(api.log) == len(WRITTEN["records"])


def test_both_guids_end_with_a_permanent_deletion(api):
    paths = [f"GET /schemas/guids/{guid}" for guid in (OLD["meta"]["guid"], CONFLUENT_GUIDS["meta"])]
    assert api(paths[0]) == api(paths[1])
    api("DELETE /subjects/meta")
    api("DELETE /subjects/meta?permanent=true")
    assert [api.error(path) for path in paths] == [40403, 40403]


def test_a_stored_schema_with_an_invalid_namespace_decodes_and_its_file_registers(api, tmp_path):
    def call(method, path, body=None):
        if "error_code" in (response := api(f"{method} {path}", body)):
            raise RegistryError(response["error_code"], response["message"])
        return response

    text = OLD["orders-value"]["request"]["schema"]
    (tmp_path / "orders-value.avsc").write_text(text)
    warnings = []
    [outcome] = registration.register(call, files.read([tmp_path], warnings.append), pytest.fail)
    assert "my-shop.orders" in warnings[0]
    assert not outcome.is_new
    assert api.state.by_subject("orders-value").schema.decode(b"\x02") == {"n": 1}
    assert api.register("other", text) == outcome.version.id
