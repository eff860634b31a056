"""One table of damaged files. Every front end that reads the format names the same cause."""

import bz2
import gzip
import json
import lzma

import pytest

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.dumps.objects import objects_in
from pykbroker.workbench.serde.json_file import json_lines, json_rows
from pykbroker.workbench.serde.record import NewRecord
from tests.workbench.loading import front_ends

pytestmark = pytest.mark.slow

LINES = [saved_topic.record_line(NewRecord("é".encode(), b"k", [], 0, None))] * 2
SAVED = "".join([saved_topic.head_line("t", 1, {}), *LINES, saved_topic.END_LINE]).encode()
KCAT = b'{"topic":"t","partition":0,"offset":0,"tstype":"create","ts":1,"broker":1,"key":"k","payload":"v"}\n'
RPK = json.dumps(
    {"topic": "t", "key": "k", "value": "v", "timestamp": 1, "partition": 0, "offset": 0}, indent=2
).encode()
JSON_LINES, CSV = '{"a":"é"}\n'.encode() * 3, 'id,name,n\n1,"Ann é",5\n2,"Bob é",6\n'.encode()
CUT, ZEROS = "is incomplete: it is truncated in line", "is incomplete: it ends with zero bytes in line"

PLAIN = ["plain_command", "plain_kit", "page", "project"]
ALL = ["command", "kit", *PLAIN]
# The name and content of each file, the front ends that read its format, and the cause.
FILES = {
    "saved, cut in its first word": ("a.kafka", SAVED[:8], ALL, f"{CUT} 1"),
    "saved, cut in its first line": ("a.kafka", SAVED[:40], ALL, f"{CUT} 1"),
    "saved, cut in a character": ("a.kafka", SAVED[: SAVED.rindex(b"\xa9")], ALL, f"{CUT} 3"),
    "saved, cut after a line": ("a.kafka", SAVED[:-14], ALL, 'its last line, {"end": true}, is missing'),
    "saved, cut and ended": (
        "a.kafka",
        SAVED[:-30] + b"\n",
        ALL,
        "line 3 is not a valid record: it ends in the middle",
    ),
    "saved, broken first line": ("a.kafka", SAVED[:40] + b"\n", ALL, "line 1 is not a valid description of the topic"),
    "saved, with zeros": ("a.kafka", SAVED[:-30] + bytes(500), ALL, f"{ZEROS} 3"),
    "saved, with late zeros": ("a.kafka", SAVED + b"\n" * 5000 + bytes(500), ALL, f"{ZEROS} 5005"),
    "saved as Windows-1252": ("a.kafka", SAVED.decode().encode("cp1252"), ALL, "line 2 is not UTF-8"),
    "saved as UTF-16, cut": ("a.kafka", SAVED.decode().encode("utf-16")[:-61], ALL, f"{CUT} 3"),
    "empty": ("a.kafka", b"", ALL, "it is empty"),
    "merge conflict": ("a.kafka", b"<<<<<<< HEAD\n" + SAVED, ALL, "the markers of a merge conflict"),
    "error page": ("a.csv", b"<!DOCTYPE html>\n<p>404\n", ALL, "it is a web page"),
    "error of S3": ("a.csv", b'<?xml version="1.0"?>\n<Error><Code>Denied</Code></Error>', ALL, "a server's error"),
    "pointer": ("a.kafka", b"version https://git-lfs.github.com/spec/v1\n", ALL, "run `git lfs pull`"),
    "gzip": ("a.kafka.gz", gzip.compress(SAVED), ALL, "compressed with gzip, not text: unpack it with `gzip -d`"),
    "gzip, cut": ("a.csv", gzip.compress(CSV)[:20], ALL, "compressed with gzip"),
    "bzip2": ("a.jsonl", bz2.compress(JSON_LINES), ALL, "compressed with bzip2"),
    "xz": ("a", lzma.compress(CSV), ALL, "compressed with xz"),
    "Snappy": ("a.sz", b"\xff\x06\0\0sNaPpY\x01\x05abcdef", ALL, "compressed with Snappy"),
    "Avro": ("a.avro", b"Obj\x01\x04\x14avro.codec\x08null", ALL, "it is an Avro container"),
    "kcat, cut in its first record": ("a.json", KCAT[:70], ALL, f"the dump {CUT} 1"),
    "kcat, cut": ("a.json", (KCAT * 3)[:-20], ALL, f"the dump {CUT} 3"),
    "kcat, broken": ("a.json", KCAT + KCAT[:-4] + b"\n" + KCAT, ALL, "line 2 is not valid JSON: it ends in the middle"),
    "rpk, cut in its first record": ("a.json", RPK[:40], ALL, f"the file {CUT} 4"),
    "rpk, cut": ("a.json", RPK + b"\n" + RPK[:40], ALL, f"the dump {CUT} 12"),
    "JSON lines, cut": ("a.jsonl", JSON_LINES[:-5], PLAIN, f"{CUT} 3"),
    "JSON lines as UTF-16, cut": ("a.jsonl", JSON_LINES.decode().encode("utf-16")[:-5], PLAIN, f"{CUT} 3"),
    "JSON lines, indented": ("a.jsonl", b'[\n{"a": 1}\n]\n', PLAIN, "the format is json, not jsonl"),
    "JSON, cut": ("a.json", b'[\n{"a": 1},\n{"a": tr', PLAIN, f"{CUT} 3"),
    "CSV, cut in a quote": ("a.csv", CSV[:-8], PLAIN, "a quote is not closed, so the file may be truncated"),
    "CSV, cut in its header": ("a.csv", b'"id","na', PLAIN, "line 1 is not valid CSV: a quote is not closed"),
    "CSV of R, with spaces": ("a.csv", b'"id" "n"\n"1" 1 5\n', PLAIN, "It is read as one column; correct the file"),
    "CSV, cut in a row": ("a.csv", CSV[:-3], PLAIN, "the file may be truncated: line 3"),
    "CSV, cut in a row, with few zeros": ("a.csv", b"a,b,c\n1,2,3\n4,5" + bytes(3), PLAIN, f"{ZEROS} 3"),
    "JSON, without its end": ("a.json", b'[\n{"a": 1}\n', PLAIN, "Add the missing end, or copy or export the file"),
    "JSON lines with zeros": ("a.jsonl", JSON_LINES[:-5] + bytes(500), PLAIN, "Copy or export it again"),
    "CSV, cut in a character": ("a.csv", "id,name\n1,é".encode()[:-1], PLAIN, "truncated inside a character"),
    "CSV in a code page": ("a.csv", "id,city\n1,Łódź\n".encode("cp1250"), PLAIN, "line 2 is not UTF-8: save the file"),
    "CSV after >>": ("a.csv", CSV.decode().encode("utf-16") + b"3,Al,7\r\n", PLAIN, "line 4 mixes UTF-16"),
    "CSV with late zeros": ("a.csv", CSV + b"\n" * 5000 + bytes(500), PLAIN, f"{ZEROS} 5004"),
    "lines with late zeros": ("a.txt", b"a,b\n1,2" + b"\n" * 5000 + bytes(500), PLAIN, f"{ZEROS} 5002"),
}


@pytest.fixture(scope="module")
def kafka():
    with front_ends.KafkaBroker(settings=front_ends.SETTINGS) as kafka:
        kafka.create_topic(front_ends.TOPIC, 1)
        yield kafka


@pytest.mark.parametrize("case", FILES)
def test_each_front_end_names_the_cause(kafka, tmp_path, case):
    name, content, readers, cause = FILES[case]
    (path := tmp_path / name).write_bytes(content)
    said = {front_end: front_ends.said_by(front_end, kafka, path) for front_end in readers}
    assert {front_end: text for front_end, text in said.items() if cause not in text} == {}


@pytest.mark.parametrize("read", [json_lines, json_rows, objects_in])
def test_json_that_is_cut_anywhere_is_called_incomplete(read):
    text = '{"a": [-1.5e+10, true, false, null, "\\u00e9\\ud83d\\ude00\\n"], "b": {}}'
    for end in range(1, len(text)):
        with pytest.raises(ValueError, match=f"{CUT} 1"):
            list(read(iter([text[:end]])))
