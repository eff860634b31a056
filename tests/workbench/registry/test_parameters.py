"""The parameters and paths of the REST API that select or change what a call does."""

import pytest

from tests.workbench.registry.memory import Memory, record, reference

INNER, OUTER = record("x", name="Inner"), record({"name": "inner", "type": "Inner"})


@pytest.fixture
def api():
    registry = Memory()
    registry.register("s", INNER, ruleSet={"domainRules": [{"name": "r", "type": "CEL"}]})
    registry.register(":.prod:inner", INNER)
    registry.register(":.prod:outer", OUTER, references=[reference("Inner", "inner")])
    registry.register(":.test:inner", INNER)
    return registry


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/contexts?contextPrefix=.p", [".prod"]),
        ("/subjects", [":.prod:inner", ":.prod:outer", ":.test:inner", "s"]),
        ("/subjects?subjectPrefix=", ["s"]),
        ("/contexts/:.:/subjects", ["s"]),
        ("/contexts/prod/subjects?subjectPrefix=o", [":.prod:outer"]),
        ("/contexts/prod/subjects?subjectPrefix=:*:i", [":.prod:inner", ":.test:inner"]),
        ("/contexts/prod/subjects/:.:s/versions", [1]),
        ("/schemas", ["s"]),
        ("/schemas?subjectPrefix=:*:&ruleType=CEL", ["s"]),
        ("/schemas?ruleType=ENCRYPT", []),
        ("/schemas?resourceType=topic", []),
        ("/schemas?lifecycle=NONE", ["s"]),
        ("/schemas/guids/unknown/ids", []),
    ],
)
def test_a_list_is_filtered(api, path, expected):
    assert [item["subject"] if isinstance(item, dict) else item for item in api(f"GET {path}")] == expected


def test_an_id_is_searched_only_in_the_context_that_the_request_names(api):
    assert api("GET /schemas/ids/2")["subject"] == ":.prod:outer"
    assert api.error("GET /contexts/:.:/schemas/ids/2") == api.error("GET /schemas/ids/2?subject=:.:") == 40403


def test_a_guid_has_an_id_in_each_context(api):
    guid = api("GET /subjects/:.test:inner/versions/1")["guid"]
    assert api(f"GET /schemas/guids/{guid}/ids") == [{"context": ".prod", "id": 1}, {"context": ".test", "id": 1}]


def test_references_are_qualified_on_request(api):
    for query, subject in (("", "inner"), ("?referenceFormat=qualified", ":.prod:inner")):
        assert api(f"GET /contexts/prod/schemas/ids/2{query}")["references"] == [reference("Inner", subject)]


def test_deleted_versions_are_listed_on_request(api):
    api.register(":.prod:outer", record())
    api("DELETE /subjects/:.prod:outer/versions/1")
    assert api("GET /subjects/:.prod:outer/versions?deletedAsNegative=true") == [-1, 2]
    path = "GET /subjects/:.prod:inner/versions/1/referencedby"
    assert (api(path), api(f"{path}?deleted=true")) == ([], [2])


def test_a_recursive_deletion_removes_the_modes_of_one_context(api):
    for scope in ("s", ":.prod:inner", ":.test:inner"):
        api(f"PUT /mode/{scope}", {"mode": "READONLY"})
    assert api("DELETE /mode/:.prod:?recursive=true") == api("PUT /mode/s", {"mode": None}) == {}
    assert api.state.modes == {":.test:inner": "READONLY"}


def test_a_changed_config_is_returned_whole(api):
    api("PUT /config", {"normalize": True, "compatibilityGroup": "g"})
    assert api("PUT /config", {"compatibilityGroup": None}) == {"normalize": True}


def test_only_an_empty_context_can_be_deleted(api):
    api("DELETE /subjects/:.test:inner")
    assert api.error("DELETE /contexts/.test") == 42211
    api("DELETE /subjects/:.test:inner?permanent=true")
    assert api("DELETE /contexts/:.test:") is None
    assert api("GET /contexts") == api.compacted()("GET /contexts") == [".", ".prod"]


def test_force_skips_the_compatibility_check_only_with_permission(api):
    path, body = "POST /subjects/s/versions", {"schema": '"int"'}
    api.denial = "denied"
    assert (api.error(path, body), api.error(f"{path}?force=true", body)) == (40901, 40301)
    assert api("POST /subjects/new/versions?force=true", body)["version"] == 1
    api.denial = ""
    assert api(f"{path}?force=true", body)["version"] == 2


@pytest.mark.parametrize("prefix", ["", "/contexts/prod"])
def test_a_denied_caller_can_delete_and_configure_nothing(api, prefix):
    api.denial = "denied"
    for path in ("/subjects/s?permanent=true", "/subjects/s/versions/1", "/config", "/mode/s", "/contexts/.test"):
        assert api.error(f"DELETE {prefix}{path}") == 40301
    for path in ("/config", "/config/s", "/mode", "/mode/s"):
        assert api.error(f"PUT {prefix}{path}", {"compatibility": "NONE", "mode": "READONLY"}) == 40301
