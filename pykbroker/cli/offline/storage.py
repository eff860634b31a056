"""pykbroker format | info | random-uuid: the equivalents of Kafka's kafka-storage commands."""

import os
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.config.directories import all_directories, metadata_directory
from pykbroker.cli.common.output import run_quietly
from pykbroker.cli.common.parser import Parser
from pykbroker.cli.serve.directories import expand_home, with_home
from pykbroker.protocol import LATEST_KAFKA
from pykbroker.system.exit_codes import BROKEN, MISUSED
from pykbroker.system.paths import native, plain

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.raft.formatting import Formatter
    from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter
    from pykbroker.protocol.message import Message

DESCRIPTION = """\
Formats the log directories of a node, as Kafka's kafka-storage format does. `pykbroker serve` formats a fresh directory
automatically. Use this command to set the cluster id, the release and feature levels, the initial voters of a dynamic
quorum or SCRAM credentials before the first start."""
EPILOG = """\
Settings are read as serve reads them: --config, then the environment (KAFKA_LOG_DIRS=...), then --set.
exit code: 0 formatted; 1 I/O error; 2 rejected before anything was written"""


def format_main(arguments: Sequence[str], *, is_kafkas: bool = False) -> int:
    options = _format_parser(is_kafkas).parse_args(arguments)
    return run_quietly(lambda: _report_errors("format", lambda: _format(options)))


def info_main(arguments: Sequence[str], *, is_kafkas: bool = False) -> int:
    description = "Shows whether a node's log directories are formatted, and their ids."
    parser = Parser("pykbroker info", description, is_kafkas=is_kafkas)
    _add_settings(parser)
    options = parser.parse_args(arguments)
    return run_quietly(lambda: _report_errors("info", lambda: _info(_load(options))))


def random_uuid_main(arguments: Sequence[str]) -> int:
    parser = Parser("pykbroker random-uuid", "Prints a random id for a cluster or directory.")
    parser.parse_args(arguments)
    from pykbroker.ids import Uuid

    print(Uuid.random())
    return 0


def _format_parser(is_kafkas: bool) -> ArgumentParser:
    parser = Parser("pykbroker format", DESCRIPTION, EPILOG, is_kafkas=is_kafkas)
    _add_settings(parser)
    parser.add_argument(
        "--cluster-id",
        "-t",
        metavar="ID",
        required=True,
        help="use this cluster id, the same on all nodes; random-uuid generates one",
    )
    parser.add_argument(
        "--release-version",
        "-r",
        metavar="RELEASE",
        help=f"start with the metadata.version and feature levels of this release (default: {LATEST_KAFKA})",
    )
    parser.add_argument(
        "--feature",
        "-f",
        metavar="NAME=LEVEL",
        action="append_by_name",
        default=[],
        help="override the release's level of a feature",
    )
    parser.add_argument(
        "--add-scram", "-S", metavar="CREDENTIAL", action="append", default=[],
        help="add a SCRAM credential, e.g. 'SCRAM-SHA-256=[name=alice,password=secret]'",
    )  # fmt: skip
    parser.add_argument(
        "--ignore-formatted", "-g", action="store_true", help="skip directories that are already formatted"
    )
    quorum = parser.add_mutually_exclusive_group()
    quorum.add_argument(
        "--standalone", "-s", action="store_true", help="make this controller the only initial voter of the quorum"
    )
    quorum.add_argument(
        "--no-initial-controllers",
        "-N",
        action="store_true",
        help="format a controller that will join an existing quorum",
    )
    quorum.add_argument(
        "--initial-controllers", "-I", metavar="VOTERS",
        help="set the initial voters as ID@HOST:PORT:DIRECTORY_ID, separated by commas, the same on all nodes",
    )  # fmt: skip
    return parser


def _add_settings(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--config", "-c", metavar="FILE", type=expand_home, required=True, help="read the node's server.properties"
    )
    parser.add_argument(
        "--set",
        metavar="NAME=VALUE",
        action="append_by_name",
        default=[],
        dest="settings",
        help="override a setting; may be repeated",
    )


def _load(options: Namespace) -> BrokerConfig:
    """Loads the node's config. Raises ConfigError."""
    import logging

    from pykbroker.broker.config.parse import load

    # Warnings about ignored settings are left for the broker's start.
    logging.getLogger("pykbroker.config").setLevel(logging.ERROR)
    return with_home(load(options.config, os.environ, options.settings, runs_here=False))


def _report_errors(command: str, work: Callable[[], int]) -> int:
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.log.directory.log_dir import LogDirError

    try:
        return work()
    except (ConfigError, LogDirError) as error:
        print(f"pykbroker {command}: {error}", file=sys.stderr)
        return MISUSED
    except OSError as error:
        print(f"pykbroker {command}: {plain(str(error.filename))}: {error.strerror}", file=sys.stderr)
        return BROKEN


def _format(options: Namespace) -> int:
    """Formats the directories. Raises ConfigError, LogDirError or OSError."""
    from pykbroker.broker.log.files import Files
    from pykbroker.clock import SystemClock
    from pykbroker.protocol.feature_levels import METADATA_VERSIONS

    formatter = _formatter(options, _load(options))
    release = METADATA_VERSIONS[formatter.levels["metadata.version"]].version
    formatted = 0
    for kind, directory in formatter.run(Files(), SystemClock().wall_ms(), ignore_formatted=options.ignore_formatted):
        print(f"Formatting {kind} {directory} with metadata.version {release}.", flush=True)
        formatted += 1
    if not formatted:
        print("All log directories are formatted already.")
    return 0


def _formatter(options: Namespace, config: BrokerConfig) -> Formatter:
    """Validates the options and builds the Formatter. Raises ConfigError."""
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.config.sources.environment import check_cluster_id
    from pykbroker.broker.metadata.initial_features import initial_levels, metadata_version_of, parse_levels
    from pykbroker.broker.raft.formatting import Formatter
    from pykbroker.broker.raft.opening import first_metadata_version

    check_cluster_id("--cluster-id", options.cluster_id)
    unstable = config.unstable_feature_versions_enable
    try:
        release = options.release_version and metadata_version_of(options.release_version, unstable=unstable)
        chosen = parse_levels(options.feature)
        levels = initial_levels(
            release or (None if "metadata.version" in chosen else first_metadata_version(config)),
            chosen,
            has_dynamic_quorum=not (config.controller_quorum_voters or _is_alone(config)),
            unstable=unstable,
        )
        return Formatter(
            node_id=config.node_id,
            cluster_id=options.cluster_id,
            directories=_directories(config),
            metadata_directory=metadata_directory(config),
            is_controller="controller" in config.process_roles,
            levels=levels,
            credentials=_credentials(options.add_scram, levels["metadata.version"]),
            voters=_first_voters(options, config),
            listener=config.controller_listener_names[0].upper(),
        )
    except ValueError as error:
        raise ConfigError(str(error)) from None


def _directories(config: BrokerConfig) -> list[str]:
    return sorted(all_directories(config))


def _credentials(texts: Sequence[str], metadata_version: int) -> list[Message]:
    """Parses the --add-scram values into metadata records. Raises ConfigError or InvalidCredential."""
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.metadata.features import allows_scram
    from pykbroker.broker.security.scram_arguments import parse
    from pykbroker.protocol.feature_levels import METADATA_VERSIONS

    if texts and not allows_scram(metadata_version):
        name = METADATA_VERSIONS[metadata_version].version
        raise ConfigError(f"--add-scram: metadata.version {name} has no SCRAM; use 3.5-IV2 or later")
    return [parse(text) for text in texts]


def _first_voters(options: Namespace, config: BrokerConfig) -> list[DynamicVoter] | None:
    """Returns the initial voters of a dynamic quorum, or None if none are given.

    Raises ConfigError or InvalidVoters.
    """
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.raft.quorum.dynamic_voters import parse

    is_controller = "controller" in config.process_roles
    option = "--standalone" if options.standalone else "--initial-controllers"
    if options.standalone or options.initial_controllers is not None:
        if config.controller_quorum_voters:
            raise ConfigError(
                f"{option} is for a dynamic quorum, but controller.quorum.voters is set: "
                "set controller.quorum.bootstrap.servers in its place, or leave the option out"
            )
        if options.standalone and not is_controller:
            roles = ",".join(config.process_roles)
            raise ConfigError(f"--standalone is for a controller, but process.roles={roles}")
        if options.standalone and _is_alone(config):
            return None
        return [_own_voter(config)] if options.standalone else parse(options.initial_controllers)
    needs_voters = is_controller and not config.controller_quorum_voters and not _is_alone(config)
    if needs_voters and not options.no_initial_controllers:
        raise ConfigError(
            "controller.quorum.voters is not set, so this controller's quorum is dynamic: choose one of --standalone, "
            "--initial-controllers and --no-initial-controllers"
        )
    return None


def _is_alone(config: BrokerConfig) -> bool:
    """Returns whether this is a single node with no quorum settings and no controller listener."""
    from pykbroker.broker.config.listeners import controller_listeners

    has_quorum = config.controller_quorum_voters or config.controller_quorum_bootstrap_servers
    return "controller" in config.process_roles and not has_quorum and not controller_listeners(config)


def _own_voter(config: BrokerConfig) -> DynamicVoter:
    """Returns this controller as a voter, with a new directory id. Raises ConfigError."""
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.config.listeners import advertised_controller_listener
    from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter
    from pykbroker.ids import Uuid

    endpoint = advertised_controller_listener(config)
    if endpoint is None:
        raise ConfigError(
            f"a voter of a dynamic quorum needs a listener, but none of listeners={','.join(config.listeners)} "
            f"is named in controller.listener.names={','.join(config.controller_listener_names)}"
        )
    return DynamicVoter(config.node_id, endpoint.host or "localhost", endpoint.port, Uuid.random())


def format_fresh(config: BrokerConfig, cluster_id: str) -> None:
    """Formats unformatted directories with `cluster_id`. The only controller of a dynamic quorum is its voter.

    Raises ConfigError, LogDirError or OSError.
    """
    from pykbroker.broker.config.quorum import has_other_voters
    from pykbroker.broker.log.files import Files
    from pykbroker.broker.metadata.initial_features import initial_levels
    from pykbroker.broker.raft.formatting import Formatter
    from pykbroker.broker.raft.opening import first_metadata_version
    from pykbroker.clock import SystemClock

    is_dynamic = bool(config.controller_quorum_bootstrap_servers) and not config.controller_quorum_voters
    # A node that looks for other controllers writes its bootstrap records later, and only if it becomes the leader.
    is_controller = "controller" in config.process_roles and not (is_dynamic and has_other_voters(config))
    unstable = config.unstable_feature_versions_enable
    formatter = Formatter(
        node_id=config.node_id,
        cluster_id=cluster_id,
        directories=_directories(config),
        metadata_directory=metadata_directory(config),
        is_controller=is_controller,
        levels=initial_levels(first_metadata_version(config), {}, has_dynamic_quorum=is_dynamic, unstable=unstable),
        voters=[_own_voter(config)] if is_controller and is_dynamic else None,
        listener=config.controller_listener_names[0].upper(),
    )
    for _ in formatter.run(Files(), SystemClock().wall_ms(), ignore_formatted=True):
        pass


def _info(config: BrokerConfig) -> int:
    """Prints each directory's ids. Returns 0 if all are formatted for the same node and cluster. Raises OSError."""
    from pykbroker.broker.log.directory.log_dir import LogDirError, read_meta_properties
    from pykbroker.broker.log.files import Files

    found, problems = {}, []
    for path in _directories(config):
        try:
            properties = read_meta_properties(Files(), path) if os.path.isdir(native(path)) else None
        except LogDirError as error:
            problems.append(str(error))
            continue
        if properties is not None:
            found[path] = properties
            print(f"{path}: cluster.id={properties.cluster_id} node.id={properties.node_id} "
                  f"directory.id={properties.directory_id}")  # fmt: skip
        else:
            problems.append(f"{path}: {'not formatted' if os.path.isdir(native(path)) else 'no such directory'}")
    for name, values in (
        ("cluster", {properties.cluster_id for properties in found.values()}),
        ("node", {properties.node_id for properties in found.values()}),
    ):
        if len(values) > 1:
            problems.append(f"the directories belong to different {name}s: {', '.join(map(str, sorted(values)))}")
    for problem in problems:
        print(f"problem: {problem}")
    return BROKEN if problems else 0
