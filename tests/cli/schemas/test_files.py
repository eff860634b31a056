import errno
import json
import os
from pathlib import Path
from typing import Any

import pytest

from pykbroker.workbench.registry.transfer.files import FileError, read
from pykbroker.workbench.schemas.base import MAX_REFERENCE_DEPTH

pytestmark = pytest.mark.slow


def record(name: str, *types: Any) -> str:
    fields = [{"name": f"f{number}", "type": kind} for number, kind in enumerate(types)]
    return json.dumps({"type": "record", "name": name, "fields": fields}, ensure_ascii=False)


def proto(name: str, *imports: str) -> str:
    return 'syntax = "proto3";\n' + "".join(f'import "{path}";\n' for path in imports) + f"message {name} {{}}\n"


def plan(folder: Path, files: dict[str, str], only: str = "") -> list[tuple[str, dict[str, str]]]:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return [(entry.subject, entry.references) for entry in read([folder / only], pytest.fail)]


def test_files_are_ordered_by_path_and_follow_their_imports(tmp_path: Path) -> None:
    files = {
        "z/types.avsc": record("x.Address", {"type": "enum", "name": "Country", "symbols": ["A"]}),
        "b-value.avsc": record("x.B", "Country", "Address"),
        "a.avsc": record("x.A", "B"),
        "C.AVSC": '"int"',
        "e\u0301.avsc": '"int"',
        "._a.avsc": "\0",
        ".git/a.json": "[",
        "README.md": "",
    }
    to_address = {"x.Country": "x.Address"}
    expected = [("C", {}), ("x.Address", {}), ("x.B", to_address), ("b-value", to_address), ("a", {"x.B": "x.B"})]
    assert plan(tmp_path, files) == [*expected, ("\xe9", {})]


def test_protobuf_imports_are_subjects(tmp_path: Path) -> None:
    files = {
        "a.proto": proto("A", "common/b.proto", "google/protobuf/timestamp.proto"),
        "common/b.proto": proto("B", "c.proto"),
        "common/c.proto": proto("C"),
    }
    expected = [
        ("c.proto", {}),
        ("common/b.proto", {"c.proto": "c.proto"}),
        ("a", {"common/b.proto": "common/b.proto"}),
    ]
    assert plan(tmp_path, files) == plan(tmp_path, files, "a.proto") == expected


def test_a_json_schema_ref_resolves_by_path_or_id(tmp_path: Path) -> None:
    files = {
        "a/a.json": '{"$id": "urn:a", "allOf": [{"$ref": "../b.json#/$defs/n"}, {"$ref": "urn:c"}]}',
        "b.json": '{"$defs": {"n": {"type": "number"}}}',
        "c.json": '{"$id": "urn:c"}',
    }
    assert plan(tmp_path, files)[-1] == ("a", {"../b.json": "b.json", "urn:c": "c.json"})


@pytest.mark.parametrize("url", ["file:b.json", "file://b.json", "file://./b.json"])
def test_a_relative_file_url_is_a_path_unless_it_is_an_id(tmp_path: Path, url: str) -> None:
    files = {"a.json": json.dumps({"$ref": f"{url}#/$defs/n"}), "b.json": '{"$defs": {"n": {"type": "number"}}}'}
    assert ("a", {url: "b.json"}) in plan(tmp_path, files)
    assert ("a", {url: "c.json"}) in plan(tmp_path, {"c.json": json.dumps({"$id": url, "$defs": {"n": {}}})})


def test_a_single_file_ignores_the_files_that_it_does_not_need(tmp_path: Path) -> None:
    files = {"a.avsc": record("A", "B"), "b.avsc": record("B"), "c.avsc": "{", "package.json": "[]"}
    assert plan(tmp_path, files, "a.avsc") == [("B", {}), ("a", {"B": "B"})]


@pytest.mark.parametrize(
    ("files", "problem"),
    [
        ({"a.txt": ""}, "contains no schema file .* Add one, .* remove its key `schemas`"),
        ({"a.avdl": ""}, r"a\.avdl: Avro IDL cannot be read\. Convert it"),
        ({"a.avsc": "{"}, r"a\.avsc: .*JSON"),
        ({"a.avsc": record("A", "B")}, r"a\.avsc: it uses 'B', which is in no source file"),
        ({"a.avsc": record("A", "B"), "b.avsc": record("B", "A")}, r"cycle \(a.avsc -> b.avsc -> a.avsc\)"),
        ({"a.avsc": record("A", "B"), "b.avsc": record("B"), "c.avsc": record("B")}, "both b.avsc and c.avsc"),
        ({"a.avsc": '"int"', "b/a.json": "{}"}, "has the same subject, a"),
        ({"a.proto": proto("A", "../out.proto"), "../out.proto": proto("B")}, "is in no source file"),
        ({"a.json": '{"$ref": "../out.json"}', "../out.json": "{}"}, "is in no source file"),
        ({"a.json": '{"$ref": "file://../out.json"}', "../out.json": "{}"}, "is in no source file"),
        ({"a.json": '{"items": {"$ref": "a.json#"}}'}, "refers to itself as 'a.json'"),
        ({f"{n}.proto": proto(f"M{n}", f"{n + 1}.proto") for n in range(MAX_REFERENCE_DEPTH + 1)}, "chain of more"),
    ],
)
def test_a_problem_names_its_file(tmp_path: Path, files: dict[str, str], problem: str) -> None:
    with pytest.raises(FileError, match=problem):
        plan(tmp_path / "schemas", files)


def test_a_link_may_not_leave_the_folder(tmp_path: Path) -> None:
    plan(tmp_path, {"out.avsc": '"int"', "in/.data/b.avsc": '"int"'})
    (tmp_path / "in/b.avsc").symlink_to(tmp_path / "in/.data/b.avsc")
    assert plan(tmp_path / "in", {}) == [("b", {})]
    (tmp_path / "in/a.avsc").symlink_to(tmp_path / "out.avsc")
    with pytest.raises(FileError, match="leads out of"):
        plan(tmp_path / "in", {})


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be"])
def test_the_encoding_and_the_line_ends_do_not_matter(tmp_path: Path, encoding: str) -> None:
    text = '{\n"title": "Größe"\n}\n'
    (tmp_path / "a.json").write_text(text, encoding=encoding, newline="\r\n")
    assert [entry.content.text for entry in read([tmp_path], pytest.fail)] == [text]


def test_a_folder_that_cannot_be_listed_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    scandir = os.scandir

    def denying(path: str) -> Any:  # chmod would not stop root
        if Path(path).name == "private":
            raise PermissionError(errno.EACCES, "Permission denied", path)
        return scandir(path)

    with monkeypatch.context() as patch:
        patch.setattr(os, "scandir", denying)
        with pytest.raises(FileError, match=r"private.*Permission denied"):
            plan(tmp_path, {"a.avsc": '"int"', "private/b.avsc": '"int"'})
