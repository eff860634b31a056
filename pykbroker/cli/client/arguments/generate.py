"""The arguments of `generate`."""

from argparse import ArgumentTypeError

from pykbroker.cli.client import values
from pykbroker.cli.client.arguments.common import client_parser, run_command
from pykbroker.cli.client.arguments.records import add_partitioner, add_schemas, check_schemas
from pykbroker.cli.common.parser import Parser
from pykbroker.text import words
from pykbroker.text.duration import milliseconds

_EXAMPLES = """\
  pykbroker generate customers 'id=c-{n}' 'name={name}' country=DE,FR,US -n 1000 --key id
  pykbroker generate orders 'id={uuid}' customer=keys:customers 'status=PAID*9,FAILED' --rate 5
  pykbroker generate payments --schema payments-value amount=1.00..99.99 -n 500 --over 2h

rules:
  1..5  1.00..99.99  2026-01-01..2026-12-31   a range, with its ends
  a,b  a*9,b  "a, b",null                     a choice, with weights; one word is a constant
  keys:TOPIC                                  a key that TOPIC has
  {n}  {uuid}  {now}                          the record's number, a UUID, the time
  {name}  {email}  {city}                     any value of Faker
  c-{n}  {1..5} stars                         text around placeholders and rules"""
_QUOTES = "Put each rule in single quotes, so that the shell does not change it, as in 'id=c-{1..5}'"


def _duration(text: str) -> int:
    if not (span := milliseconds(text)):
        raise ArgumentTypeError(f"{text!r} is not a duration, such as 90s, 2h or 7d")
    return span


def _rules(parser: Parser, given: list[str]) -> dict[str, str]:
    from pykbroker.workbench.generating.generator import key_topics

    rules: dict[str, str] = {}
    for argument in given:
        name, equals, text = argument.partition("=")
        if not equals:
            parser.error(f"{words.name(argument)} is not FIELD=RULE. {_QUOTES}")
        if name.strip() in rules:
            parser.error(f"the field {words.name(name)} has two rules. {_QUOTES}")
        rules[name.strip()] = text
    try:
        key_topics(rules)
    except ValueError as error:
        parser.error(str(error))
    return rules


def generate(arguments: list[str]) -> int:
    about = "Writes random records, which follow rules or a schema."
    parser = client_parser("generate", "TOPIC [FIELD=RULE ...]", about, _EXAMPLES, uses_registry=True, page="generate")
    add = parser.add_argument
    add("topic", type=values.name, metavar="TOPIC", help="write to this topic; auto-created if the broker allows it")
    add("rules", nargs="*", metavar="FIELD=RULE", help="draw this field, such as address.city, by the rule")
    add("-n", "--count", type=values.count, metavar="N", help="write N records (default: 10, or no limit with --rate)")
    add("--rate", type=values.rate, metavar="R", help="write R records a second, such as 0.5 (default: no limit)")
    add("--over", type=_duration, metavar="DURATION", help="spread the timestamps and {now} over the last DURATION")
    add("--seed", type=values.number, metavar="N", help="repeat the run that has printed this seed, except its times")
    add("--dry-run", action="store_true", help="print the rows as JSON, and write nothing")
    add("--key", metavar="FIELD", help="take each key from this field")
    add_partitioner(parser)
    add_schemas(parser, "--key")
    options = parser.parse_in_any_order(arguments)
    if "=" in options.topic:
        parser.error("the topic must come before the rules")
    options.rules = _rules(parser, options.rules)
    if (options.key_schema or options.key_type) and not options.key:
        parser.error(f"--key-{'schema' if options.key_schema else 'type'} needs keys: give --key")
    check_schemas(parser, options)
    return run_command(parser, "records.generate:run", options)
