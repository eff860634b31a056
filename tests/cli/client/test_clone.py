"""The decisions of `pykbroker clone` about sources that a kit cannot imitate."""

import tomllib
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.cli.client.clone.configs import Described, broker_settings, local_broker, topic_config
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.registry import RegistryReads
from pykbroker.cli.client.clone.release import identify
from pykbroker.cli.client.clone.schemas import SchemaCopy
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.rest import Denied
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.api_versions import ApiVersion, ApiVersionsResponse, SupportedFeatureKey
from pykbroker.protocol.releases.release import release_of
from pykbroker.workbench.project.model import DeclaredTopic, Project
from pykbroker.workbench.project.writer import format_project
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.registry.transfer.calls import in_memory
from pykbroker.workbench.registry.transfer.export import export_used
from pykbroker.workbench.registry.transfer.frames import Uses


def response(version, **changed):
    release = release_of(version)
    apis = release.apis | {ApiKey[name]: highest for name, highest in changed.items()}
    return ApiVersionsResponse(
        api_keys=[ApiVersion(key, 0, highest) for key, highest in apis.items() if highest >= 0],
        supported_features=[SupportedFeatureKey(name, 1, level) for name, level in release.features.items()],
    )


def text_of(notes):
    return "\n".join(note.line(is_complete=True) for note in notes.all())


@pytest.mark.parametrize("version", ["2.8", "3.3", "3.4", "3.9", "3.9-zookeeper", "4.3", "4.4"])
def test_a_release_is_identified(version):
    notes = Notes()
    assert (identify([response(version)], notes), notes.all()) == (version, [])


@pytest.mark.parametrize(
    ("responses", "version", "note"),
    [
        ([response("3.4-zookeeper")], "3.3-zookeeper", "3.3-zookeeper and 3.4-zookeeper look the same"),
        ([response("4.0"), response("3.9")], "3.9", "the brokers run Kafka 3.9 and 4.0"),
        ([response("4.4", FETCH=99, CREATE_ACLS=-1)], "4.4", "the nearest, and differs in: CreateAcls, Fetch"),
    ],
)
def test_an_uncertain_release_is_reported(responses, version, note):
    notes = Notes()
    assert identify(responses, notes) == version
    assert note in text_of(notes)


def test_topic_configs_that_do_not_apply_are_listed_without_unknown_values():
    own = {"vendor.token": "hush", "remote.storage.enable": "true", "min.insync.replicas": "2", "segment.bytes": "20"}
    described = {name: Described(value, True) for name, value in (own | {"segment.ms": "9"}).items()}
    described |= {"retention.ms": Described("5", False), "cleanup.policy": Described("delete", False)}
    notes = Notes()
    assert topic_config("t", described, local_broker("4.4", {}), notes) == {"segment.ms": "9", "retention.ms": "5"}
    assert all(name in text_of(notes) for name in own)
    assert "hush" not in text_of(notes)


def test_broker_settings_that_do_not_apply_are_listed():
    own = {"vendor.url": "hush", "log.dirs": "/hush", "default.replication.factor": "3", "compression.type": "brotli"}
    described = {name: Described(value, True) for name, value in (own | {"num.partitions": "6"}).items()}
    described["listener.name.a.plain.sasl.jaas.config"] = Described("hush", True)
    notes = Notes()
    assert broker_settings(described, "3.9", notes) == {"num.partitions": "6"}
    assert "security and tuning): listener.name.a." in text_of(notes)
    assert all(name in text_of(notes) for name in own)
    assert "hush" not in text_of(notes)


def test_denied_and_invalid_schemas_are_listed_and_left_out(tmp_path):
    call = in_memory(State())
    for subject, schema in (("good", '"int"'), ("denied", '"long"'), ("invalid", '"float"')):
        call("POST", f"/subjects/{subject}/versions", {"schema": schema})

    def get(path, **query):
        if "denied" in path:
            raise Denied("HTTP 403")
        body = call("GET", path, **query)
        return body | {"schema": '"nonsense"'} if path == "/subjects/invalid/versions/1" else body

    notes = Notes()
    copy = SchemaCopy(SimpleNamespace(get=get), notes)
    for subject in copy.subjects_of(None):
        copy.add(subject)
    assert copy.write(tmp_path / "schemas") == 1
    denied, invalid = notes.all()
    assert (denied.kind, "denied" in denied.text, invalid.names) == ("not allowed", True, ["invalid"])


@pytest.mark.parametrize("text", ["007", "1.10", "", "a.b", '"]\n[settings]\\', "\x7f\x00é😀", str(2**63)])
def test_names_values_and_comments_stay_text(text):
    project = Project(Path("pykbroker.toml"), "4.0", None, {}, {text: DeclaredTopic(1, None, {text: text}, None)})
    expected = {"kafka_version": "4.0", "topics": {text: {"partitions": 1, "config": {text: text}}}}
    assert tomllib.loads(format_project(project, [text])) == expected


def test_requested_subjects_are_added_to_those_of_the_topics():
    call = in_memory(State())
    for subject in ("a-value", "b-value", "shop.Paid"):
        call("POST", f"/subjects/{subject}/versions", {"schema": '"int"'})
    source = SimpleNamespace(get=partial(call, "GET"))
    assert SchemaCopy(source, Notes(), ["shop.*"]).subjects_of(["a"]) == ["a-value", "shop.Paid"]
    with pytest.raises(Failure, match="matches no subject"):
        SchemaCopy(source, Notes(), ["shop.*", "shpo.*"])


def test_another_global_compatibility_level_is_listed():
    call, notes = in_memory(State()), Notes()
    call("PUT", "/config", {"compatibility": "FULL"})
    SchemaCopy(SimpleNamespace(get=partial(call, "GET")), notes)
    assert "new subjects from FULL to BACKWARD" in text_of(notes)


def test_the_other_configs_of_a_subject_are_omissions():
    call, notes = in_memory(State()), Notes()
    call("POST", "/subjects/a/versions", {"schema": '"int"'})
    call("PUT", "/config/a", {"compatibility": "FULL", "compatibilityGroup": "major", "normalize": False})
    SchemaCopy(SimpleNamespace(get=partial(call, "GET")), notes).add("a")
    assert [note[1:] for note in notes.all()] == [("the registry's config compatibilityGroup", ["a"], True)]


def key_uses(schema_id):
    uses = Uses()
    uses.add([SimpleNamespace(key=b"\0" + schema_id.to_bytes(4) + b"\2a", value=None, headers=[])])
    return uses


@pytest.mark.slow
@given(
    st.lists(
        st.tuples(
            st.sampled_from(("", "", ":.other:")),
            st.sampled_from(("a-key", "b-key", "c-key", "a-value", "shop.Id")),
            st.sampled_from(("string", "bytes", "long")),
        )
    ),
    st.lists(st.tuples(st.sampled_from("abcd"), st.integers(1, 3))),
)
def test_topics_that_share_an_id_get_the_schemas_that_separate_requests_give(registered, lookups):
    call = in_memory(State("NONE"))
    for context, subject, kind in registered:
        call("POST", f"/subjects/{context}{subject}/versions", {"schema": f'"{kind}"'})
    reads = RegistryReads(SimpleNamespace(get=partial(call, "GET")), None)
    for topic, schema_id in lookups:
        expected = export_used(call, topic, key_uses(schema_id), lambda _: None)
        assert export_used(reads.call, topic, key_uses(schema_id), lambda _: None) == expected


def test_the_subjects_that_share_an_id_are_listed_once():
    call, paths = in_memory(State()), []

    def get(path, **query):
        paths.append(path)
        return call("GET", path, **query)

    for topic in "abc":
        call("POST", f"/subjects/{topic}-key/versions", {"schema": '"string"'})
    copy = SchemaCopy(SimpleNamespace(get=get), Notes())
    for topic in "abc":
        assert [schema.subject for schema in copy.used_by(topic, key_uses(1))] == [f"{topic}-key"]
    assert paths.count("/schemas/ids/1/versions") == 1
