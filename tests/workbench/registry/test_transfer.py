"""Schemas move between two in-memory registries, and records keep their meaning."""

import json
from uuid import UUID

import pytest

from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.registry.transfer import files, registration
from pykbroker.workbench.registry.transfer.calls import in_memory
from pykbroker.workbench.registry.transfer.export import export_subjects, export_used
from pykbroker.workbench.registry.transfer.folder import INDEX_NAME, folder_files
from pykbroker.workbench.registry.transfer.frames import Rewriter, Uses
from pykbroker.workbench.registry.transfer.restore import NotRestored, restore, warn_of_renaming
from pykbroker.workbench.serde.decoding import decode
from pykbroker.workbench.serde.framing import VALUE_HEADER, framed
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import SavedSchema
from tests.workbench.schemas.avro.builders import record

ORDER, PERSON = record("Order", customer="string", cents="int"), record("Person", who="string", age="int")
PAYLOAD, VALUE = b"\x06c-7\x9e\x1f", {"customer": "c-7", "cents": 1999}
FIRST = NewRecord(framed(1, PAYLOAD))


class Registry:
    def __init__(self, schemas=()):
        self.state = State()
        self.call = in_memory(self.state)
        for subject, schema in dict(schemas).items():
            self.add(subject, schema)

    def add(self, subject, schema, **fields):
        text = schema if isinstance(schema, str) else json.dumps(schema)
        return self.call("POST", f"/subjects/{subject}/versions", {"schema": text, **fields})

    def everything(self):
        return self.call("GET", "/schemas", deleted=True, subjectPrefix=":*:")

    def read(self, new):
        def schema(key):
            number = self.state.version_with_guid(key).id if isinstance(key, str) else key
            return self.state.by_id(number, "t-value").schema

        return decode(new.value, new.headers or (), schema).value


def move(source, target, *records, **options):
    """Returns the loaded records, and all warnings as one text."""
    uses, warnings = Uses(), []
    uses.add(records)
    schemas = [SavedSchema.from_json(own.to_json()) for own in export_used(source.call, "t", uses, warnings.append)]
    rewriter = Rewriter(schemas, restore(target.call, schemas, warnings.append, "t", **options))
    loaded = list(map(rewriter.rewrite, records))
    rewriter.report(warnings.append, warnings.append)
    return loaded, "\n".join(warnings)


def test_a_free_id_is_kept_and_a_second_load_changes_nothing():
    source, target, new = Registry({"a": PERSON, "t-value": ORDER}), Registry(), NewRecord(framed(2, PAYLOAD))
    for _ in range(2):
        assert move(source, target, new) == ([new], "")
        assert (target.everything(), target.state.modes) == (source.everything()[1:], {})


@pytest.mark.parametrize("subject", ["t-value", "Order", ":.staging:t-value"])
@pytest.mark.parametrize("local", ["people-value", "t-value"])
def test_a_taken_id_is_rewritten_and_the_latest_version_stays(subject, local):
    source, target = Registry({subject: ORDER}), Registry({local: PERSON})
    for _ in range(2):
        [loaded], warnings = move(source, target, FIRST)
        assert target.read(loaded) == VALUE
        assert "rewrote the schema id 1 to 2 in 1 value" in warnings
        assert (target.state.latest(local).id, len(target.everything())) == (1, 2)


def test_a_new_id_is_not_one_that_could_be_kept_and_a_new_key_is_reported():
    source = Registry({"t-key": '"string"', "t-value": ORDER})
    [loaded], warnings = move(source, Registry({"a": PERSON}), NewRecord(framed(2, PAYLOAD), framed(1, b"\2k")))
    assert (loaded.key, loaded.value) == (framed(3, b"\2k"), framed(2, PAYLOAD))
    assert "rewrote the schema id 1 to 3 in 1 key" in warnings


@pytest.mark.parametrize("subject", ["t-value", "Order"])
def test_long_keys_are_not_rewritten_even_if_one_fits_the_schema(subject):
    keys = [framed(1, b"\2a\2"), (2**24 + 255).to_bytes(8), (7).to_bytes(8), (1_700_000_000_000).to_bytes(8)]
    target = Registry({"a": PERSON})
    loaded, warnings = move(Registry({subject: ORDER}), target, *(FIRST._replace(key=key) for key in keys))
    assert [(new.key, target.read(new)) for new in loaded] == [(key, VALUE) for key in keys]
    assert "not in the file" not in warnings


def test_a_value_that_does_not_fit_its_schema_is_reported_and_unchanged():
    other = NewRecord(framed(1, b"\xff" * 9))
    loaded, warnings = move(Registry({"t-value": ORDER}), Registry({"a": PERSON}), other, FIRST)
    assert loaded[0] == other
    assert "left 1 value unchanged" in warnings


def test_ids_and_guids_in_headers_follow_a_reference_that_has_moved():
    source, target = Registry({"part": ORDER}), Registry({"part": PERSON, "b": '"int"'})
    references = [{"name": "Order", "subject": "part", "version": 1}]
    guid = b"\1" + UUID(source.add("t-value", record("Box", order="Order"), references=references)["guid"]).bytes
    records = [NewRecord(PAYLOAD, headers=[(VALUE_HEADER, start), ("a", b"b")]) for start in (guid, framed(2, b""))]
    loaded, _ = move(source, target, *records, NewRecord(guid + PAYLOAD))
    assert list(map(target.read, loaded)) == [{"order": VALUE}] * 3
    assert [(new.value, new.headers[1]) for new in loaded[:2]] == [(PAYLOAD, ("a", b"b"))] * 2


def test_softly_deleted_versions_stay_deleted_and_readable_on_both_sides():
    source, target = Registry({"t-value": ORDER}), Registry({"t-value": PERSON})
    for registry in source, target:
        registry.call("DELETE", "/subjects/t-value")
    [loaded], _ = move(source, target, FIRST)
    assert (target.read(loaded), target.read(FIRST)) == (VALUE, {"who": "c-7", "age": 1999})
    assert target.call("GET", "/subjects") == []


def test_a_read_only_registry_is_not_written():
    target = Registry()
    target.call("PUT", "/mode", {"mode": "READONLY"})
    with pytest.raises(NotRestored, match=r"schemas of t-value: .*read-only"):
        move(Registry({"t-value": ORDER}), target, FIRST)
    assert (target.everything(), target.state.modes) == ([], {None: "READONLY"})


def test_a_user_who_may_not_change_modes_gets_new_ids():
    target = Registry()

    def call(method, *arguments, **query):
        if method in ("PUT", "DELETE"):
            raise RegistryError(Code.FORBIDDEN, "denied")
        return in_memory(target.state)(method, *arguments, **query)

    target.call = call
    [loaded], _ = move(Registry({"a": PERSON, "t-value": ORDER}), target, NewRecord(framed(2, PAYLOAD)))
    assert (loaded.value, target.read(loaded)) == (FIRST.value, VALUE)


@pytest.fixture
def cloned(tmp_path):
    source = Registry({"z": ORDER, "Z": PERSON, ":.eu:z": PERSON, "t-value": '"int"'})
    source.call("PUT", "/config/t-value", {"compatibility": "NONE"})
    source.add("t-value", record("Box", order="Order"), references=[{"name": "Order", "subject": "z", "version": 1}])
    source.call("DELETE", "/subjects/t-value/versions/1")
    source.add("a%2Fb.proto", 'syntax = "proto3"; message A { int32 a = 1; }', schemaType="PROTOBUF")
    source.add("json", {"type": "object", "title": "é"}, schemaType="JSON", metadata={"properties": {"a": "b"}})
    for name, text in folder_files(export_subjects(source.call, source.state.subject_names())).items():
        (tmp_path / name).write_text(text, "utf-8-sig", newline="\r\n")
    return source


def register(target, folder):
    return [new for *_, new in registration.register(target.call, files.read([folder], pytest.fail), pytest.fail)]


def test_a_folder_restores_ids_versions_guids_and_levels(cloned, tmp_path):
    target = Registry()
    assert register(target, tmp_path) == [True] * 7
    assert (target.everything(), target.state.configs) == (cloned.everything(), cloned.state.configs)
    (tmp_path / "t-value.avsc").write_text('"long"')
    assert register(target, tmp_path) == [False] * 7 + [True]
    assert target.state.latest("t-value").version == 3


def test_an_added_file_with_a_version_in_its_name_gets_a_warning(cloned, tmp_path):
    (tmp_path / "t-value-v3.avsc").write_text('"long"')
    warnings = []
    files.read([tmp_path], warnings.append)
    [warning] = warnings
    assert "becomes the subject t-value-v3" in warning
    assert "To add a version to t-value," in warning


def test_a_damaged_folder_names_the_file(cloned, tmp_path):
    (tmp_path / "t-value-v2.avsc").unlink()
    with pytest.raises(files.FileError, match=r"t-value-v2\.avsc, which is missing"):
        files.read([tmp_path], pytest.fail)
    (tmp_path / INDEX_NAME).write_text("<<<<<<< HEAD")
    with pytest.raises(files.FileError, match=r"\.lock: it is not JSON"):
        files.read([tmp_path], pytest.fail)


@pytest.mark.parametrize(
    ("subject", "topic", "count"), [("a-value", "b", 1), ("a-shop.Paid", "b", 1), ("a-value", "a", 0), ("Paid", "b", 0)]
)
def test_subjects_of_a_renamed_topic_are_reported(subject, topic, count):
    warnings = []
    warn_of_renaming([SavedSchema(subject, 1, 1, None, "AVRO", '"int"')], "a", topic, warnings.append)
    assert [subject in warning for warning in warnings] == [True] * count
