"""pykbroker cluster: a client of the supervisor of `serve --brokers N`. Only `remove` uses Kafka's protocol instead."""

import json
import sys
from argparse import Namespace
from collections.abc import Sequence
from typing import Any

from pykbroker.cli.client.arguments.common import add_connection, run_command
from pykbroker.cli.common.output import as_json, run_quietly
from pykbroker.cli.common.parser import Parser
from pykbroker.cli.serve.directories import expand_home
from pykbroker.system.exit_codes import BROKEN, MISUSED

DESCRIPTION = """\
Controls the brokers of `pykbroker serve --brokers N`. Its supervisor must run on this machine as the same user.

  status    show each broker's led partitions, out-of-sync replicas (behind) and memory
  stop N    stop broker N with a controlled shutdown, which first moves its leaderships
  kill N    kill broker N, as in a crash
  start N   start broker N again
stop and kill wait until the broker's process has ended. start waits until the broker serves,
but its replicas may still be catching up.

  remove N...   remove stopped brokers for good, so that their partitions continue without them
remove works with any Kafka cluster. If records could be lost, it changes nothing without --accept-loss.
With Apache Kafka, it cannot tell whether a running leader was elected without some records."""
_STOP_ALL = ". To stop the whole cluster, press Ctrl-C where it runs, or run `pykbroker down` if `up` has started it"
_REMOVAL_OPTIONS = ("--accept-loss", "--bootstrap", "--config", "--timeout", "--use-proxy")


def main(arguments: Sequence[str]) -> int:
    parser = _parser()
    options = parser.parse_in_any_order(list(arguments))
    if options.command == "remove":
        return _remove(parser, options)
    for option in _REMOVAL_OPTIONS:
        name = option.removeprefix("--").replace("-", "_")
        if getattr(options, name) is not parser.get_default(name):
            parser.error(f"{option} belongs to `{parser.prog} remove`")
    return run_quietly(lambda: _run(options))


def _remove(parser: Parser, options: Namespace) -> int:
    if not options.brokers or not all(0 <= broker_id < 2**31 for broker_id in options.brokers):
        parser.error("remove takes the ids of brokers")
    if options.data_dir is not None:
        parser.error("remove takes no --data-dir: give the address of a running broker with --bootstrap")
    return run_command(parser, "removal.command:run", options)


def _parser() -> Parser:
    parser = Parser("pykbroker cluster", DESCRIPTION)
    parser.add_argument(
        "command",
        nargs="?",
        choices=("status", "start", "stop", "kill", "remove"),
        default="status",
        help="choose the action (default: status)",
    )
    parser.add_argument("brokers", metavar="N", type=int, nargs="*", help="act on the broker with this id")
    parser.add_argument(
        "--data-dir",
        metavar="DIR",
        type=expand_home,
        help="select the cluster that stores its data in DIR (default: the same as for serve --brokers)",
    )
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    parser.add_argument(
        "--accept-loss", action="store_true", help="let remove give up the records that only those brokers may have"
    )
    add_connection(parser, "connection of remove")
    return parser


def _run(options: Namespace) -> int:
    if len(options.brokers) != (0 if options.command == "status" else 1):
        wants = "no number" if options.command == "status" else "the number of one broker"
        advice = _STOP_ALL if options.command == "stop" else ""
        print(f"pykbroker cluster: {options.command} takes {wants}{advice}", file=sys.stderr)
        return MISUSED
    if options.data_dir is None:
        from pykbroker.cli.background.finding import BrokerIsDown, cluster_directory

        try:
            options.data_dir = cluster_directory()
        except BrokerIsDown as error:
            print(f"pykbroker cluster: {error}", file=sys.stderr)
            return MISUSED
    try:
        answer = ask(options.data_dir, options.command, *options.brokers)
    except (FileNotFoundError, ConnectionRefusedError):
        print(
            f"pykbroker cluster: no supervisor runs on {options.data_dir}: {_no_supervisor_advice()}", file=sys.stderr
        )
        return MISUSED
    except OSError as error:
        print(f"pykbroker cluster: {options.data_dir}: {error.strerror or error}", file=sys.stderr)
        return BROKEN
    return _show(answer, options)


def _no_supervisor_advice() -> str:
    """Returns the advice to print if no supervisor runs. Other running clusters are only listed, not contacted."""
    from pykbroker.cli.serve.directories import shown
    from pykbroker.workbench.supervisor.socket_path import listening

    others = [f"--data-dir {shown(directory)}" for directory in listening()]
    if others:
        return f"to select a running cluster, add {' or '.join(others)}"
    return "start it with pykbroker serve --brokers 3, or give its directory with --data-dir"


def _show(answer: dict[str, Any], options: Namespace) -> int:
    error = answer.get("error")
    if options.json:
        print(as_json(answer))
    elif error:
        print(f"pykbroker cluster: {error}", file=sys.stderr)
    elif options.command == "status":
        from pykbroker.workbench.supervisor.status import as_text

        print("\n".join(as_text(answer)))
    return BROKEN if error else 0


def ask(directory: str, command: str, broker: int | None = None) -> dict[str, Any]:
    """Sends a command to the supervisor and returns its response, which has "error" on failure. Raises OSError."""
    from pykbroker.workbench.supervisor import socket_path

    request = {"command": command} if broker is None else {"command": command, "broker": broker}
    with socket_path.connect(directory) as connection:
        connection.sendall(json.dumps(request).encode() + b"\n")
        with connection.makefile("rb") as lines:
            line = lines.readline()
    if not line:
        raise ConnectionResetError(0, "the supervisor exited before it responded")
    answer: dict[str, Any] = json.loads(line)
    return answer
