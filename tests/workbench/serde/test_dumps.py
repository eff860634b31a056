"""The dumps of kcat, kafka-ui, rpk, kafkactl and consume --json. compat_tests/cli/test_dumps.py has the real kcat."""

import json

import pytest

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.dumps.recognition import envelope_problem, tool_of
from pykbroker.workbench.serde.text import in_memory

TIME, ISO = 1673956802437, "2023-01-17T12:00:02.437Z"
RECORD = (b"v", b"k", [("h", b"1")], 2, TIME)
PLACE = {"topic": "t", "partition": 2, "offset": 7}
KCAT = PLACE | {"tstype": "create", "ts": TIME, "broker": 1, "headers": ["h", "1"], "key": "k", "payload": "v"}
CONSUME = PLACE | {"timestamp": TIME, "key": "k", "value": "v", "headers": [["h", "1"]]}
EXPORT = {"Offset": 7, "Key": "k", "Partition": 2, "Headers": {"h": "1"}, "Timestamp": ISO}
API = {"partition": 2, "offset": 7, "timestamp": ISO, "timestampType": "CREATE_TIME", "key": "k", "headers": {"h": "1"}}
RPK = {"topic": "t", "key": "k", "value": "v", "headers": [{"key": "h", "value": "1"}], "timestamp": TIME} | PLACE
KAFKACTL = {"Partition": 2, "Offset": 7, "Headers": {"h": "1"}, "Key": "k", "Value": "v"}
KAFKACTL["Timestamp"] = "2023-01-17T13:00:02.437+01:00"
REDPANDA = {"partitionID": 2, "offset": 7, "timestamp": TIME, "compression": "uncompressed", "isTransactional": False}
REDPANDA["headers"] = [{"key": "h", "value": {"payload": "1", "encoding": "text"}}]
REDPANDA |= {name: {"payload": name[0], "encoding": "text", "schemaId": 0} for name in ("key", "value")}
CONFLUENT = PLACE | {"timestamp": TIME, "timestampType": "CREATE_TIME", "headers": [{"key": "h", "stringValue": "1"}]}
CONFLUENT |= {"key": "k", "value": "v", "__confluent_index": 0}
PHASE, DONE = {"type": "PHASE", "phase": {"name": "Polling"}}, {"type": "DONE", "consuming": {}, "cursor": None}


def lines(*objects, form="%s\n", indent=None):
    return "".join(form % json.dumps(fields, indent=indent, ensure_ascii=False) for fields in objects).encode()


def without(fields, *names):
    return {name: value for name, value in fields.items() if name not in names}


def redpanda(payload, encoding, size):
    return lines(REDPANDA | {"value": {"payload": payload, "encoding": encoding, "size": size}})


def read(data, topic="t"):
    warnings = []
    _, records = saved_topic.stream_file(in_memory(data), topic, warnings.append)
    return [record[:5] for record in records], warnings


LAYOUTS = {
    "lines": lines,
    "list": lambda *objects: lines(objects, form="%s"),
    "jq": lambda *objects: lines(*objects, indent=2),
    "jq -s": lambda *objects: lines(objects, indent=2),
    "joined files": lambda *objects: lines(*objects, form="\ufeff[%s]", indent="\t"),
    "PowerShell": lambda *objects: lines(*objects, indent=4).decode().replace("\n", "\r\n").encode("utf-16"),
    "docker -t": lambda *objects: lines(*objects, form="%% Reached end of topic t [0] at offset 0\r\n%s\r\n"),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_each_tool_gives_the_same_records_in_offset_order(layout):
    for newer, older in [
        (KCAT | {"payload": None, "offset": 8}, KCAT),
        (CONSUME | {"value": None, "offset": 8}, CONSUME),
        (EXPORT | {"Offset": 8}, EXPORT | {"Value": "v"}),
        (EXPORT | {"Offset": 8}, EXPORT | {"Content": "v"}),
        (API | {"offset": 8, "content": None, "valueSize": None}, API | {"content": "v", "valueSize": 1}),
        (API | {"offset": 8}, API | {"value": "v", "valueSerde": "String", "headersSize": 2}),
    ]:
        data = LAYOUTS[layout](newer, older)
        records, warnings = read(data)
        assert records == [RECORD, (None, *RECORD[1:])]
        assert not warnings
        assert envelope_problem(data, "load").endswith("with load")


def test_offsets_order_a_partition_even_if_its_timestamps_fall():
    records, _ = read(lines(KCAT | {"offset": 9, "ts": 1}, KCAT | {"partition": 0, "ts": 2}, KCAT | {"ts": 3}))
    assert [record[3:] for record in records] == [(0, 2), (2, 3), (2, 1)]


def test_the_event_stream_of_kafka_ui():
    message = {"type": "MESSAGE", "message": API | {"content": "v"}, "phase": None, "consuming": None}
    assert read(lines(PHASE, message, DONE, form="data:%s\n\n")) == ([RECORD], [])


@pytest.mark.parametrize(("serde", "text"), [("Base64", "/////g=="), ("Hex", "FF FF FF FE"), ("Int32", "-2")])
def test_a_lossless_serde_is_reversed(serde, text):
    assert read(lines(API | {"value": text, "valueSerde": serde, "valueSize": 4}))[0][0][0] == b"\xff\xff\xff\xfe"


@pytest.mark.parametrize("headers", [b'["a","\xff","a",null]', b'{"a":"\xff","a":null}', b'{"a":["\xff",null]}'])
def test_each_form_of_kcat_headers_keeps_raw_bytes_and_repeated_names(headers):
    assert read(lines(KCAT).replace(b'["h", "1"]', headers))[0][0][2] == [("a", b"\xff"), ("a", None)]


def test_the_target_chooses_among_several_topics():
    data = lines(KCAT | {"topic": "u", "payload": {"decoded": 1}}, KCAT)
    assert read(data) == ([RECORD], ["only t is loaded, not u"])
    for topic in (None, "other"):
        with pytest.raises(ValueError, match=r"several topics.* name one of them as the target topic"):
            read(data, topic)
    with pytest.raises(ValueError, match="does not name its topic"):
        read(lines(API), None)


REJECTED = {
    "line 2: the value was decoded": lines(KCAT, KCAT | {"payload": {"id": 1}}),
    "the key was decoded": lines(KCAT | {"key_schema_id": 1}),
    "without -s": lines(KCAT | {"payload": None, "payload_error": "bad magic"}),
    "--no-decode": lines(CONSUME | {"value_schema": 1}),
    "valueSerde=Base64": lines(API | {"value": "{}", "valueSerde": "SchemaRegistry"}),
    "is 3, but valueSize is 1": lines(API | {"value": "\ufffd", "valueSize": 1}),
    "with a zone": lines(EXPORT | {"Timestamp": ISO[:-1]}),
    "not valid UTF-8": lines(CONSUME).replace(b'"v"', b'"\xf6"'),
    "not pairs": lines(CONSUME | {"headers": ["h1"]}),
    "line 15: -1 is not a valid partition": lines(KCAT, KCAT | {"partition": -1}, indent=2),
    "line 27 is not valid JSON": lines(KCAT, KCAT | {"payload": "x"}, indent=2).replace(b'"x"', b"x"),
    "line 2 is not a record: '% ERROR": lines(KCAT) + b"% ERROR: all brokers down\n",
    "line 2 is not a record of a dump": lines(KCAT, {"id": 1}),
    "only some records": lines(KCAT, API),
    "has no records": lines(PHASE, DONE),
    "line 1: the data has U.FFFD": lines(KCAT | {"headers": ["h", "\ufffd"]}),
    "most tools replace": lines(RPK | {"value": "\0\ufffd"}),
    "PowerShell": lines(KCAT | {"payload": "ö"}).decode("cp437").encode("utf-16"),
    "garbled": lines(KCAT | {"payload": "да"}).decode("cp866").encode("utf-16"),
    "line 3 repeats the record of line 1": lines(KCAT, KCAT | {"offset": 8}, KCAT),
    "remove headersSize": lines(API | {"headersSize": 4}),
    "event DONE": lines(PHASE, API),
    "further page": lines(PHASE, API, DONE | {"cursor": {"id": "a"}}),
    "value '/w==' is text or base64": lines(KAFKACTL | {"Value": "/w=="}),
    "header 'AAAAAAAAAMg=' is text or base64": lines(KAFKACTL | {"Headers": {"offset": "AAAAAAAAAMg="}}),
    "schema_guids must have": lines(CONSUME | {"schema_guids": ["a"]}),
    "key 'aw==' is text or base64": lines(without(CONFLUENT, "__confluent_index") | {"key": "aw=="}),
    "too large": lines(CONFLUENT | {"value": None, "exceededFields": {"key": False, "value": True}}),
    "as the subject TOPIC-value": lines(KAFKACTL | {"valueSchema": "{}", "valueSchemaId": 1}),
    "seems to be decoded Avro": lines(CONFLUENT | {"value": {"name": {"string": "Ann"}}}),
    "rounded the number 1234567890123456800": lines(CONFLUENT | {"value": {"id": 1234567890123456800}}),
    "left out the value, which has 30,000": redpanda("", "json", 30_000),
    "long number of the value in quotes": redpanda({"id": "1234567890123456789"}, "json", 26),
    "may have put a long number": redpanda({"a": 10, "b": "0.30000000000000004"}, "json", 34),
    "may have put a long": redpanda({"a": {"b": "1234567890123456789"}}, "json", 33),
    "changed the value, whose size was 4": redpanda(1.5, "text", 4),
    "value was decoded, so the dump does not have its bytes: save": redpanda({"a": "1"}, "xml", 8),
    "Include raw data": lines(REDPANDA | {"value": {"payload": {"a": 1}, "encoding": "avro", "schemaId": 1}}),
}
# A dump with one reading, and its values.
PLAIN = {
    "U+FFFD as text": (lines(CONSUME | {"value": "\ufffd"}), ["\ufffd".encode()]),
    "U+FFFD in binary data": (lines(KCAT).replace(b'"v"', b'"\xff\xef\xbf\xbd"'), [b"\xff\xef\xbf\xbd"]),
    "UTF-16": (lines(KCAT | {"payload": "Jörg"}).decode().encode("utf-16"), ["Jörg".encode()]),
    "Russian": (lines(KCAT | {"payload": "сад"}).decode().encode("utf-8-sig"), ["сад".encode()]),
    "copied line": (lines(KCAT, KCAT | {"payload": "w"}), [b"v", b"w"]),
    "no timestamp": (lines(PLACE | {"key": "k", "payload": "v"}), [b"v"]),
    "word like base64": (lines(KAFKACTL | {"Value": "test"}), [b"test"]),
    "all pages": (
        lines(API | {"value": "v"}, DONE | {"cursor": {"id": "a"}}, PHASE, API | {"offset": 8}, DONE),
        [b"v", None],
    ),
    "Redpanda's JSON": (lines(REDPANDA | {"value": {"payload": {"a": 1}, "encoding": "json"}}), [b'{"a":1}']),
    "Redpanda's null": (lines(REDPANDA | {"value": {"payload": "", "isPayloadNull": True}}), [None]),
    "Redpanda's bytes": (lines(REDPANDA | {"value": {"rawPayload": "/w==", "encoding": "avro"}}), [b"\xff"]),
    "Redpanda's long digits": (redpanda({"n": "4111111111111111"}, "json", 25), [b'{"n":"4111111111111111"}']),
    "Redpanda's lines": (redpanda("5 €\n", "utf8WithControlChars", 6), ["5 €\n".encode()]),
    "Redpanda's long": (redpanda(200, "uint", 8), [(200).to_bytes(8)]),
    "Confluent's exact numbers": (
        lines(CONFLUENT | {"value": [10**18, 10**18 + 1]}),
        [b"[%d,%d]" % (10**18, 10**18 + 1)],
    ),
    "Confluent's JSON": (lines(CONFLUENT | {"value": {"a": 1}}), [b'{"a":1}']),
}


@pytest.mark.parametrize("message", REJECTED)
def test_a_dump_without_the_original_records_is_rejected(message):
    with pytest.raises(ValueError, match=message):
        read(REJECTED[message])


@pytest.mark.parametrize("case", PLAIN)
def test_a_dump_with_one_reading_is_loaded_in_silence(case):
    records, warnings = read(PLAIN[case][0])
    assert ([record[0] for record in records], warnings) == (PLAIN[case][1], [])


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize(
    ("tool", "fields"),
    [
        ("Redpanda Console", REDPANDA),
        ("Redpanda Console", REDPANDA | {"headers": [{"key": "h", "value": {"payload": '"1"', "encoding": "text"}}]}),
        ("Confluent's console", CONFLUENT),
        ("Confluent's console", without(CONFLUENT, "topic", "__confluent_index") | {"exceededFields": None}),
    ],
)
def test_the_exports_of_web_consoles_give_the_same_records(tool, fields, layout):
    data = LAYOUTS[layout](fields)
    assert (read(data), tool_of(in_memory(data))) == (([RECORD], []), tool)


@pytest.mark.parametrize("indent", [None, 1])
def test_a_list_that_is_truncated_after_its_first_record_is_incomplete(indent):
    data = lines([KCAT, KCAT | {"key": None, "payload": '{"ö":[1]}\0'}], form="%s", indent=indent)
    for size in range(data.index(b"}") + 1, len(data)):
        with pytest.raises(ValueError, match="the dump is incomplete"):
            read(data[:size])


@pytest.mark.parametrize(
    "data",
    [
        b"a,b\n",
        b"[1]\n",
        b"{a\n",
        lines({"topic": "a/b", "key": "k", "value": "v", "timestamp": TIME}),
        lines(PLACE | {"timestamp": TIME}),
        lines(PLACE | {"timestamp": TIME, "group": "g", "lag": 3}),
        lines({"Partition": 1, "Offset": 2048, "Size": 9}),
        lines({"id": 1, "partition": "eu", "offset": 2, "key": "k", "value": 3.5, "unit": "mm"}),
        lines(PLACE | {"value": 1} | dict.fromkeys("abcdef")),
    ],
    ids=["CSV", "list", "not JSON", "MQTT", "positions", "lag", "disks", "sensor", "wide row"],
)
def test_other_files_are_no_dumps(data):
    assert (tool_of(in_memory(data)), envelope_problem(data, "load")) == (None, None)
    with pytest.raises(saved_topic.NotSavedTopic):
        read(data)


def test_the_start_of_a_long_record_suffices_for_the_warning():
    assert "kcat -J" in envelope_problem(lines(KCAT | {"payload": "a" * 9000})[:4096], "load")


@pytest.mark.parametrize(
    ("whole", "name"), [(CONSUME, "timestamp"), (EXPORT, "Timestamp"), (API, "timestamp"), (KCAT, "offset")]
)
def test_a_missing_field_is_named(whole, name):
    partial = {key: value for key, value in whole.items() if key != name}
    for data in (lines(partial), lines([partial], indent=2), lines(whole, partial)):
        with pytest.raises(ValueError, match=f"also needs '{name}'$"):
            read(data)


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize(("tool", "fields"), [("rpk", RPK), ("kafkactl", KAFKACTL)])
def test_rpk_and_kafkactl_give_the_same_records(tool, fields, layout):
    data = LAYOUTS[layout](fields, fields | {"offset" if tool == "rpk" else "Offset": 8})
    assert read(data)[0] == [RECORD] * 2
    assert tool_of(in_memory(data)) == tool
    assert f"a dump of {tool}," in envelope_problem(data, "load")


@pytest.mark.parametrize(
    ("fields", "record"),
    [
        (without(RPK, "key", "headers") | {"value": ""}, (b"", None, [], 2, TIME)),
        (without(RPK, "key", "value", "headers"), (None, None, [], 2, TIME)),
        (KAFKACTL | {"Timestamp": "0001-01-01T00:00:00Z"}, (*RECORD[:4], None)),
        ({"Partition": 2, "Offset": 7, "Value": None}, (None, None, [], 2, None)),
    ],
)
def test_what_rpk_and_kafkactl_leave_out_is_null(fields, record):
    assert read(lines(fields)) == ([record], [])


NEARLY = {
    "kcat -J has no field 'error'": KCAT | {"error": "x"},
    "kcat -J also needs 'offset'": without(KCAT, "offset"),
    "kcat -J has no field 'env', and also needs 'topic'": without(KCAT, "topic") | {"env": "x"},
    "consume --json has no field 'id'": CONSUME | {"id": 1},
    "kafka-ui has no field 'topic'": API | {"topic": "t", "content": "v"},
    "rpk has no field 'id'": RPK | {"id": 1},
    "rpk also needs 'timestamp'": PLACE | {"value": "dg=="},
    "rpk has another type in 'value'": without(RPK, "key", "headers") | {"value": {"a": 1}},
    "--meta-only leaves out the values": without(RPK, "value") | {"value_size": 1},
    "kafkactl has another type in 'Value'": {"Partition": 2, "Offset": 7, "Value": 1.5},
}


@pytest.mark.parametrize("obstacle", NEARLY)
def test_the_field_that_keeps_an_object_from_being_an_envelope_is_named(obstacle):
    data = lines(NEARLY[obstacle])
    assert tool_of(in_memory(data)) is None
    assert obstacle in envelope_problem(data, "load")
    for dump in (data, lines(KCAT) + data):
        with pytest.raises(ValueError, match=obstacle):
            read(dump)
