"""The arguments of `topics` and `groups`."""

from pykbroker.cli.client import values
from pykbroker.cli.client.arguments.common import VERBS, client_parser, parse_with_verb, run_command
from pykbroker.serde.position import FORMS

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


def topics(arguments: list[str]) -> int:
    parser = client_parser("topics", "[VERB] [TOPIC ...]", "Shows, creates, alters and deletes topics.", _TOPICS)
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
    options = parse_with_verb(parser, "topics", arguments)
    if options.verb == "alter" and not (options.partitions or options.set or options.unset):
        parser.error("alter needs --partitions, --set or --unset")
    return run_command(parser, "topics:run", options)


def groups(arguments: list[str]) -> int:
    parser = client_parser(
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
    options = parse_with_verb(parser, "groups", arguments)
    if options.verb == "reset" and not options.to:
        parser.error(f"reset needs --to with {FORMS}")
    return run_command(parser, "groups:run", options)
