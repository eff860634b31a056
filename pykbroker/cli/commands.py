"""The table of commands. Running a command imports only its code."""

import sys
from collections.abc import Callable
from importlib import import_module

from pykbroker import __version__
from pykbroker.system.exit_codes import MISUSED

USAGE = """\
usage: pykbroker [serve] [options]     run a broker (the default)
       pykbroker demo                  run an online shop to play with
       pykbroker run -- COMMAND        run a test command against a temporary broker
       pykbroker kits                  serve test kits to the Java, Go and Node packages
       pykbroker open                  open the page in a browser
       pykbroker topics [TOPIC]        show topics; create, alter and delete them
       pykbroker produce TOPIC [FILE]  write records: lines, JSON or CSV
       pykbroker consume TOPIC         print records
       pykbroker groups [GROUP]        show groups and their lag; reset and delete them
       pykbroker schemas [SUBJECT]     show schemas; register, check, compare and delete them
       pykbroker save TOPIC [FILE]     write a topic to a file
       pykbroker load FILE [TOPIC]     restore a saved topic
       pykbroker clone DIR             write a project with the topics and schemas of any Kafka
       pykbroker why [NAME]            diagnose problems, or one group, topic or client
       pykbroker watch [-v]            print problems as they happen; -v: each request
       pykbroker cluster COMMAND       show, stop, kill and start brokers of serve --brokers N
       pykbroker format -c FILE -t ID  format the directories of a node, as kafka-storage does
       pykbroker info -c FILE          show whether they are formatted, and their ids
       pykbroker random-uuid           print an id for a cluster
       pykbroker wire COMMAND          decode, encode and show frames of the Kafka protocol
       pykbroker dump-log FILE...      show what is in the files of a data directory
       pykbroker check-dir DIR...      check data directories for corruption
       pykbroker completion SHELL      set up tab completion for bash, zsh or fish
       pykbroker help [PAGE]           read the manual
       pykbroker --version
Each command has its own help: pykbroker serve --help, pykbroker wire --help."""
COMMANDS = {
    "serve": "cli.serve:main",
    "demo": "demo.main:main",
    "run": "cli.run.main:main",
    "kits": "cli.run.serve_kits:main",
    "open": "cli.why:open_main",
    "topics": "cli.client.arguments:topics",
    "produce": "cli.client.arguments:produce",
    "consume": "cli.client.arguments:consume",
    "groups": "cli.client.arguments:groups",
    "schemas": "cli.client.arguments:schemas",
    "save": "cli.client.arguments:save",
    "load": "cli.client.arguments:load",
    "clone": "cli.client.arguments:clone",
    "why": "cli.why:why_main",
    "watch": "cli.why:watch_main",
    "cluster": "cli.cluster:main",
    "format": "cli.storage:format_main",
    "info": "cli.storage:info_main",
    "random-uuid": "cli.storage:random_uuid_main",
    "wire": "cli.wire:main",
    "dump-log": "cli.dump_log:main",
    "check-dir": "cli.check_dir:main",
    "completion": "cli.client.completion:main",
    "help": "cli.help:main",
}
NAMES = tuple(COMMANDS)

COMPLETING = "_ARGCOMPLETE"  # the variable that a shell sets when Tab is pressed


def run(given: list[str]) -> int:
    if (given and given[0] in ("--version", "-V", "version")) or given == ["-v"]:
        print(f"pykbroker {__version__}")
        return 0
    if given and given[0] in ("--help", "-h"):
        given = ["help"]
    if not given or given[0].startswith("-"):
        given.insert(0, "serve")
    if given[0] not in COMMANDS:
        from pykbroker.cli.hints import about_command

        print(f"pykbroker: {about_command(given[0], NAMES)}", file=sys.stderr)
        return MISUSED
    return _command(given[0])(given[1:])


def _command(name: str) -> Callable[[list[str]], int]:
    module, _, function = COMMANDS[name].partition(":")
    command: Callable[[list[str]], int] = getattr(import_module(f"pykbroker.{module}"), function)
    return command
