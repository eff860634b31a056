"""The arguments of the commands that work with any Kafka. This module must be quick to import."""

import os
import re
from argparse import SUPPRESS, BooleanOptionalAction, Namespace

from pykbroker.cli.client import values
from pykbroker.cli.client.template import LETTERS, Template
from pykbroker.cli.parser import Parser
from pykbroker.serde.position import FORMS

# The subcommands of each command, with the options that each accepts.
VERBS: dict[str, dict[str, tuple[str, ...]]] = {
    "topics": {
        "list": ("all",),
        "describe": (),
        "create": ("partitions", "replicas", "set", "if_not_exists"),
        "alter": ("partitions", "set", "unset"),
        "delete": ("if_exists",),
    },
    "groups": {"list": ("trend",), "describe": (), "reset": ("to", "partition", "dry_run"), "delete": ()},
    "schemas": {
        "list": ("deleted",),
        "show": ("version", "deleted"),
        "register": ("subject",),
        "check": ("subject",),
        "diff": ("deleted",),
        "delete": ("version", "permanent"),
    },
}
_CODECS = ("gzip", "snappy", "lz4", "zstd")
_TOPICS = """\
  pykbroker topics                 list all topics and the groups that read them
  pykbroker topics orders          describe a topic: partitions, config overrides, producers, groups
  pykbroker topics create returns -p 3 -c retention.ms=1d
  pykbroker topics alter returns -p 6 --unset retention.ms
  pykbroker topics delete returns"""
_GROUPS = """\
  pykbroker groups                 list all groups and their lag
  pykbroker groups shipping        describe a group: offsets and members
  pykbroker groups reset shipping orders --to 14:00
  pykbroker groups delete shipping"""
_SCHEMAS = """\
  pykbroker schemas                               list all subjects
  pykbroker schemas orders-value                  show the latest version of a subject
  pykbroker schemas register orders-value.avsc    register a file with its imports, or a folder
  pykbroker schemas check schemas/                exit with 1 if the registry would reject a file
  pykbroker schemas diff orders-value             compare the last two versions
  pykbroker schemas diff orders-value 1 new.avsc  compare two versions or files
  pykbroker schemas delete orders-value --version 2"""
_PRODUCE = """\
  pykbroker produce orders orders.csv --key id
  pykbroker produce orders orders.csv --key id --schema orders-value
  echo hello | pykbroker produce greetings -k me -H source=desk"""
_CLONE = """\
  pykbroker clone staging -b staging:9092 --registry http://staging:8081
  pykbroker clone . -F client.properties --topics 'shop.*' --records 100"""
_CONSUME = f"""\
  pykbroker consume orders                 print new records until Ctrl-C
  pykbroker consume orders -o 14:00 -e     print the records from 14:00 to the end
  pykbroker consume orders -o start -k c-7 -n 3 -f '%d %p:%o %k %v\\n'
  pykbroker consume orders -e --decode --where 'price > 10 and customer.id = 7'

placeholders for --format:
{LETTERS}"""


def topics(arguments: list[str]) -> int:
    parser = _parser("topics", "[VERB] [TOPIC ...]", "Shows, creates, alters and deletes topics.", _TOPICS)
    add = parser.add_argument
    add(
        "names", nargs="*", type=values.name, metavar="VERB, TOPIC", help=f"choose a verb: {', '.join(VERBS['topics'])}"
    )
    add("-a", "--all", action="store_true", help="list Kafka's internal topics too")
    add("-p", "--partitions", type=values.count, metavar="N", help="set the number of partitions")
    add(
        "-r", "--replicas", "--replication-factor", type=values.replicas, metavar="N", help="set the replication factor"
    )
    add(
        "-c",
        "--set",
        type=values.config,
        action="append_by_name",
        metavar="NAME=VALUE",
        help="set a topic config; units such as 1d and 10MB are accepted",
    )
    add("--unset", type=values.name, action="append", metavar="NAME", help="reset a topic config to its default")
    add("--if-not-exists", action="store_true", help="skip existing topics (for create)")
    add("--if-exists", action="store_true", help="skip missing topics (for delete)")
    add("-y", "--yes", action="store_true", help="delete without confirmation")
    options = _with_verb(parser, "topics", arguments)
    if options.verb == "alter" and not (options.partitions or options.set or options.unset):
        parser.error("alter needs --partitions, --set or --unset")
    return _run(parser, "topics:run", options)


def groups(arguments: list[str]) -> int:
    parser = _parser(
        "groups", "[VERB] [GROUP] [TOPIC ...]", "Shows and deletes groups, and resets their offsets.", _GROUPS
    )
    add = parser.add_argument
    add(
        "names", nargs="*", type=values.name, metavar="VERB, GROUP", help=f"choose a verb: {', '.join(VERBS['groups'])}"
    )
    add("--trend", type=values.seconds, metavar="SECONDS", help="measure how the consumer lag changes over SECONDS")
    add("--to", type=values.position, metavar="POSITION", help=f"reset the offsets to {FORMS}")
    add("-p", "--partition", type=values.numbers, action="extend", metavar="N,N", help="reset only these partitions")
    add("--dry-run", action="store_true", help="only show what a reset would do")
    add("-y", "--yes", action="store_true", help="reset or delete without confirmation")
    options = _with_verb(parser, "groups", arguments)
    if options.verb == "reset" and not options.to:
        parser.error(f"reset needs --to with {FORMS}")
    return _run(parser, "groups:run", options)


def schemas(arguments: list[str]) -> int:
    about = "Shows, registers, checks, compares and deletes the schemas of a registry."
    parser = _parser("schemas", "[VERB] [SUBJECT | FILE ...]", about, _SCHEMAS, uses_registry=True)
    add, verbs = parser.add_argument, ", ".join(VERBS["schemas"])
    add("names", nargs="*", type=values.name, metavar="VERB, SUBJECT, FILE", help=f"choose a verb: {verbs}")
    add("--version", type=values.count, metavar="N", help="show or delete only this version")
    add("--subject", type=values.name, help="register or check under this subject (default: the file's name)")
    add("--deleted", action="store_true", help="include softly deleted subjects and versions")
    add("--permanent", action="store_true", help="delete permanently, which makes existing records unreadable")
    add("-y", "--yes", action="store_true", help="delete without confirmation")
    options = _with_verb(parser, "schemas", arguments)
    if options.subject and len(options.names) > 1:
        parser.error("--subject is for one file")
    if options.verb == "diff" and len(options.names) > 3:
        parser.error("diff takes a subject and up to two versions or files")
    from pykbroker.cli.client.run import run_function
    from pykbroker.cli.schemas.command import run

    return run_function(parser.prog, lambda: run(options))


def produce(arguments: list[str]) -> int:
    about = "Writes a record for each line, CSV row or JSON list item."
    parser = _parser("produce", "TOPIC [FILE]", about, _PRODUCE, uses_registry=True)
    add, key = parser.add_argument, parser.add_mutually_exclusive_group().add_argument
    add("topic", type=values.name, metavar="TOPIC", help="write to this topic; auto-created if the broker allows it")
    add("file", nargs="?", default="-", metavar="FILE", help="read this file (default: standard input)")
    key("-k", dest="key", type=os.fsencode, help="use this key for all records")
    key("--key", dest="field", help="take each key from this JSON field or CSV column")
    key("-K", dest="separator", type=values.separator, help="split each line into key and value at this separator")
    add(
        "-H",
        "--header",
        type=values.header,
        action="append",
        metavar="NAME=VALUE",
        help="add this header to all records",
    )
    add(
        "-p",
        "--partition",
        type=values.number,
        metavar="N",
        help="write to this partition (default: by key, as in the Java producer)",
    )
    add("-z", "--compression", type=str.lower, choices=_CODECS, help="compress the batches (default: none)")
    add("-Z", "--tombstones", action="store_true", help="write empty values as tombstones (with -K or --schema)")
    add = parser.add_argument_group("schemas (Avro, JSON Schema or Protobuf)").add_argument
    add("--schema", type=values.name, metavar="SUBJECT", help="encode the values with the subject's latest schema")
    add("--key-schema", type=values.name, metavar="SUBJECT", help="encode the keys of -k, -K or --key in the same way")
    add("--message", metavar="NAME", help="encode the values as this Protobuf message (default: the first)")
    add = parser.add_argument_group("input format (uncertain guesses are reported)").add_argument
    formats = ("lines", "jsonl", "json", "csv", "tsv")
    add("--input", type=str.lower, choices=formats, help="read this format (default: by the file's name)")
    add("--delimiter", metavar="CHARACTER", help="split CSV cells at this character, or at `tab` (default: guessed)")
    add(
        "--header-row",
        type=values.count,
        metavar="LINE",
        help="take CSV column names from this line (default: guessed)",
    )
    add("--no-header", action="store_true", help="read the first CSV row, or that of --header-row, as a record too")
    add("--columns", metavar="NAME,NAME", help="name the columns for --no-header (default: the schema's fields)")
    add("--encoding", metavar="NAME", help="convert from this encoding, such as cp1251, to UTF-8 (default: guessed)")
    add = parser.add_argument_group("cells with two readings (with a schema; more: pykbroker help files)").add_argument
    add(
        "--decimal",
        action="append",
        metavar="[COLUMN=]MARK",
        help="read numbers with the decimal mark . or , (default: as other cells show)",
    )
    add("--date-order", metavar="ORDER", help="read 01/03/26 as dmy, mdy or ymd (default: as other cells show)")
    add("--first-year", type=values.count, metavar="YEAR", help="read two-digit years as YEAR or later (default: 1950)")
    add("--time-zone", metavar="ZONE", help="read times in this zone, such as Europe/Berlin or +01:00 (default: UTC)")
    add(
        "--clock-change", metavar="CHOICE", help="read a time that daylight saving repeats or skips as earlier or later"
    )
    add("--month-language", metavar="NAME", help="read month names such as listopada as croatian, czech or polish")
    add("--null", action="append", metavar="WORD", help="read cells with this text as no value; may be repeated")
    add(
        "--unit",
        action="append",
        metavar="[COLUMN=]UNIT",
        help="read numbers in time fields as days, seconds, millis, micros, nanos, excel, yyyymmdd or hhmm, "
        "and 12%% as percent or fraction; rounded drops excess digits",
    )
    add(
        "--column",
        action="append",
        metavar="COLUMN=[FIELD]",
        help="store a CSV column in this field, or leave it out",
    )
    parser.added_in("0.4", "--clock-change", "--column", "--date-order", "--decimal", "--first-year")
    parser.added_in("0.4", "--month-language", "--null", "--time-zone", "--unit")
    parser.added_in("0.5", "--columns", "--no-header")
    # kcat's -P and -t are accepted and ignored. The topic after -t is then read as a positional argument.
    add("-P", "-t", action="store_true", help=SUPPRESS)
    options = parser.parse_in_any_order(arguments)
    if options.field and options.input == "lines":
        parser.error("plain lines have no fields for --key; -K splits them into key and value")
    if options.separator and options.input not in (None, "lines"):
        parser.error("-K splits plain lines; --key takes the key from a field")
    if (options.delimiter is not None or options.header_row) and (options.separator or options.input == "lines"):
        parser.error("--delimiter and --header-row are for CSV; -K splits plain lines into key and value")
    if options.no_header and (options.separator or options.input == "lines"):
        parser.error("--no-header is for CSV; plain lines have no header")
    if options.column and (options.separator or options.input == "lines" or not options.schema):
        parser.error("--column is for a CSV file with --schema")
    if options.key_schema and options.key is None and not (options.field or options.separator):
        parser.error("--key-schema needs keys: give -k, -K or --key")
    if options.message is not None and not options.schema:
        parser.error("--message needs --schema")
    if options.registry is not None and not (options.schema or options.key_schema):
        parser.error("--registry needs --schema or --key-schema")
    return _run(parser, "produce:run", options)


def consume(arguments: list[str]) -> int:
    parser = _parser("consume", "TOPIC ...", "Prints records.", _CONSUME, uses_registry=True)
    add = parser.add_argument
    add("topic", nargs="+", type=values.name, metavar="TOPIC", help="read these topics")
    add("-o", "--offset", type=values.position, metavar="POSITION", help=f"start each partition at {FORMS}")
    add(
        "--from-beginning",
        dest="offset",
        action="store_const",
        const=values.position("start"),
        help="read from the start (the same as -o start)",
    )
    add(
        "-e", "--exit", action="store_true", help="exit at the current end offsets; implies -o start unless -o is given"
    )
    add("-n", "-c", "--count", type=values.count, metavar="N", help="stop after this many records")
    add("-f", "--format", type=Template, help=r"print each record in this format (default: '%%v\n')")
    add("-k", "--key", type=os.fsencode, help="print only records with this key")
    add(
        "--where",
        type=values.field_filter,
        action="append",
        metavar="FILTER",
        help="print only records whose fields match FILTER; if it is repeated, all filters must match",
    )
    add(
        "--decode",
        action=BooleanOptionalAction,
        help="print keys and values that have a schema as JSON (default: only on a terminal)",
    )
    add("-p", "--partition", type=values.numbers, action="extend", metavar="N,N", help="read only these partitions")
    add("-g", "--group", type=values.name, help="read as a member of this group, and commit offsets")
    levels = ("read_committed", "read_uncommitted")
    add(
        "--isolation-level",
        type=str.lower,
        choices=levels,
        help="choose whether to hide aborted and open transactions (default: read_committed)",
    )
    add("-C", "-t", action="store_true", help=SUPPRESS)
    options = parser.parse_in_any_order(arguments)
    if options.json and options.format:
        parser.error("give either --json or --format")
    if options.group and (options.partition or (options.offset and options.offset.kind not in ("start", "end"))):
        parser.error("--group decides the partitions and offsets; change offsets with `pykbroker groups reset`")
    return _run(parser, "consume:run", options)


def save(arguments: list[str]) -> int:
    about = "Writes a topic to a file: its configs, and the committed records with keys, headers and timestamps."
    parser = _parser("save", "TOPIC [FILE]", about, "  pykbroker save orders orders.kafka", uses_registry=True)
    add = parser.add_argument
    add("topic", type=values.name, metavar="TOPIC", help="save this topic")
    add("file", nargs="?", metavar="FILE", help="write to this file, - for standard output (default: TOPIC.kafka)")
    add(
        "-o",
        "--offset",
        type=values.position,
        default="start",
        metavar="POSITION",
        help=f"start at {FORMS} (default: start)",
    )
    add("-y", "--yes", action="store_true", help="replace the file without confirmation")
    add("--no-schemas", action="store_true", help="leave the schemas out")
    parser.added_in("0.5", "--no-schemas", "--registry")
    return _run(parser, "saving.save:run", parser.parse_in_any_order(arguments))


def load(arguments: list[str]) -> int:
    about = (
        "Restores a topic from a file written by `pykbroker save`. Creates the topic, or appends to it.\n"
        "Also reads the JSON dumps of `kcat -J`, rpk, kafkactl, kafka-ui and `pykbroker consume --json`,\n"
        "and the saved-*.zip in which a broker has set records aside."
    )
    parser = _parser("load", "FILE [TOPIC]", about, "  pykbroker load orders.kafka", uses_registry=True)
    parser.set_defaults(writes_schemas=True)  # so it does not use the registry of another cluster
    add = parser.add_argument
    add("file", metavar="FILE", help="read this file, - for standard input")
    add(
        "topic",
        nargs="?",
        type=values.name,
        metavar="TOPIC",
        help="write to this topic (default: the saved topic's name)",
    )
    add(
        "--now",
        action="store_true",
        help="set all record timestamps to the current time, so that retention counts from now",
    )
    add("-z", "--compression", type=str.lower, choices=_CODECS, help="compress the batches (default: only if needed)")
    add("--no-schemas", action="store_true", help="register no schemas, and rewrite no ids")
    add("--keep-ids", action="store_true", help="keep each schema id that is free now, even if it was used before")
    add("--by-key", action="store_true", help="choose each record's partition by its key, as Java's producer does")
    parser.added_in("0.5", "--no-schemas", "--registry")
    parser.added_in("0.6", "--keep-ids", "--by-key")
    return _run(parser, "saving.load:run", parser.parse_in_any_order(arguments))


def _globs(text: str) -> list[str]:
    return [values.name(glob.strip()) for glob in text.split(",")]


def clone(arguments: list[str]) -> int:
    about = "Writes a project with the release, settings, topics and schemas of any Kafka. It only reads from it."
    parser = _parser("clone", "DIR", about, _CLONE, uses_registry=True, page="project")
    add = parser.add_argument
    add("directory", metavar="DIR", help="write pykbroker.toml and the folder `cloned` into this folder")
    add(
        "--topics",
        type=_globs,
        action="extend",
        metavar="GLOB",
        help="clone only matching topics and their subjects; separate several with commas (default: all)",
    )
    add(
        "--subjects",
        type=_globs,
        action="extend",
        metavar="GLOB",
        help="with --topics, also clone matching subjects, such as those of RecordNameStrategy",
    )
    add(
        "--records",
        type=values.number,
        default=0,
        metavar="N",
        help="add the last N committed records of each partition (default: none)",
    )
    add("-y", "--yes", action="store_true", help="replace pykbroker.toml and `cloned` without confirmation")
    add("--strict", action="store_true", help="exit with 1 if anything that was requested had to be left out")
    parser.added_in("0.6", "--strict")
    options = parser.parse_in_any_order(arguments)
    if options.subjects and not options.topics:
        parser.error("--subjects needs --topics, because all subjects are cloned otherwise")
    return _run(parser, "clone.command:run", options)


def _parser(
    command: str, usage: str, description: str, examples: str, *, uses_registry: bool = False, page: str = "commands"
) -> Parser:
    parser = Parser(f"pykbroker {command}", description, f"examples:\n{examples}\n\nmore: pykbroker help {page}")
    parser.set_defaults(is_client=True)  # makes tab completion query the broker for names
    parser.usage = f"%(prog)s {usage} [options]"
    parser._negative_number_matcher = re.compile(r"-\d")  # argparse would take the age -5m for an option
    parser.add_argument("-J", "--json", action="store_true", help="print JSON")
    add = parser.add_argument_group("connection (default: the pykbroker running here, or localhost:9092)").add_argument
    add(
        "-b",
        "--bootstrap",
        "--bootstrap-server",
        metavar="HOST:PORT",
        help="connect to these brokers, separated by commas",
    )
    add(
        "-F",
        "--config",
        "--command-config",
        metavar="FILE",
        help="read client properties (address, TLS, SASL) from FILE",
    )
    add(
        "--timeout",
        type=values.seconds,
        default=5,
        metavar="SECONDS",
        help="stop trying to connect after SECONDS (default: 5)",
    )
    if uses_registry:
        add("--registry", metavar="URL", help="use this schema registry (default: that of --config, or the broker's)")
    return parser


def _with_verb(parser: Parser, command: str, arguments: list[str]) -> Namespace:
    options, verbs = parser.parse_in_any_order(arguments), VERBS[command]
    names = options.names
    if len(names) > 1 and names[0] not in verbs:
        parser.error(f"{names[0]!r} is not one of {', '.join(verbs)}")
    usual, noun = ("show", "subject") if command == "schemas" else ("describe", command[:-1])
    verb = options.verb = "list" if not names else names.pop(0) if names[0] in verbs else usual
    if (verb == "list") == bool(names):
        noun = "file or folder" if verb in ("register", "check") else noun
        parser.error("list takes no name" if names else f"{verb} needs the name of a {noun}")
    for other, own in verbs.items():
        for option in own:
            if getattr(options, option) and option not in verbs[verb]:
                parser.error(f"--{option.replace('_', '-')} belongs to `{parser.prog} {other}`")
    return options


def _run(parser: Parser, command: str, options: Namespace) -> int:
    from pykbroker.cli.client.run import run

    return run(parser.prog, command, options)
