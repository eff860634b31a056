"""Suggests the right command or option when a user types one that does not exist."""

import os
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import takewhile

from pykbroker.cli.scripts import REPLACED, missing, options_of, script_name
from pykbroker.text.near_names import most_similar

_TOPICS = "`pykbroker topics` lists topics, `pykbroker topics create orders -p 3` creates one"
_PRODUCE = "`pykbroker produce orders` writes a record for each line that it reads"
_CONSUME = "`pykbroker consume orders` prints new records; with -e it prints the existing ones"
_GROUPS = "`pykbroker groups` shows groups and their lag"
_SCHEMAS = "`pykbroker schemas` lists the schemas of the built-in registry; `pykbroker --registry-port 8081` serves it"
_START = "`pykbroker` alone starts a broker, `pykbroker up` one in the background; `pykbroker serve --help` shows more"
_STOP = "Ctrl-C stops a broker, `pykbroker down` one in the background, `pykbroker cluster stop N` one of several"
_STATUS = "`pykbroker status` shows the broker, `pykbroker cluster status` several, `pykbroker topics` the topics"
_BROKERS = "`pykbroker serve --brokers 3` starts three brokers: see `pykbroker help cluster`"
_CONFIG = """\
settings are given at the start: see `pykbroker help settings`
  For a running broker, use `pykbroker kafka-configs`"""
_ACLS = "`pykbroker kafka-acls` lists, adds and removes ACLs: see `pykbroker help acls`"
_USERS = """\
`pykbroker --user NAME:PASSWORD` starts a broker with a user: see `pykbroker help security`
  For a running broker, use `pykbroker kafka-configs --entity-type users`"""
_PURGE = "`pykbroker topics purge orders` deletes a topic's records, `pykbroker topics delete orders` the topic"
_DATA = "`pykbroker reset` deletes the broker's data, `pykbroker --ephemeral` keeps none: see `pykbroker help up`"
_FORMAT = "`pykbroker format` does what kafka-storage does; `pykbroker serve` formats a fresh directory by itself"
_ZOOKEEPER = "no ZooKeeper is needed: `pykbroker` alone starts a broker"
_CONNECT = "pykbroker has no Kafka Connect; `pykbroker help works-with` lists compatible services"

_COMMANDS = {
    _TOPICS: "topic create create-topic new-topic",
    _PRODUCE: "producer send publish write console-producer",
    _CONSUME: "consumer subscribe read listen tail console-consumer",
    _GROUPS: "group consumer-groups lag",
    _SCHEMAS: "schema subject subjects registry schema-registry",
    _START: "start server broker launch node daemon",
    _STOP: "stop kill quit shutdown",
    _STATUS: "ps ls list show describe metadata",
    _BROKERS: "brokers nodes",
    _CONFIG: "config configs configure settings set",
    _ACLS: "acl acls permissions",
    _USERS: "user users scram passwd",
    _PURGE: "purge empty truncate",
    _DATA: "wipe clean rm delete prune",
    _FORMAT: "storage init",
    _ZOOKEEPER: "zookeeper",
    _CONNECT: "connect",
    "did you mean `pykbroker open`?": "ui web browser dashboard",
    "did you mean `pykbroker save`?": "export backup",
    "did you mean `pykbroker load`?": "import restore",
    "did you mean `pykbroker dump-log`?": "dump",
    "did you mean `pykbroker logs` or `pykbroker dump-log`?": "log",
    "did you mean `pykbroker check-dir`?": "check verify fsck doctor",
    "did you mean `pykbroker random-uuid`?": "uuid",
}
# Maps an option to its names in other programs.
_OPTIONS = {
    "--port PORT": "-p -P --listen-port",
    "--host HOST": "-H --bind --listen --address --listeners",
    "--data-dir DIR": "-D --dir --directory --log-dir --log-dirs --storage --path",
    "--ephemeral": "--memory --in-memory --tmp --temp --temporary --no-persist",
    "--config FILE": "-f --file --properties --config-file",
    "--set NAME=VALUE": "-o -s --override --setting",
    "--tls": "--ssl --secure --https",
    "--user NAME:PASSWORD": "-u --users --username --password --sasl --auth",
    "--brokers N": "-n -b --nodes --replicas --cluster",
    "--log-level debug": "-v -vv --verbose --debug",
    "--log-level error": "-q --quiet --silent",
}
# Options of Kafka's own tools that are positional arguments here.
_PLAIN_WORDS = ("topic", "group", "list", "describe", "create", "alter", "delete", "reset-offsets")
_WORDS_ARE_PLAIN = "verbs and names are plain words here, as in `pykbroker topics create orders`"
_OF_SECURITY = frozenset(("--user", "--username", "--password", "--tls"))
_SECURITY_IS_IN_FILE = "the login and the TLS settings come from `-F FILE`: see `pykbroker help commands`"
# Maps a command to the scripts of Kafka that do the same job.
_SCRIPTS = {
    "pykbroker topics": ("kafka-topics", "kafka-configs"),
    "pykbroker groups": ("kafka-consumer-groups",),
    "pykbroker produce": ("kafka-console-producer",),
    "pykbroker consume": ("kafka-console-consumer",),
}


def about_command(name: str, names: Iterable[str], arguments: Sequence[str] = ()) -> str:
    """Returns the error message for the unknown command `name`. `names` are the existing commands."""
    found = about_word(name, arguments)
    if found is None and (meant := _of_argument(name)):
        found = f"did you mean `pykbroker {meant}`?"
    if found is None:
        known = {word: text for text, words in _COMMANDS.items() for word in words.split()}
        # A Unix shell removes the backslashes of a Windows path, which joins the folder and the script's name.
        meant = next(filter(script_name(name).endswith, REPLACED), None)
        meant = meant or most_similar(script_name(name), [*names, *known, *REPLACED], cutoff=0.75)
        if meant is None and script_name(name).startswith("kafka-"):
            found = "`pykbroker help tutorials` lists the scripts that have a replacement"
        elif meant is None:
            found = "`pykbroker help` lists the commands"
        else:
            found = known.get(meant) or f"did you mean `pykbroker {meant}`?"
    return f"no command {name!r}: {found}"


def about_word(name: str, arguments: Sequence[str] = ()) -> str | None:
    """Returns the hint for a commonly tried command name, such as "start" or "kafka-topics.sh", or None."""
    word = script_name(name)
    for text, words in _COMMANDS.items():
        if word in words.split():
            return text
    if word in REPLACED:
        return f"see `pykbroker {word} --help` and `pykbroker help tutorials`"
    return missing.advise(word, arguments)


def _of_argument(text: str) -> str | None:
    """Returns the option that a stray argument was probably meant for, such as --port for a number."""
    if text.isdigit():
        return f"--port {text}"
    if os.path.isfile(text) or text.endswith(".properties"):
        return f"--config {text}"
    return f"--set {text}" if re.fullmatch(r"[a-z]+(\.[a-z.]+)+=.*", text) else None


def about_script_options(command: str, arguments: Iterable[str], options: Collection[str]) -> str | None:
    """Names the script of Kafka that has most of the options that the command lacks. Returns None if none has any."""
    given = [word.partition("=")[0] for word in takewhile("--".__ne__, arguments) if word.startswith("--")]
    unknown = [name for name in given if not any(option.startswith(name) for option in options)]
    if unknown and "-F" in options and _OF_SECURITY.issuperset(unknown):
        return _SECURITY_IS_IN_FILE
    if not (unknown and command in _SCRIPTS):
        return None
    matches = {script: list(filter(options_of(script).__contains__, unknown)) for script in _SCRIPTS[command]}
    script = max(matches, key=lambda script: len(matches[script]))
    if not matches[script]:
        return None
    hint = f"{matches[script][-1]} is an option of Kafka's script, which runs as `pykbroker {script}`"
    if all(name.removeprefix("--") in _PLAIN_WORDS for name in unknown):
        return f"{_WORDS_ARE_PLAIN}. {hint}"
    return hint


def about_arguments(given: str, options: Collection[str], own_hints: Mapping[str, str]) -> str | None:
    """Returns a hint for the first unknown argument in `given`, or None. It suggests only the command's `options`."""
    word = given.split(" ")[0]
    name = word.partition("=")[0]
    if name in own_hints:
        return own_hints[name]
    if "--command-config" in options and name.removeprefix("--") in _PLAIN_WORDS:
        return _WORDS_ARE_PLAIN
    guesses = [option for option, words in _OPTIONS.items() if name in words.split()]
    if "--port" in options and (of_argument := _of_argument(word)):
        guesses.append(of_argument)
    meant = next((guess for guess in guesses if guess.split(" ")[0] in options), None)
    if meant is None and len(name) > len("--") and (full := [each for each in options if each.startswith(name)]):
        return f"write the option in full, as {' or '.join(full)}"
    if meant is None and name.startswith("-"):
        meant = most_similar(f"--{name.lstrip('-').lower()}", options)
    return meant and f"did you mean {meant}?"
