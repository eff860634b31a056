"""A load never damages a registry that other clients use, from any vendor."""

import json
from contextlib import suppress
from functools import partial
from itertools import count

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.registry.transfer import export, files, registration
from pykbroker.workbench.registry.transfer.calls import NoRegistry, in_memory
from pykbroker.workbench.registry.transfer.folder import folder_files
from pykbroker.workbench.registry.transfer.frames import Rewriter
from pykbroker.workbench.registry.transfer.references import in_order
from pykbroker.workbench.registry.transfer.restore import NotRestored, forecast, restore
from pykbroker.workbench.registry.transfer.target import Target
from pykbroker.workbench.serde.framing import VALUE_HEADER, framed
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import SavedSchema
from tests.workbench.registry.memory import optional, record, reference
from tests.workbench.registry.test_transfer import FIRST, ORDER, PAYLOAD, PERSON, VALUE, Registry, move

OURS, CONFLUENT, KARAPACE = MAKERS = "ours", "Confluent", "Karapace"
APICURIO = "Apicurio 3.2"
DENIED, BUSY = RegistryError(Code.FORBIDDEN, "denied"), RegistryError(429, "too many requests")
OUTAGE = RegistryError(Code.STORE_FAILED, "outage")
PROTO = 'syntax = "proto3"; message B { int32 b = 1; } message A { string a = 1; }'


class Shared(Registry):
    """Imitates a registry. `faults` has the errors for the next requests that start with a text."""

    def __init__(self, schemas=(), maker=OURS):
        self.state, self.maker, self.log, self.requests, self.faults = State(), maker, [], [], {}
        for subject, schema in dict(schemas).items():
            self.add(subject, schema)

    def direct(self, method, path, body=None, **query):
        return in_memory(self.state, lambda decision: self.log.extend(decision.records))(method, path, body, **query)

    def call(self, method, path, body=None, /, **query):
        self.requests.append(request := f"{method} {path}")
        for start, errors in self.faults.items():
            if request.startswith(start) and errors and (error := errors.pop(0)):
                raise error
        if self.maker != OURS and path.startswith("/mode"):
            query.pop("fetchMaxId", None)
            if self.maker == KARAPACE and method != "GET":
                raise RegistryError(Code.METHOD_NOT_ALLOWED, "Method Not Allowed")
        if self.maker == APICURIO and method == "POST" and path.endswith("/versions"):
            # It stores the mode IMPORT, but registers as in any other mode.
            modes, self.state.modes = self.state.modes, {}
            try:
                return self.direct(method, path, {name: body[name] for name in body.keys() - {"id", "version"}})
            finally:
                self.state.modes = modes
        return self.direct(method, path, body, **query)

    def purge(self, subject):
        for is_permanent in False, True:
            self.direct("DELETE", f"/subjects/{subject}", permanent=is_permanent)

    def compact(self):
        """Restarts after a compaction that has also removed the tombstones."""
        last, self.state = {key: index for index, (key, _) in enumerate(self.log)}, State()
        self.log = [(key, value) for index, (key, value) in enumerate(self.log) if last[key] == index and value]
        for key, value in self.log:
            self.state.replay(key, value, 0)

    def mode_changes(self):
        return [request for request in self.requests if request.startswith(("PUT /mode", "DELETE /mode"))]


def saved(number, schema=ORDER, subject="t-value", **fields):
    text = schema if isinstance(schema, str) else json.dumps(schema)
    return SavedSchema(subject, 1, number, None, "AVRO", text, used_by=("value",))._replace(**fields)


def load(target, *schemas, **options):
    """Returns the ids that the schemas have got, and all warnings as one text."""
    warnings = []
    restored = restore(target.call, schemas, warnings.append, "t", **options)
    return [restored[own.place].id for own in schemas if own.place in restored], "\n".join(warnings)


@pytest.mark.parametrize("maker", MAKERS)
@pytest.mark.parametrize("keep_ids", [False, True])
def test_a_permanently_deleted_id_is_reused_only_on_request(maker, keep_ids):
    target = Shared({"people": PERSON, "other": '"int"'}, maker)
    target.purge("people")
    assert load(target, saved(1), keep_ids=keep_ids)[0] == [1 if keep_ids and maker != KARAPACE else 3]


@pytest.mark.parametrize("removal", ["subject", "version", "import", "overwrite"])
def test_our_registry_remembers_deleted_ids_after_a_compaction(removal):
    target = Shared({"people": PERSON})
    target.call("DELETE", "/subjects/people")
    if removal in ("subject", "version"):
        target.call("DELETE", "/subjects/people" + ("/versions/1" if removal == "version" else ""), permanent=True)
    else:
        target.call("PUT", "/mode/people", {"mode": "IMPORT"}, force=removal == "overwrite")
        target.add("people", '"int"', id=2, version=1)
    target.compact()
    assert load(target, saved(1))[0] != [1]


def test_our_registry_keeps_an_id_that_it_has_skipped():
    target = Shared()
    assert [load(target, saved(5)), load(target, saved(3, PERSON, "people"))] == [([5], ""), ([3], "")]


def test_another_registry_keeps_ids_only_while_it_is_empty():
    target = Shared(maker=CONFLUENT)
    assert load(target, saved(7), saved(5, PERSON, "people")) == ([7, 5], "")
    target.requests.clear()
    assert load(target, saved(50, '"int"', "a"), saved(7, subject="b")) == ([8, 7], "")
    assert target.mode_changes() == []


@pytest.mark.parametrize("trace", ["softly deleted", "other context", "emptied context", "hidden"])
def test_a_registry_with_any_trace_of_schemas_is_not_empty(trace):
    target = Shared({":.eu:a" if "context" in trace else "a": PERSON}, CONFLUENT)
    if trace == "softly deleted":
        target.call("DELETE", "/subjects/a")
    elif trace == "emptied context":
        target.purge(":.eu:a")
    elif trace == "hidden":
        target.call = lambda method, path, *body, **query: (
            throw(DENIED) if path == "/subjects" else Shared.call(target, method, path, *body, **query)
        )
    assert load(target, saved(7, subject=":.eu:t-value" if trace == "emptied context" else "t-value"))[0] != [7]
    assert target.mode_changes() == []


def throw(error):
    raise error


@pytest.mark.parametrize("path", ["/mode", "/mode/t-value"])
def test_another_registry_that_imports_gets_no_schema(path):
    target = Shared(maker=CONFLUENT)
    target.call("PUT", path, {"mode": "IMPORT"})
    with pytest.raises(NotRestored, match="mode IMPORT for t-value"):
        load(target, saved(7))
    assert target.everything() == []
    assert load(target, saved(7), keep_ids=True)[0] == [7]


def mirror(maker, scope=""):
    """Returns a registry that has imported the ids 1 and 3."""
    target = Shared(maker=maker)
    target.call("PUT", f"/mode/{scope}" if scope else "/mode", {"mode": "IMPORT"})
    target.add(f"{scope}people", PERSON, id=1, version=1)
    target.add(f"{scope}count", '"int"', id=3, version=1)
    return target


@pytest.mark.parametrize("scope", ["", ":.eu:"])
@pytest.mark.parametrize(
    ("maker", "number", "keep_ids"),
    [(OURS, 1, False), (OURS, 1, True), (CONFLUENT, 1, False), (CONFLUENT, 1, True), (CONFLUENT, 4, False)],
)
@pytest.mark.parametrize("is_subject_writable", [False, True])
def test_a_mirror_loses_no_id_of_its_original(maker, scope, number, keep_ids, is_subject_writable):
    target = mirror(maker, scope)
    if is_subject_writable:
        target.call("PUT", f"/mode/{scope}t-value", {"mode": "READWRITE"})
    before = target.everything()
    with pytest.raises(NotRestored, match="mode IMPORT"):
        load(target, saved(2, '"long"', f"{scope}a"), saved(number, subject=f"{scope}t-value"), keep_ids=keep_ids)
    assert target.everything() == before


def test_a_mirror_takes_records_whose_ids_its_original_has_issued():
    assert load(mirror(OURS), saved(9, PERSON, "people"), saved(3, '"int"'), saved(2, subject="a")) == ([1, 3, 2], "")


def test_a_registry_that_imports_keeps_the_free_ids_of_each_load_of_a_migration():
    target = Shared()
    target.call("PUT", "/mode", {"mode": "IMPORT"})
    ids, warnings = load(target, saved(5), saved(6, PERSON, "people"))
    assert (ids, warnings.count("may issue the same ids")) == ([5, 6], 1)
    assert load(target, saved(7, '"int"', "a"), keep_ids=True) == ([7], "")
    ids, warnings = load(target, saved(8, '"long"', "b"))
    assert (ids, warnings.count("may issue the same ids")) == ([8], 1)


def test_a_read_only_subject_is_found_before_any_write():
    target = Shared()
    target.call("PUT", "/mode/t-value", {"mode": "READONLY"})
    with pytest.raises(NotRestored, match="read-only for t-value"):
        load(target, saved(1, PERSON, "a"), saved(2))
    assert target.everything() == []


@pytest.mark.parametrize("maker", MAKERS)
@pytest.mark.parametrize(("subject", "number"), [("t-value", 1), ("old-value", 1), ("old-value", 2)])
@pytest.mark.parametrize("is_denied", [False, True])
def test_a_registry_that_has_the_schema_need_not_be_writable(maker, subject, number, is_denied):
    target = Shared({"a": PERSON, "t-value" if number == 1 else "b": ORDER}, maker)
    if is_denied:
        target.faults[f"POST /subjects/{subject}/versions"] = [DENIED]
    else:
        target.direct("PUT", "/mode", {"mode": "READONLY"})
    assert load(target, saved(number, subject=subject))[0] == [2]


@pytest.mark.parametrize("error", [DENIED, BUSY, OUTAGE], ids=str)
def test_a_refusal_stops_the_load_only_if_records_need_the_schema(error):
    target = Shared()
    target.faults["POST /subjects/a/versions"] = [error] * 2
    with pytest.raises(NotRestored, match=f"schemas of a: {error}"):
        load(target, saved(1, subject="a"))
    ids, warnings = load(target, saved(1, PERSON, "a", used_by=()), saved(2))
    assert (ids, target.state.modes) == ([2], {})
    assert "versions of a that no record needs" in warnings


def test_a_failure_to_read_a_mode_does_not_remove_it():
    target = Shared()
    target.call("PUT", "/mode/t-value", {"mode": "READWRITE"})
    for position in range(3):
        target.faults["GET /mode/t-value"] = [None] * position + [BUSY]
        with pytest.raises(NotRestored, match="too many"):
            load(target, saved(1))
        assert target.state.modes == {"t-value": "READWRITE"}


def test_without_a_registry_nothing_is_restored():
    target = Shared()
    target.faults[""] = [NoRegistry(Code.STORE_FAILED, "cannot reach")]
    with pytest.raises(NotRestored, match="schemas of t-value: cannot reach"):
        load(target, saved(1))
    assert len(target.requests) == 1


@pytest.mark.parametrize("maker", MAKERS)
@pytest.mark.parametrize("schema_id", [1, 9])
def test_an_invalid_schema_stops_the_load(maker, schema_id):
    with pytest.raises(NotRestored, match="cannot register the schemas of t-value"):
        load(Shared({"a": PERSON}, maker), saved(schema_id, '"nonsense"'))


@pytest.mark.parametrize("error", [BUSY, OUTAGE, KeyboardInterrupt()], ids=repr)
@pytest.mark.parametrize("failing", ["PUT /mode", "POST /subjects/t-value/versions", "DELETE /mode"])
@pytest.mark.parametrize("has_effect", [False, True])
def test_one_failure_never_leaves_the_mode_import(error, failing, has_effect):
    target, errors = Shared(), [error]

    def call(method, path, body=None, **query):
        if errors and f"{method} {path}".startswith(failing):
            if has_effect:
                target.direct(method, path, body, **query)
            raise errors.pop()
        return target.direct(method, path, body, **query)

    target.call = call
    if failing == "DELETE /mode" and isinstance(error, RegistryError):
        assert load(target, saved(5)) == ([5], "")
    else:
        with pytest.raises(NotRestored if isinstance(error, RegistryError) else KeyboardInterrupt):
            load(target, saved(5))
    assert target.state.modes == {}


def test_a_mode_that_cannot_be_deleted_is_overwritten_or_else_named():
    target = Shared()
    target.faults["DELETE /mode"] = [BUSY] * 9
    assert "send DELETE /mode/t-value" in load(target, saved(1))[1]
    assert target.state.modes == {"t-value": "READWRITE"}
    target.faults["PUT /mode"] = [None, *[BUSY] * 9]
    with pytest.raises(NotRestored, match=r"a/b may still have the mode IMPORT.* send DELETE /mode/a%2Fb to"):
        load(target, saved(2, PERSON, "a/b"))


def history(*texts, subject="t-value"):
    source = Registry()
    source.call("PUT", "/config", {"compatibility": "NONE"})
    for text in texts:
        source.add(subject, text)
    return source


V1, V2, INCOMPATIBLE = record("a"), record("a", optional("b")), record("a", "b")
SECOND = NewRecord(framed(2, b"\2\4"))


@pytest.mark.parametrize("maker", MAKERS)
@pytest.mark.parametrize("second", [V2, INCOMPATIBLE])
def test_registering_the_history_after_a_load_changes_nothing(maker, second):
    target = Shared({"a": PERSON}, maker)
    [loaded], _ = move(history(V1, second, '"int"'), target, SECOND)
    for text in V1, second:
        target.add("t-value", text)
    assert [version.content.text for version in target.state.versions("t-value")] == [V1, second]
    assert (target.read(loaded), target.state.configs, target.state.modes) == ({"a": 1, "b": 2}, {}, {})


@pytest.mark.parametrize("second", [V2, INCOMPATIBLE])
@pytest.mark.parametrize("versions", [(1, 2), (2, 3), (1, 3), (4, 9)])
@pytest.mark.parametrize("first_id", [1, 2, 7])
def test_the_saved_latest_version_is_the_latest_where_requested_numbers_are_ignored(second, versions, first_id):
    target = Shared(maker=APICURIO)
    earlier = saved(first_id, V1, version=versions[0], used_by=(), is_earlier=True)
    for _ in range(2):
        assert load(target, earlier, saved(first_id + 1, second, version=versions[1]))[0][-1] == 2
        assert [version["schema"] for version in target.everything()] == [V1, second]
        assert (target.state.subject_names(), target.state.configs, target.state.modes) == (["t-value"], {}, {})


def test_a_reference_follows_a_version_that_has_got_another_number():
    target, box = Shared(maker=APICURIO), record({"name": "r", "type": "R"}, name="Box")
    load(target, saved(4, V1, "part", version=3, used_by=()), saved(5, box, references=(("R", "part", 3),)))
    assert target.direct("GET", "/subjects/t-value/versions/1")["references"] == [reference("R", "part", 1)]


def test_a_repeated_schema_that_cannot_become_the_latest_is_reported():
    schemas = [saved(1, V1), saved(2, V2, version=2), saved(1, V1, version=3)]
    assert "not the saved version 3, but an earlier one" in load(Shared(maker=APICURIO), *schemas)[1]


@pytest.mark.parametrize(("second", "texts"), [(V2, [V1, V2]), (INCOMPATIBLE, [INCOMPATIBLE])])
def test_an_earlier_version_never_displaces_a_needed_one(second, texts):
    target = Shared({"a": PERSON}, CONFLUENT)
    target.faults["PUT"] = [DENIED] * 9
    move(history(V1, second), target, SECOND)
    assert [version.content.text for version in target.state.versions("t-value")] == texts


def test_used_versions_that_are_incompatible_are_both_registered():
    target = Shared({"a": PERSON}, CONFLUENT)
    target.faults["PUT"] = [DENIED] * 9
    loaded, _ = move(history(V1, INCOMPATIBLE), target, NewRecord(framed(1, b"\2")), SECOND)
    assert list(map(target.read, loaded)) == [{"a": 1}, {"a": 1, "b": 2}]


def test_an_existing_subject_gets_no_earlier_version_and_none_of_its_references():
    source, target = Registry({"part": ORDER}), Shared({"t-value": V2})
    source.call("PUT", "/config", {"compatibility": "NONE"})
    source.add("t-value", record({"name": "a", "type": "Order"}), references=[reference("Order", "part")])
    source.add("t-value", V2)
    long_key = (2 * 2**24).to_bytes(8)  # starts like the id of the earlier version
    [loaded], warnings = move(source, target, NewRecord(framed(3, b"\2\4"), long_key))
    assert (target.state.subject_names(), loaded.key) == (["t-value"], long_key)
    assert warnings == "rewrote the schema id 3 to 1 in 1 value, to match this registry"


@pytest.mark.parametrize("maker", MAKERS)
def test_a_referenced_subject_has_its_earlier_versions_too(maker):
    source, target = history(V1, V2, subject="part"), Shared({"a": PERSON}, maker)
    source.add("t-value", record({"name": "r", "type": "R"}, name="Box"), references=[reference("R", "part", 2)])
    [loaded], _ = move(source, target, NewRecord(framed(3, b"\2\4")))
    assert [version.content.text for version in target.state.versions("part")] == [V1, V2]
    assert target.read(loaded) == {"r": {"a": 1, "b": 2}}


def test_a_reference_does_not_pull_a_version_before_its_predecessor():
    schemas = [saved(1, subject="z"), saved(2, subject="z", version=2)]
    schemas += [saved(3, subject="b", references=(("n", "z", 2),)), saved(4, references=(("n", "b", 1),))]
    assert [schema.id for schema in in_order(schemas)] == [1, 2, 3, 4]


def test_a_history_that_is_too_long_loses_its_oldest_versions(monkeypatch):
    monkeypatch.setattr(export, "_MAX_EARLIER_CHARACTERS", 10)
    target = Shared()
    _, warnings = move(history('"int"', V1, V2), target, NewRecord(framed(3, b"\2\4")))
    assert target.call("GET", "/subjects/t-value/versions") == [2, 3]
    assert "lacks earlier versions of t-value" in warnings


def test_a_file_without_earlier_versions_gets_a_warning():
    assert "no version of t-value before 2" in load(Shared(), saved(1, version=2))[1]


def test_a_deleted_version_does_not_become_the_latest_where_ids_are_assigned():
    source, target = history(V1, V2), Shared({"a": PERSON}, CONFLUENT)
    source.call("DELETE", "/subjects/t-value/versions/2")
    [loaded], _ = move(source, target, SECOND)
    assert (target.state.latest("t-value").content.text, target.read(loaded)) == (V1, {"a": 1, "b": 2})


@pytest.mark.parametrize(
    ("schema_type", "first", "second"),
    [
        ("AVRO", json.dumps(ORDER, sort_keys=True), json.dumps(ORDER, sort_keys=True)),
        ("JSON", '{"title": "a", "type": "object"}', '{"type": "object", "title": "a"}'),
        ("PROTOBUF", PROTO, PROTO.replace("{", "{\n")),
    ],
)
def test_subjects_share_an_id_however_its_text_is_spelled(schema_type, first, second, tmp_path):
    schemas = [saved(7, text, name, schema_type=schema_type) for name, text in (("a", first), ("b", second))]
    for name, text in folder_files(schemas).items():
        (tmp_path / name).write_text(text)
    target = Shared()
    for is_new in True, False:
        outcomes = registration.register(target.call, files.read([tmp_path], pytest.fail), pytest.fail)
        assert [(outcome.version.id, outcome.is_new) for outcome in outcomes] == [(7, is_new)] * 2


def test_another_order_of_messages_is_another_schema():
    target = Shared()
    target.add("a", 'syntax = "proto3"; message A { string a = 1; } message B { int32 b = 1; }', schemaType="PROTOBUF")
    assert load(target, saved(1, PROTO, schema_type="PROTOBUF"))[0] == [2]


@pytest.mark.parametrize("subject", ["t-value", "shop.Order"])
@pytest.mark.parametrize("is_in_header", [False, True])
@pytest.mark.parametrize(
    ("schema_type", "schema", "payload"),
    [("AVRO", ORDER, PAYLOAD), ("PROTOBUF", PROTO, b"\2\2\n\1x\x78\1"), ("JSON", {"type": "string"}, b'{"a": 1}')],
)
def test_real_records_are_rewritten_even_beside_a_broken_one(subject, is_in_header, schema_type, schema, payload):
    source = Registry()
    source.add(subject, schema, schemaType=schema_type)

    def new(number, data):
        headers = [(VALUE_HEADER, framed(number, b""))]
        return NewRecord(data, headers=headers) if is_in_header else NewRecord(framed(number, data), headers=())

    loaded, _ = move(source, Shared({"a": PERSON}, KARAPACE), new(1, payload), new(1, b"\xff" * 9))
    assert loaded[0] == new(2, payload)


@pytest.mark.parametrize("fields", [{"text": "?"}, {"contract": (("ruleSet", {"encodingRules": [{"name": "e"}]}),)}])
def test_records_that_cannot_be_checked_are_rewritten(fields):
    schema = saved(1, **fields)
    rewriter = Rewriter([schema], {schema.place: schema._replace(id=2)})
    assert rewriter.rewrite(NewRecord(framed(1, b"\xff" * 9))).value == framed(2, b"\xff" * 9)


def test_a_running_consumer_never_reads_an_order_as_a_person():
    target = Shared({"people": PERSON})
    target.purge("people")
    [loaded], _ = move(Registry({"t-value": ORDER}), target, FIRST)
    assert (loaded.value, target.read(loaded)) == (framed(2, PAYLOAD), VALUE)


SUBJECTS, FIELDS = st.sampled_from(["t-value", "a", "b"]), st.sampled_from("uvwxyz")
STEPS = st.one_of(
    st.tuples(st.just("register"), SUBJECTS, FIELDS),
    st.tuples(st.sampled_from(["delete", "purge"]), SUBJECTS),
    st.tuples(st.just("compact")),
    st.tuples(st.just("load"), SUBJECTS, st.lists(st.tuples(st.integers(1, 6), FIELDS), min_size=1, max_size=3)),
)


@pytest.mark.slow
@settings(max_examples=100)
@given(st.sampled_from(MAKERS), st.lists(STEPS, min_size=6, max_size=14))
def test_no_id_ever_has_two_meanings(maker, steps):
    target, meanings = Shared(maker=maker), {}

    def load_records(subject, versions):
        fields = dict(versions)
        schemas = [
            saved(number, record(optional(name)), subject, version=version)
            for version, (number, name) in enumerate(fields.items(), 1)
        ]
        rewriter = Rewriter(schemas, restore(target.call, schemas, lambda _: None, "t"))
        for number, name in fields.items():
            assert target.read(rewriter.rewrite(NewRecord(framed(number, b"\2")))) == {name: 1}
        assert target.state.modes == {}

    for action, *arguments in steps:
        # Another registry that is emptied looks like a new one, so it keeps a subject.
        if action == "load":
            load_records(*arguments)
        elif action == "register":
            target.add(arguments[0], record(optional(arguments[1])))
        elif action == "compact":
            target.compact()
        elif action == "delete" or maker == OURS or target.state.subject_names() != arguments:
            delete = partial(target.call, "DELETE", f"/subjects/{arguments[0]}")
            for is_permanent in (False, True) if action == "purge" else (False,):
                with suppress(RegistryError):  # the subject need not exist
                    delete(permanent=is_permanent)
        for version in target.everything():
            assert meanings.setdefault(version["id"], version["schema"]) == version["schema"]


def test_a_concurrent_load_does_not_register_a_version_twice(monkeypatch):
    target, check_writable = Shared(), Target.check_writable
    calls = count()

    def overtake(self, subject):
        if next(calls) == 1:  # just before the registration
            load(target, saved(7))
        check_writable(self, subject)

    monkeypatch.setattr(Target, "check_writable", overtake)
    assert load(target, saved(7))[0] == [7]
    assert target.direct("GET", "/subjects/t-value/versions") == [1]


def test_metadata_that_the_registry_drops_is_reported():
    target = Shared()
    target.direct = lambda method, path, body=None, **query: Shared.direct(
        target, method, path, body and {name: body[name] for name in body.keys() - {"metadata"}}, **query
    )
    assert (
        "has not stored the metadata" in load(target, saved(7, contract=(("metadata", {"tags": {"a": ["PII"]}}),)))[1]
    )


@pytest.mark.parametrize("maker", MAKERS)
@pytest.mark.parametrize(("saved_id", "subject"), [(1, "a"), (2, "a"), (9, "a"), (9, "t-key")])
def test_a_schema_that_the_registry_has_gets_its_id_as_predicted(maker, saved_id, subject):
    target = Shared({"people": PERSON, subject: json.dumps(ORDER, indent=1)}, maker)
    schema, log = saved(saved_id, subject="source-key", used_by=("key",)), list(target.log)
    assert (forecast(target.call, [schema], "t")[schema.place].id, target.log) == (2, log)
    assert load(target, schema)[0] == [2]


@pytest.mark.parametrize(("saved_id", "new_id"), [(9, 9), (1, 2)])
def test_keep_ids_keeps_a_free_id_of_a_schema_that_the_registry_has(saved_id, new_id):
    assert load(Shared({"people": PERSON, "a": ORDER}), saved(saved_id), keep_ids=True)[0] == [new_id]


def test_keys_get_the_id_of_their_topic_if_a_schema_has_two():
    target, schema = Shared({"t-key": ORDER}), saved(9, subject="source-key", used_by=("key",))
    assert [load(target, schema, keep_ids=True)[0], load(target, schema)[0]] == [[9], [1]]


@pytest.mark.parametrize(("maker", "saved_id", "is_kept"), [(OURS, 9, True), (OURS, 1, False), (CONFLUENT, 9, False)])
def test_the_forecast_says_whether_a_new_schema_keeps_its_id(maker, saved_id, is_kept):
    target, schema = Shared({"people": PERSON}, maker), saved(saved_id, subject="t-key", used_by=("key",))
    log = list(target.log)
    assert (forecast(target.call, [schema], "t")[schema.place].id == saved_id, target.log) == (is_kept, log)
    assert (load(target, schema)[0] == [saved_id]) == is_kept
