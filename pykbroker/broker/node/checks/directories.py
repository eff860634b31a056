"""Checks that a node's settings fit its data directories."""

import os
from collections.abc import Mapping

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.directories import all_directories, log_directories, metadata_directory
from pykbroker.broker.config.quorum import has_other_voters, quorum_voters
from pykbroker.broker.config.sources.environment import CLUSTER_ID
from pykbroker.broker.config.values import names_zookeeper
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.log.directory.log_dir import META_PROPERTIES, METADATA_DIRECTORY, MetaProperties
from pykbroker.broker.log.files import Files
from pykbroker.broker.node.setup import last_start
from pykbroker.broker.node.shared_server import StartError, as_start_error
from pykbroker.broker.raft.opening import describe_missing_log, has_records
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.ids import DIRECTORY_UNASSIGNED, STAND_IN_ID
from pykbroker.system.paths import native


def check_directories(config: BrokerConfig, cluster_id: str | None = None) -> None:
    """Raises StartError if the node cannot use its directories. `cluster_id` is the one that the environment names."""
    paths = [path for path in all_directories(config) if os.path.isdir(native(path))]
    if not paths:
        return
    for path in log_directories(config):
        if os.path.exists(native(os.path.join(path, "broker-1", META_PROPERTIES))):
            raise StartError(
                f"{path} holds a cluster: start it with --brokers and the number of its brokers, "
                "or choose another directory"
            )
    with as_start_error(), log_dir.as_log_dir_error(metadata_directory(config)):
        read = {path: log_dir.read_meta_properties(Files(), path, adds_directory_id=False) for path in paths}
        formatted = {path: properties for path, properties in read.items() if properties}
        if problem := _find_problem(config, cluster_id, formatted) or _find_missing_directory(config, formatted):
            raise StartError(problem)


def _find_missing_directory(config: BrokerConfig, formatted: Mapping[str, MetaProperties]) -> str | None:
    """Reads the stored metadata only if a directory is new or was left out, because that takes time. Raises OSError.

    The broker checks the remaining cases when it has the current metadata.
    """
    paths, directory = log_directories(config), metadata_directory(config)
    if "broker" not in config.process_roles or not formatted:
        return None
    last, names = last_start.load(all_directories(config)), ("log.dir", "log.dirs")
    present = [formatted[path].directory_id for path in paths if path in formatted]
    stored = last.get(last_start.DIRECTORY_IDS)
    absent = None if stored is None else sorted(set(filter(None, stored.split(","))).difference(map(str, present)))
    is_same = not last or last_start.only(names, last) == last_start.only(names, config.texts)
    if is_same and not absent and all(path in formatted for path in paths):
        return None
    from pykbroker.broker.node.checks import missing_directory

    if not has_records(directory):
        return missing_directory.describe_without_metadata(config, absent or [])
    from pykbroker.broker.raft.inspection.stored_image import read_image

    image = read_image(directory)
    # Data of release 0.9.2 has no stored ids.
    unplaced = [str(DIRECTORY_UNASSIGNED)] if absent is None else absent
    if image is None:
        return None
    return missing_directory.describe_missing_directory(config, image, present, unplaced=unplaced)


def _find_problem(config: BrokerConfig, cluster_id: str | None, formatted: Mapping[str, MetaProperties]) -> str | None:
    """Returns everything that must change, so that one more start is enough. Raises CANNOT_START."""
    first = next(iter(formatted.values()), None)
    is_only_voter = "controller" in config.process_roles and not has_other_voters(config)
    problems = [
        _describe_other_node(config, path, properties.node_id)
        for path, properties in formatted.items()
        if properties.node_id != config.node_id
    ][:1]
    for path, properties in formatted.items():
        if cluster_id is None and first is not None and properties.cluster_id != first.cluster_id:
            return f"the data directory {path} belongs to cluster {properties.cluster_id}, not {first.cluster_id}"
        if cluster_id is not None and properties.cluster_id != cluster_id:
            problems.append(_describe_other_cluster(path, properties.cluster_id, cluster_id, is_only_voter))
            break
    # With other voters, a start that has no further problem waits for an election, and logs the same advice.
    if "controller" in config.process_roles and (is_only_voter or problems):
        problems += filter(None, [_describe_other_voters(config, config.node_id if first is None else first.node_id)])
    if is_only_voter and not problems:
        log_dirs = (path for path in log_directories(config) if os.path.isdir(native(path)))
        return describe_missing_log(metadata_directory(config), log_dirs)
    return ". Also, ".join(problems)


def _describe_other_node(config: BrokerConfig, path: str, stored: int) -> str:
    setting = "broker.id" if STAND_IN_ID in quorum_voters(config) else "node.id"
    text = f"{path} belongs to node {stored}, not {config.node_id}. To keep its data, set {setting}={stored}"
    if "controller" in config.process_roles:
        return text + (", and use that id in controller.quorum.voters" if config.controller_quorum_voters else "")
    return f"{text}. An empty directory is not enough for a new id, because the partitions wait for broker {stored}"


def _describe_other_cluster(path: str, stored: str, wanted: str, is_only_voter: bool) -> str:
    source = f"{CLUSTER_ID}={wanted}: " if os.environ.get(CLUSTER_ID) else ""
    where = ", or remove that variable" if is_only_voter else " on all nodes"  # an emptied node needs it to join
    return (
        f"{source}{path} belongs to cluster {stored}, not {wanted}: give that cluster's id, or name an empty "
        f"directory. To keep the data, set {CLUSTER_ID}={stored}{where}"
    )


def _describe_other_voters(config: BrokerConfig, node_id: int) -> str | None:
    """Returns a message if the metadata log is from a static quorum that this controller cannot continue."""
    directory = os.path.join(metadata_directory(config), METADATA_DIRECTORY)
    state = quorum_state.read(directory)
    if state is None or state.voters in ((), (node_id,)):
        return None
    from pykbroker.broker.raft.quorum import other_quorum
    from pykbroker.broker.raft.stored_log import summarize

    log, configured = summarize(directory), quorum_voters(config)
    if log.has_voters:  # the quorum has become dynamic, so the file's voters are outdated
        return None
    if not has_other_voters(config):
        if names_zookeeper(config.texts) and not configured and state.voters != (STAND_IN_ID,):
            return other_quorum.for_zookeeper(directory, state.voters)
        return other_quorum.for_only_voter(directory, state.voters, node_id)
    if state.voters == (STAND_IN_ID,) or (configured and len(state.voters) == 1 and state.voters[0] not in configured):
        return other_quorum.for_several_voters(directory, state.voters[0], len(configured), log.end_offset)
    return None
