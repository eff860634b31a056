"""The rows of the suite `commands`.

A command line is split like a shell's, and stage.Run fills in each {name}.
"""

from typing import NamedTuple

from tools.bench.commands.inputs import BIG, FLAT, NESTED

COMMAND, KIT, PAGE = "command", "kit", "page"
_ALL = (FLAT, NESTED, BIG)


class Row(NamedTuple):
    """One job, as pykbroker, a function of scripts.py and kcat do it.

    `ours` is a command line, a statement for the kit, or an endpoint with its arguments as NAME=VALUE.
    `source` is the script that fills the topic {source}. A row that `writes` gets an empty topic {target}.
    `target` is the highest ratio to release 0.9.2 with many flat values. That release lacks a row that `is_new`.
    The row has one `share`th of the usual number of records. Its output must contain `shows`.
    A row that `finds_one` returns only one of the records.
    `project` has the keys of the kit's topic.
    """

    title: str
    ours: str
    script: str
    kcat: str = ""
    target: float | None = None
    shapes: tuple[str, ...] = (FLAT,)
    front: str = COMMAND
    source: str = "produce_keyed {jsonl}"
    writes: bool = False
    has_schemas: bool = False
    is_unbuffered: bool = False
    is_new: bool = False
    share: int = 1
    shows: str = ""
    finds_one: bool = False
    project: str = ""


_CONSUME, _KCAT = "consume {source} -e", "-C -t {source} -e"
_FORMAT = r" -f '%p:%o %k %s\n'"
_AVRO = "produce_avro {jsonl} {avsc} {avro_id}"
_CSV_AVRO = "produce_avro {csv} {avsc} {avro_id}"
_PROTOBUF = "produce_protobuf {jsonl} {message} {protobuf_id}"
_WINDOWS = "produce_windows {windows} {text_id}"
_DEAD_LETTERS = "produce_dead_letters {jsonl}"
_CONSUMING = (
    Row("consume", _CONSUME, "consume {count}", _KCAT, 0.6, _ALL),
    Row("consume -f", _CONSUME + _FORMAT, "consume_format {count}", _KCAT + _FORMAT, 0.6),
    Row(
        "consume -g",
        _CONSUME + " -g {group}",
        "consume {count} {group}",
        "-X auto.offset.reset=earliest -e -G {group} {source}",
        0.6,
    ),
    Row("consume --json", _CONSUME + " --json", "consume_json {count}", _KCAT + " -J", 0.6, _ALL),
)
_UNBUFFERED = tuple(
    row._replace(
        title=f"unbuffered {row.title}", kcat=f"-u {row.kcat}", target=0.45, shapes=(FLAT,), is_unbuffered=True
    )
    for row in _CONSUMING
)
_DECODING = tuple(
    row._replace(target=0.7, shapes=_ALL, has_schemas=True, share=2, shows='"email"')
    for row in (
        Row("decode Avro", _CONSUME + " --decode", "consume_avro {count} {avsc}", source=_AVRO),
        Row("decode Protobuf", _CONSUME + " --decode", "consume_protobuf {count} {message}", source=_PROTOBUF),
    )
)
_PRODUCE, _KCAT_PRODUCE = "produce {target} ", "-P -t {target} -l {jsonl}"
_PRODUCING = tuple(
    row._replace(writes=True)
    for row in (
        Row("produce JSON Lines", _PRODUCE + "{jsonl}", "produce {jsonl}", _KCAT_PRODUCE, 0.55, _ALL),
        Row("produce JSON Lines --key", _PRODUCE + "{jsonl} --key id", "produce_keyed {jsonl}", "", 0.55, _ALL),
        # Unlike a file, a pipe is not checked before its first record is written.
        Row("produce a pipe", _PRODUCE + "--input jsonl <| {jsonl}", "produce {jsonl}", _KCAT_PRODUCE),
        Row("produce CSV", _PRODUCE + "{csv}", "produce_csv {csv}", target=0.8),
        Row("produce CSV --key", _PRODUCE + "{csv} --key id", "produce_csv {csv} id", target=0.8),
        Row("produce CSV as Avro", _PRODUCE + "{csv} --schema {shape}", _CSV_AVRO, has_schemas=True, share=4),
        Row("produce Avro", _PRODUCE + "{jsonl} --schema {shape}", _AVRO, shapes=_ALL, has_schemas=True, share=4),
        Row(
            "produce Protobuf",
            _PRODUCE + "{jsonl} --schema shop --message {message}",
            _PROTOBUF,
            shapes=_ALL,
            has_schemas=True,
            share=4,
        ),
        Row(
            "produce timestamps",
            _PRODUCE + "{jsonl} --timestamp-field created",
            "produce_timed {jsonl}",
            is_new=True,
            share=2,
        ),
        Row(
            "produce small timestamps",
            _PRODUCE + "{counts} --timestamp-field time",
            "produce_csv {counts}",
            is_new=True,
            share=2,
        ),
        Row(
            "produce windowed keys",
            _PRODUCE + "{windows} --key window --key-type window:string",
            "produce_windows {windows}",
            is_new=True,
            share=4,
        ),
        Row("load", "load {saved} {target}", "load {saved}", target=0.65, shapes=_ALL),
        Row(
            "load --drop-headers",
            "load {saved} {target} --drop-headers kafka_dlt-*",
            "load {saved} kafka_dlt-",
            source=_DEAD_LETTERS,
            is_new=True,
            share=4,
        ),
    )
)
_SAVE = Row("save", "save {source} {output} --yes", "consume_json {count}", _KCAT + " -J", 0.55, _ALL)
_READING = (
    _SAVE,
    _SAVE._replace(title="save, cluster with schemas", target=0.45, shapes=(FLAT,), has_schemas=True),
    Row("save Avro", _SAVE.ours, "consume_base64 {count}", target=0.45, source=_AVRO, has_schemas=True, share=2),
    Row(
        "consume one header",
        _CONSUME + r" -f '%{{source}} %s\n'",
        "consume_header {count} source",
        source=_DEAD_LETTERS,
        is_new=True,
        share=4,
        shows="web {",
    ),
    Row(
        "consume windowed keys",
        _CONSUME + r" --decode -f '%k %s\n'",
        "consume_windows {count}",
        source=_WINDOWS,
        has_schemas=True,
        is_new=True,
        share=4,
        shows='"start": "2026',
    ),
)
_FILL, _SEEDS = "kafka.fill('t', {jsonl!r}", "records = {jsonl!r}\n"
_WINDOW_SEEDS = "records = {windows!r}\nkey = 'window'\nkey_type = 'window:string'"
_KIT = tuple(
    row._replace(front=KIT, writes=row.script.startswith("produce"))
    for row in (
        Row("kit fill", _FILL + ")", "produce {jsonl}", _KCAT_PRODUCE, 0.7, _ALL),
        Row("kit fill CSV", "kafka.fill('t', {csv!r}, 'id')", "produce_csv {csv} id", target=0.7, share=2),
        Row("kit fill Avro", _FILL + ", schema={shape!r})", _AVRO, has_schemas=True, share=4),
        Row(
            "kit fill timestamps", _FILL + ", timestamp_field='created')", "produce_timed {jsonl}", is_new=True, share=4
        ),
        Row("kit records", "kafka.records('t')", "collect {count}", _KCAT, 0.7, _ALL, project=_SEEDS + "key = 'id'"),
        Row(
            "kit windowed keys",
            "[record.decoded_key['start'] for record in kafka.records('t')]",
            "consume_windows {count}",
            source=_WINDOWS,
            has_schemas=True,
            is_new=True,
            share=4,
            project=_WINDOW_SEEDS,
        ),
        # Without a statement, the kit's start is measured.
        Row("project", "", "produce_keyed {jsonl}", shapes=_ALL, share=2, project=_SEEDS + "key = 'id'"),
        Row("project Avro", "", _AVRO, has_schemas=True, share=4, project=_SEEDS + "schema = {shape!r}"),
        Row(
            "project timestamps",
            "",
            "produce_timed {jsonl}",
            is_new=True,
            share=4,
            project=_SEEDS + "timestamp_field = 'created'",
        ),
        Row("project windowed keys", "", "produce_windows {windows}", is_new=True, share=4, project=_WINDOW_SEEDS),
    )
)
_UPLOAD = "produce_file topic={target} name={jsonl}"
_PAGE = tuple(
    row._replace(front=PAGE)
    for row in (
        Row("page download", "save topic={source}", "consume_json {count}", _KCAT + " -J", 0.7, _ALL, share=2),
        Row("page upload", _UPLOAD, "produce {jsonl}", _KCAT_PRODUCE, shapes=_ALL, writes=True, share=4),
        Row("page upload Avro", _UPLOAD + " schema={shape}", _AVRO, writes=True, has_schemas=True, share=4),
        Row(
            "page upload timestamps",
            _UPLOAD + " timestamp_field=created",
            "produce_timed {jsonl}",
            writes=True,
            is_new=True,
            share=4,
        ),
        Row(
            "page windowed keys",
            "find topic={source}",
            "consume_windows {count}",
            source=_WINDOWS,
            has_schemas=True,
            is_new=True,
            share=20,
            shows="2026-03-01",
        ),
        Row(
            "page resend, dropping headers",
            "resend topic={source} to={target} drop_headers=kafka_dlt-*",
            "resend {count} {target} kafka_dlt-",
            source=_DEAD_LETTERS,
            writes=True,
            is_new=True,
            share=500,
        ),
    )
)
_EMAIL = "customer7@example.com"
_WHERE, _FIELD = f"{_CONSUME} --decode --where email={_EMAIL}", f"find topic={{source}} where=email={_EMAIL}"
_FIND_JSON, _FIND_AVRO = f"find_json {{count}} {_EMAIL}", f"find_avro {{count}} {_EMAIL} {{avsc}}"
_FILTERING = tuple(
    row._replace(finds_one=True, shows=_EMAIL)
    for row in (
        Row("filter JSON, consume --where", _WHERE, _FIND_JSON),
        Row("filter Avro, consume --where", _WHERE, _FIND_AVRO, source=_AVRO, has_schemas=True),
        Row("filter JSON, page", _FIELD, _FIND_JSON, front=PAGE),
        Row("filter Avro, page", _FIELD, _FIND_AVRO, front=PAGE, source=_AVRO, has_schemas=True),
    )
)
ROWS = (*_CONSUMING, *_UNBUFFERED, *_DECODING, *_FILTERING, *_READING, *_PRODUCING, *_KIT, *_PAGE)
