"""The table of commands. Running a command imports only its code."""

import sys
from collections.abc import Callable
from importlib import import_module

from pykbroker import __version__
from pykbroker.system.exit_codes import MISUSED

USAGE = """\
usage: pykbroker [serve] [options], pykbroker COMMAND, or pykbroker --version
Brokers:
  serve, demo                run a broker (the default); run a shop to play with
  up, down, restart, reset   start in the background; stop; both; delete data
  status, apply, logs, env   its state; apply project edits; its log; variables
  snapshot                   save its whole state as a file; restore it
  cluster                    control brokers of --brokers N; remove brokers
  run, kits                  run tests on a temporary broker; serve test kits
  sdk                        copy the Java, Go or Node package into a project
Topics and records (Kafka's scripts also run, as in pykbroker kafka-topics.sh):
  topics, groups, schemas    show, change and delete them
  produce, generate          write records from lines, JSON or CSV; at random
  consume, sql               print records; filter, count and join them with SQL
  save, load, clone          topic to file, and back; cluster to project
Debugging:
  open, trace                open the web page; follow an id through all topics
  why, watch, wire           diagnose problems now, or live; show Kafka's frames
Data directories:
  dump-log, check-dir        show their files; check them for corruption
  format, info, random-uuid  set up a node's directories, as kafka-storage does
Help:
  help, completion           list or show manual pages; set up tab completion
For a command's options, add --help. For the broker's: pykbroker serve --help"""
COMMANDS = {
    "serve": "cli.serve.main:main",
    "up": "cli.background.commands:up",
    "down": "cli.background.commands:down",
    "restart": "cli.background.commands:restart",
    "apply": "cli.background.commands:apply",
    "reset": "cli.background.commands:reset",
    "snapshot": "cli.background.commands:snapshot",
    "status": "cli.background.commands:status",
    "logs": "cli.background.commands:logs",
    "env": "cli.background.commands:env",
    "demo": "workbench.demo.main:main",
    "run": "cli.run.main:main",
    "kits": "cli.kits:main",
    "sdk": "cli.sdk:main",
    "open": "cli.why:open_main",
    "topics": "cli.client.arguments.admin:topics",
    "produce": "cli.client.arguments.records:produce",
    "consume": "cli.client.arguments.records:consume",
    "generate": "cli.client.arguments.generate:generate",
    "sql": "cli.client.arguments.records:sql",
    "groups": "cli.client.arguments.admin:groups",
    "schemas": "cli.client.arguments.transfer:schemas",
    "save": "cli.client.arguments.transfer:save",
    "load": "cli.client.arguments.transfer:load",
    "clone": "cli.client.arguments.transfer:clone",
    "trace": "cli.client.arguments.records:trace",
    "why": "cli.why:why_main",
    "watch": "cli.why:watch_main",
    "cluster": "cli.cluster:main",
    "format": "cli.offline.storage:format_main",
    "info": "cli.offline.storage:info_main",
    "random-uuid": "cli.offline.storage:random_uuid_main",
    "wire": "cli.offline.wire:main",
    "dump-log": "cli.offline.dump_log:main",
    "check-dir": "cli.offline.check_dir:main",
    "completion": "cli.completion:main",
    "help": "cli.help:main",
}
NAMES = tuple(COMMANDS)
# These run a broker in their own process. They get no lazy imports, which would block its event loop.
SERVING = ("serve", "demo", "run", "kits")

COMPLETING = "_ARGCOMPLETE"  # the variable that a shell sets when Tab is pressed


def run(given: list[str]) -> int:
    if (given and given[0] in ("--version", "-V", "version")) or given == ["-v"]:
        print(f"pykbroker {__version__}")
        return 0
    if given and given[0] in ("--help", "-h"):
        from pykbroker.cli.common.output import run_quietly

        return run_quietly(_print_usage)
    if not given or given[0].startswith("-"):
        given.insert(0, "serve")
    if given[0] not in COMMANDS:
        from pykbroker.cli.scripts import REPLACED, script_name

        if (script := script_name(given[0])) in REPLACED:
            return _load("cli.scripts.main:main")([script, *given[1:]])
        from pykbroker.cli.common.hints import about_command

        print(f"pykbroker: {about_command(given[0], NAMES, given[1:])}", file=sys.stderr)
        return MISUSED
    return _command(given[0])(given[1:])


def summaries() -> dict[str, str]:
    """Returns each command's description in USAGE."""
    rows = (line.strip().partition("  ") for line in USAGE.splitlines() if line.startswith("  "))
    return {name: summary.strip() for names, _, summary in rows for name in names.split(", ")}


def _command(name: str) -> Callable[[list[str]], int]:
    return _load(COMMANDS[name])


def _load(reference: str) -> Callable[[list[str]], int]:
    module, _, function = reference.partition(":")
    command: Callable[[list[str]], int] = getattr(import_module(f"pykbroker.{module}"), function)
    return command


def _print_usage() -> int:
    print(USAGE)
    return 0
