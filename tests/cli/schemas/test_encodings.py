"""Each reader of schema files reads Unicode, and rejects a code page."""

import json
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from io import StringIO
from pathlib import Path
from unittest.mock import patch

import pytest

from pykbroker.cli.main import main
from pykbroker.workbench.admin.project.preparing import prepare
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.registry.transfer import files
from pykbroker.workbench.serde.schema_file import read_console_schema
from tests.cli.schemas.test_files import proto, record
from tests.cli.schemas.test_front_ends import rest
from tests.cli.schemas.test_sibling_folders import refers_to
from tests.support.http_broker import served
from tests.support.kit_notices import captured_notices
from tests.workbench.web.test_topics import binary

WORD = "Größe in €"
SCHEMAS = {
    ".avsc": '{"type": "record", "name": "Order",\n"fields": [{"name": "a", "type": "string", "default": "WORD"}]}\n',
    ".json": '{"type": "object",\n"description": "WORD", "properties": {}}\n',
    ".proto": 'syntax = "proto2";\nmessage Order { optional string a = 1 [default = "WORD"]; }\n',
}
TYPES = {".avsc": "AVRO", ".json": "JSON", ".proto": "PROTOBUF"}
TOOLS = {".avsc": "avro", ".json": "json-schema", ".proto": "protobuf"}
LINE = '{"a": "x"}'


def run(*arguments, line=""):
    """Returns the messages of a command, which must succeed."""
    Path("input").write_text(line)
    with ExitStack() as stack:
        stack.enter_context(patch("sys.stdin", stack.enter_context(open("input"))))
        stack.enter_context(redirect_stdout(stack.enter_context(open("output", "w"))))
        messages = stack.enter_context(redirect_stderr(StringIO()))
        code = main(list(map(str, arguments)))
    assert code == 0, messages.getvalue()
    return messages.getvalue()


def latest(kafka, subject):
    return rest(kafka, f"/subjects/{subject}/versions/latest")["schema"]


# Each front end takes a broker, a file and an unused name. It returns the text that it has read, and its messages.


def register(kafka, path, name):
    messages = run("schemas", "register", path, "--subject", name, "--registry", kafka.schema_registry_url)
    return latest(kafka, name), messages


def check(kafka, path, name):
    text, _ = register(kafka, path, name)
    messages = run("schemas", "check", path, "--subject", name, "--registry", kafka.schema_registry_url)
    assert "is already" in Path("output").read_text()
    return text, messages


def diff(kafka, path, name):
    text, _ = register(kafka, path, name)
    messages = run("schemas", "diff", name, path, "--registry", kafka.schema_registry_url)
    assert "do not differ" in messages
    return text, messages


def as_import(kafka, path, name):
    texts = {".avsc": record("Batch", "Order"), ".json": refers_to(path.name), ".proto": proto("Batch", path.name)}
    (importer := path.with_stem("batch")).write_text(texts[path.suffix.lower()])
    try:
        _, messages = register(kafka, importer, name)
    finally:
        importer.unlink()
    [reference] = rest(kafka, f"/subjects/{name}/versions/1")["references"]
    text = latest(kafka, reference["subject"])
    for subject in (name, reference["subject"]):
        rest(kafka, f"/subjects/{subject}", method="DELETE")
    return text, messages


def with_type(*arguments, line=""):
    read_type, types = files.read_type, []
    with patch.object(files, "read_type", lambda *given: types.append(read_type(*given)) or types[-1]):
        messages = run(*arguments, line=line)
    return types[-1][0].texts.schemas[0][1].text, messages


def produce(kafka, path, name):
    kafka.create_topic(name)
    return with_type("produce", name, "--value-type", path, "-b", kafka.bootstrap_servers, line=LINE)


def consume(kafka, path, name):
    kafka.create_topic(name)
    return with_type("consume", name, "--value-type", path, "-e", "-b", kafka.bootstrap_servers)


def prepared(text):
    Path("pykbroker.toml").write_text(text, encoding="utf-8")
    try:
        state = prepare(read_project("pykbroker.toml"), {}, (messages := []).append)
    finally:
        Path("pykbroker.toml").unlink()
    return state, "\n".join(messages)


def project_folder(kafka, path, name):
    state, messages = prepared(f"schemas = '{path.parent}'")
    return state.schemas.entries[0].content.text, messages


def project_type(kafka, path, name):
    state, messages = prepared(f"[topics.t]\nvalue_type = '{path}'")
    return state.types["t"].value.texts.schemas[0][1].text, messages


def kit(kafka, path, name):
    with captured_notices() as lines:
        kafka.register_schema(name, path)
    return latest(kafka, name), "\n".join(lines)


def web_page(api, path, name):
    response = api.call("schemas/register", name=name, file_name=path.name, content=binary(path.read_bytes()))
    return api.ask(f"/registry/subjects/{name}/versions/1", method="GET")[1]["schema"], "\n".join(response["warnings"])


def console(kafka, path, name, *properties, line=LINE):
    kafka.create_topic(name)
    properties += (f"value.schema.file={path}", f"schema.registry.url={kafka.schema_registry_url}")
    arguments = ["--topic", name, "--bootstrap-server", kafka.bootstrap_servers]
    arguments += [word for text in properties for word in ("--property", text)]
    messages = run(f"kafka-{TOOLS[path.suffix.lower()]}-console-producer", *arguments, line=line)
    return latest(kafka, f"{name}-value"), messages


def console_key(kafka, path, name):
    (value := Path(f"value{path.suffix}")).write_text(SCHEMAS[path.suffix.lower()])
    properties = ("parse.key=true", f"key.schema.file={path}")
    _, messages = console(kafka, value, name, *properties, line=f"{LINE}\t{LINE}")
    return latest(kafka, f"{name}-key"), messages


CONSOLE = (console, console_key)
FRONT_ENDS = (register, check, diff, as_import, produce, consume, project_folder, project_type, kit, web_page, *CONSOLE)
ENCODINGS = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le")


@pytest.fixture
def api():
    with served() as api:
        yield api


@pytest.mark.full
@pytest.mark.parametrize("read", FRONT_ENDS)
def test_each_front_end_reads_unicode_and_rejects_a_code_page(request, tmp_path, monkeypatch, read):
    broker = request.getfixturevalue("api" if read is web_page else "kafka")
    monkeypatch.chdir(tmp_path)
    for suffix, schema in SCHEMAS.items():
        if suffix == ".json" and read in (produce, consume, project_type):
            continue  # a type cannot be a JSON Schema
        for encoding in (*ENCODINGS, "cp1252"):
            (path := Path(name := f"{suffix[1:]}-{encoding}", f"order{suffix}")).parent.mkdir()
            path.write_bytes(schema.replace("WORD", WORD).encode(encoding))
            if encoding in ENCODINGS:
                text, messages = read(broker, path, name)
                assert (WORD in text, "UTF-8" in messages) == (True, False), name
            else:
                with pytest.raises(Exception, match="line 2 is not UTF-8: save the file as UTF-8"):
                    read(broker, path, name)


@pytest.mark.parametrize(
    ("suffix", "text", "warning"),
    [
        (".proto", 'syntax = "proto3";\rmessage A {}\r// Size\rmessage B {}\r', "CR alone"),
        (".json", json.dumps({"schemaType": "JSON", "schema": '{"type": "string"}'}), "REST body"),
        (".proto", 'syntax = "proto3";\r\n// Size\r\nmessage A {}\r\n', None),
        (".avsc", '// Size\r"string"\r', None),
    ],
)
def test_the_console_producers_warn_of_a_file_that_other_readers_understand(tmp_path, suffix, text, warning):
    (path := tmp_path / f"a{suffix}").write_bytes(text.encode("latin-1"))
    assert read_console_schema(str(path), (messages := []).append, TYPES[suffix]) == text
    assert [warning in message for message in messages] == ([True] if warning else [])


@pytest.mark.parametrize("suffix", SCHEMAS)
def test_the_error_for_a_misread_file_names_its_encoding(tmp_path, suffix):
    # In Shift JIS, the second byte of this character is a backslash.
    (path := tmp_path / f"a{suffix}").write_bytes(SCHEMAS[suffix].replace("WORD", "表").encode("shift-jis"))
    with pytest.raises(
        files.FileError,
    ) as caught:
        files.read([path], pytest.fail)
    assert str(caught.value).count("line 2 is not UTF-8") == 1
