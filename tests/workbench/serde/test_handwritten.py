"""Records that are written by hand. test_generated_dumps.py draws the usual forms."""

import pytest

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.dumps.recognition import envelope_problem, tool_of
from pykbroker.workbench.serde.text import in_memory


def read(text, topic="t", **options):
    data = text if isinstance(text, bytes) else text.encode()
    return saved_topic.stream_file(in_memory(data), topic, pytest.fail, **options)[0]


@pytest.mark.parametrize(
    ("value", "data"),
    [("1.10", b"1.10"), ('[1e3, {"a": -0}]', b'[1e3,{"a":-0}]'), ("false", b"false"), ('""', b""), ("{}", b"{}")],
)
def test_json_keeps_its_numbers(value, data):
    (record,) = read(f'{{"value": {value}, "key": {value}, "headers": {{"h": {value}}}}}').records
    assert record[:3] == (data, data, [("h", data)])


@pytest.mark.parametrize(
    "headers",
    [
        '{"a": {"base64": "/w=="}, "a": null}',
        '[["a", {"base64": "/w=="}], [{"base64": "YQ=="}, null]]',
        '[{"key": "a", "value": {"base64": "/w=="}}, {"key": "a", "value": null}]',
    ],
)
def test_each_form_of_headers_keeps_bytes_and_repeated_names(headers):
    (record,) = read(f'{{"value": 1, "headers": {headers}}}').records
    assert record.headers == [("a", b"\xff"), ("a", None)]


def test_the_records_keep_the_order_of_the_file_and_can_be_read_twice():
    topic = read('[{"value": 1, "partition": 2, "timestamp": 9},\n {"value": 2,\n  "timestamp": 3}]')
    assert (topic.name, topic.partitions, topic.is_dump, topic.is_handwritten) == ("t", 3, True, True)
    assert list(topic.records) == list(topic.records) == [(b"1", None, [], 2, 9, 1), (b"2", None, [], None, 3, 2)]


REJECTED = {
    "line 2 has no value": '{"key": "k"}',
    "line 2 has the field 'value' twice": '{"value": 1, "value": 2}',
    "line 2: the timestamp must be milliseconds .* not 1714564800$": '{"value": 1, "timestamp": 1714564800}',
    "line 2: the partition must be a number": '{"value": 1, "partition": -1}',
    "0 or more, not true": '{"value": 1, "partition": true}',
    "line 2: the headers must be like": '{"value": 1, "headers": ["ab", "cd"]}',
    "line 2: the key is not valid base64": '{"value": 1, "key": {"base64": "!"}}',
    "line 2: the value has half a surrogate pair": r'{"value": "\ud800"}',
    "line 2 is not valid JSON: an object or a list does not end": '{"value": 1',
    "line 2 is not valid JSON": '{"value": tea}',
}


@pytest.mark.parametrize("message", REJECTED)
def test_a_mistake_is_named_with_its_line(message):
    with pytest.raises(ValueError, match=message):
        read(f'{{"value": 1}}\n{REJECTED[message]}\n')


def test_a_mistake_in_the_first_line_is_named_too():
    with pytest.raises(ValueError, match="line 1 is not valid JSON"):
        read('{"value": tea}\n')


def test_text_in_a_code_page_is_rejected():
    with pytest.raises(ValueError, match="UTF-8"):
        read('{"value": "Jörg"}\n'.encode("cp1252"))


def test_the_records_need_a_topic():
    with pytest.raises(ValueError, match="do not name their topic"):
        read('{"value": 1}', None)


def test_only_load_and_the_option_take_a_row_for_a_record():
    row = b'{"timestamp": 1714564800000, "value": 21.5, "key": "k", "partition": 0, "headers": []}\n'
    assert (tool_of(in_memory(row)), envelope_problem(row, "load")) == (None, None)
    assert read(row, is_handwritten=True).is_handwritten
    with pytest.raises(saved_topic.NotSavedTopic, match="records"):
        read(row, is_handwritten=False)
