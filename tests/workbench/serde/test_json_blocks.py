"""Generated JSON lines give their known records, and the same errors as in a pipe, which is read line by line."""

import io
import random

import pytest

from pykbroker.text.json_text import verbatim_decoder
from pykbroker.workbench.serde import json_blocks
from pykbroker.workbench.serde.file_records import records_of
from pykbroker.workbench.serde.options import ReadOptions
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.text import in_memory

KEYS = {"7": b"7", "1.10": b"1.10", '"Zo\\u00eb"': "Zoë".encode(), "null": None, '{"a": [1, true]}': b'{"a":[1,true]}'}
TEXTS = ("", "plain", "Zoë 😀", "\u2028 \x85", "```", "<<<<<<< ", "\\n\\r")
UNUSUAL = (
    *(b"null", b"7", b'"id"', b'[{"id":1}]', b'{"ID":1}', b'{"id":1,"id":2}', b'{"id":1,"a":1,"a":2}', b"{}"),
    *(b'{"id":"\\ud800"}', b'{"id":"\xff"}', b'{"id":1}\0\0', b'\xef\xbb\xbf{"id":1}', b'{"id":NaN}'),
    *(b'{"id":1}{"id":2}', b'{"id":1},{"id":2}', b'{"id":', b'{"id":\r1}', b'{"id":1}\r{"id":2}', b'{\n"id": 1\n}'),
    *(b'{"id":[1\n2]}', b"```", b"<<<<<<< HEAD", b'1|{"id":1}', b'{"id":' + b"[" * 100_000),
)


class Pipe(io.BytesIO):
    def seekable(self) -> bool:
        return False


def generated(rng: random.Random, key: str | None) -> tuple[list[bytes], list[NewRecord]]:
    lines, records = [], []
    for _ in range(rng.randint(2, 12)):
        lines += [rng.choice((b"\n", b" \r\n"))] * (rng.random() < 0.2)
        spelled = rng.choice(list(KEYS))
        value = f'{{"text": "{rng.choice(TEXTS)}", "id":{spelled}}}'.encode()
        lines.append(rng.choice((b"", b" ")) + value + rng.choice((b"\n", b"\r\n", b"\t\n")))
        records.append(NewRecord(value, KEYS[spelled] if key else None, line=len(lines)))
    return lines, records


def outcome(file, suffix: str, key: str | None) -> list:
    results = []
    try:
        results.extend(records_of(file, suffix, key, ReadOptions()))
    except ValueError as error:
        results.append(repr(error))
    return results


@pytest.mark.parametrize("key", [None, "id"])
def test_ordinary_lines_are_read_in_blocks(monkeypatch, key):
    monkeypatch.setattr(json_blocks, "_BLOCK_BYTES", 100)
    rng = random.Random(1)
    for _ in range(200):
        lines, expected = generated(rng, key)
        data = rng.choice((b"", b"\xef\xbb\xbf")) + b"".join(lines).removesuffix(rng.choice((b"", b"\r\n")))
        blocks = json_blocks.record_blocks(in_memory(data), key, verbatim_decoder())
        assert [record for block in blocks for record in block] == expected
        assert outcome(in_memory(data), ".jsonl", key) == expected


@pytest.mark.parametrize("key", [None, "id"])
@pytest.mark.parametrize("suffix", [".jsonl", ".json", ".txt"])
def test_an_unusual_line_has_the_same_outcome_as_in_a_pipe(monkeypatch, suffix, key):
    monkeypatch.setattr(json_blocks, "_BLOCK_BYTES", 100)
    rng = random.Random(2)
    files = [b'{"id": 1}\n', b'\n{"id": 1}\n\n', b"\n", b""]
    for unusual in UNUSUAL * 5:
        lines, _ = generated(rng, key)
        lines.insert(rng.randint(0, len(lines)), unusual + b"\n")
        files.append(b"".join(lines))
    for data in files:
        assert outcome(in_memory(data), suffix, key) == outcome(io.BufferedReader(Pipe(data)), suffix, key), data[:999]
