"""The arguments of topics, produce, consume, groups, save and load. This module must be quick to import."""

import os
import re
from argparse import SUPPRESS, Namespace

from pykbroker.cli.client import values
from pykbroker.cli.client.template import LETTERS, Template
from pykbroker.cli.parser import Parser
from pykbroker.serde.position import FORMS

# Each verb with the options that it takes.
VERBS: dict[str, dict[str, tuple[str, ...]]] = {
    "topics": {
        "list": ("all",),
        "describe": (),
        "create": ("partitions", "replicas", "set", "if_not_exists"),
        "alter": ("partitions", "set", "unset"),
        "delete": ("if_exists",),
    },
    "groups": {"list": ("trend",), "describe": (), "reset": ("to", "partition", "dry_run"), "delete": ()},
}
_CODECS = ("gzip", "snappy", "lz4", "zstd")
_TOPICS = """\
  pykbroker topics                 all topics, and who reads them
  pykbroker topics orders          one topic: partitions, its own configs, who writes and reads
  pykbroker topics create returns -p 3 -c retention.ms=1d
  pykbroker topics alter returns -p 6 --unset retention.ms
  pykbroker topics delete returns"""
_GROUPS = """\
  pykbroker groups                 all groups, and how far behind they are
  pykbroker groups shipping        one group: offsets and members
  pykbroker groups reset shipping orders --to 14:00
  pykbroker groups delete shipping"""
_PRODUCE = """\
  pykbroker produce orders orders.csv --key id
  echo hello | pykbroker produce greetings -k me -H source=desk"""
_CONSUME = f"""\
  pykbroker consume orders                 from now on, until Ctrl-C
  pykbroker consume orders -o 14:00 -e     from two o'clock to the end
  pykbroker consume orders -o start -k c-7 -n 3 -f '%d %p:%o %k %v\\n'

in a format:
{LETTERS}"""


def topics(arguments: list[str]) -> int:
    parser = _parser("topics", "[VERB] [TOPIC ...]", "Shows, creates, alters and deletes topics.", _TOPICS)
    add = parser.add_argument
    add("names", nargs="*", type=values.name, metavar="VERB, TOPIC", help=f"verbs: {', '.join(VERBS['topics'])}")
    add("-a", "--all", action="store_true", help="list Kafka's internal topics too")
    add("-p", "--partitions", type=values.count, metavar="N", help="how many partitions")
    add("-r", "--replicas", "--replication-factor", type=values.replicas, metavar="N", help="how many copies of each")
    add("-c", "--set", type=values.config, action="append", metavar="NAME=VALUE", help="a config; 1d and 10MB work")
    add("--unset", type=values.name, action="append", metavar="NAME", help="set a config back to its default")
    add("--if-not-exists", action="store_true", help="create: leave a topic that exists as it is")
    add("--if-exists", action="store_true", help="delete: pass over a topic that does not exist")
    add("-y", "--yes", action="store_true", help="delete without asking")
    options = _with_verb(parser, "topics", arguments)
    if options.verb == "alter" and not (options.partitions or options.set or options.unset):
        parser.error("alter needs --partitions, --set or --unset")
    return _run(parser, "topics:run", options)


def groups(arguments: list[str]) -> int:
    parser = _parser(
        "groups", "[VERB] [GROUP] [TOPIC ...]", "Shows groups, moves their offsets, deletes them.", _GROUPS
    )
    add = parser.add_argument
    add("names", nargs="*", type=values.name, metavar="VERB, GROUP", help=f"verbs: {', '.join(VERBS['groups'])}")
    add("--trend", type=values.seconds, metavar="SECONDS", help="watch this long, and tell how each lag changes")
    add("--to", type=values.position, metavar="POSITION", help=f"reset: {FORMS}")
    add("-p", "--partition", type=values.numbers, action="extend", metavar="N,N", help="reset only these partitions")
    add("--dry-run", action="store_true", help="only show what a reset would do")
    add("-y", "--yes", action="store_true", help="reset or delete without asking")
    options = _with_verb(parser, "groups", arguments)
    if options.verb == "reset" and not options.to:
        parser.error(f"reset needs --to with {FORMS}")
    return _run(parser, "groups:run", options)


def produce(arguments: list[str]) -> int:
    parser = _parser("produce", "TOPIC [FILE]", "Writes a record for each line, CSV row or JSON list item.", _PRODUCE)
    add, key = parser.add_argument, parser.add_mutually_exclusive_group().add_argument
    add("topic", type=values.name, metavar="TOPIC", help="created if it is missing and the broker allows that")
    add("file", nargs="?", default="-", metavar="FILE", help="default: standard input")
    key("-k", dest="key", type=os.fsencode, help="the key of all records")
    key("--key", dest="field", help="take each key from this JSON field or CSV column")
    key("-K", dest="separator", type=values.separator, help="each line is a key, this separator and a value")
    add("-H", "--header", type=values.header, action="append", metavar="NAME=VALUE", help="a header for all records")
    add("-p", "--partition", type=values.number, metavar="N", help="default: by the key, as Java's producer chooses")
    add("-z", "--compression", type=str.lower, choices=_CODECS, help="default: none")
    add("-Z", "--tombstones", action="store_true", help="with -K: write empty values as null, to delete their keys")
    add = parser.add_argument_group("how to read the file (a guess that may be wrong is reported)").add_argument
    formats = ("lines", "jsonl", "json", "csv", "tsv")
    add("--input", type=str.lower, choices=formats, help="read this format (default: by the file's name)")
    add("--delimiter", metavar="CHARACTER", help="split CSV cells at this character, or at `tab` (default: guessed)")
    add(
        "--header-row",
        type=values.count,
        metavar="LINE",
        help="take CSV column names from this line (default: guessed)",
    )
    add("--encoding", metavar="NAME", help="convert from this encoding, such as cp1251, to UTF-8 (default: guessed)")
    add("-P", "-t", action="store_true", help=SUPPRESS)  # kcat's habit; the topic follows as a plain word
    options = parser.parse_in_any_order(arguments)
    if options.field and options.input == "lines":
        parser.error("plain lines have no fields for --key; -K splits them into key and value")
    if options.separator and options.input not in (None, "lines"):
        parser.error("-K splits plain lines; --key takes the key from a field")
    if (options.delimiter is not None or options.header_row) and (options.separator or options.input == "lines"):
        parser.error("--delimiter and --header-row are for CSV; -K splits plain lines into key and value")
    return _run(parser, "produce:run", options)


def consume(arguments: list[str]) -> int:
    parser = _parser("consume", "TOPIC ...", "Prints records.", _CONSUME)
    add = parser.add_argument
    add("topic", nargs="+", type=values.name, metavar="TOPIC", help="one or more")
    add("-o", "--offset", type=values.position, metavar="POSITION", help=f"where to begin in each partition: {FORMS}")
    add("--from-beginning", dest="offset", action="store_const", const=values.position("start"), help="-o start")
    add("-e", "--exit", action="store_true", help="stop at the present end; without -o, begin at the start")
    add("-n", "-c", "--count", type=values.count, metavar="N", help="stop after this many records")
    add("-f", "--format", type=Template, help=r"default: '%%v\n'")
    add("-k", "--key", type=os.fsencode, help="only records with this key")
    add("-p", "--partition", type=values.numbers, action="extend", metavar="N,N", help="only these partitions")
    add("-g", "--group", type=values.name, help="read as a member of this group, and commit")
    levels = ("read_committed", "read_uncommitted")
    add("--isolation-level", type=str.lower, choices=levels, help="default: read_committed, no aborted or open records")
    add("-C", "-t", action="store_true", help=SUPPRESS)
    options = parser.parse_in_any_order(arguments)
    if options.json and options.format:
        parser.error("give either --json or --format")
    if options.group and (options.partition or (options.offset and options.offset.kind not in ("start", "end"))):
        parser.error("a group has its own partitions and offsets: `pykbroker groups reset` moves them")
    return _run(parser, "consume:run", options)


def save(arguments: list[str]) -> int:
    about = "Writes a topic to a file: its configs, and the committed records with keys, headers and times."
    parser = _parser("save", "TOPIC [FILE]", about, "  pykbroker save orders orders.kafka")
    add = parser.add_argument
    add("topic", type=values.name, metavar="TOPIC", help="the topic to save")
    add("file", nargs="?", metavar="FILE", help="default: TOPIC.kafka; - is standard output")
    add("-o", "--offset", type=values.position, default="start", metavar="POSITION", help=f"where to begin: {FORMS}")
    add("-y", "--yes", action="store_true", help="replace the file without asking")
    return _run(parser, "saving:save", parser.parse_in_any_order(arguments))


def load(arguments: list[str]) -> int:
    about = "Brings back what `pykbroker save` wrote. Creates the topic, or appends to it."
    parser = _parser("load", "FILE [TOPIC]", about, "  pykbroker load orders.kafka")
    add = parser.add_argument
    add("file", metavar="FILE", help="- is standard input")
    add("topic", nargs="?", type=values.name, metavar="TOPIC", help="default: the topic that was saved")
    add("--now", action="store_true", help="give the records the present time, so that retention starts anew")
    add("-z", "--compression", type=str.lower, choices=_CODECS, help="compress the batches (default: only if needed)")
    return _run(parser, "saving:load", parser.parse_in_any_order(arguments))


def _parser(command: str, usage: str, description: str, examples: str) -> Parser:
    parser = Parser(f"pykbroker {command}", description, f"examples:\n{examples}\n\nmore: pykbroker help commands")
    parser.set_defaults(is_client=True)  # completion asks the broker for names
    parser.usage = f"%(prog)s {usage} [options]"
    parser._negative_number_matcher = re.compile(r"-\d")  # argparse would take the age -5m for an option
    parser.add_argument("-J", "--json", action="store_true", help="print JSON, for programs")
    add = parser.add_argument_group("which Kafka (default: the pykbroker running here, or localhost:9092)").add_argument
    add("-b", "--bootstrap", "--bootstrap-server", metavar="HOST:PORT", help="one or more brokers, with commas")
    add("-F", "--config", "--command-config", metavar="FILE", help="a client's properties: address, TLS, login")
    add("--timeout", type=values.seconds, default=5, metavar="SECONDS", help="how long to try to connect (default: 5)")
    return parser


def _with_verb(parser: Parser, command: str, arguments: list[str]) -> Namespace:
    options, verbs = parser.parse_in_any_order(arguments), VERBS[command]
    names = options.names
    if len(names) > 1 and names[0] not in verbs:
        parser.error(f"{names[0]!r} is not one of {', '.join(verbs)}")
    verb = options.verb = "list" if not names else names.pop(0) if names[0] in verbs else "describe"
    if (verb == "list") == bool(names):
        parser.error("list takes no name" if names else f"{verb} needs the name of a {command[:-1]}")
    for other, own in verbs.items():
        for option in own:
            if getattr(options, option) and option not in verbs[verb]:
                parser.error(f"--{option.replace('_', '-')} belongs to `{parser.prog} {other}`")
    return options


def _run(parser: Parser, command: str, options: Namespace) -> int:
    from pykbroker.cli.client.run import run

    return run(parser.prog, command, options)
