"""Chooses the data directory if the settings name none. Each replaced image has its own, so the mounts decide.

A volume that the user has mounted comes first. Next is the image's anonymous volume, which Compose keeps when it
recreates a container. The container's own /tmp is last. If the volume that comes first cannot be used, the start fails.

A container knows neither its service nor its compose file, so no message here advises a `docker compose` command.
"""

import os
import shutil
import socket
import stat
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from pykbroker import system
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.properties import parse_properties
from pykbroker.broker.config.sources.environment import settings as broker_settings
from pykbroker.broker.log.directory.log_dir import LOCK, DirectoryLock, LogDirError, has_zookeeper_data
from pykbroker.image.mounts import anonymous_volumes, is_read_only, mount_point_of, mount_points

VOLUME = Path("/var/lib/kafka/data")  # see the Dockerfile
WURSTMEISTERS = Path("/kafka")
TMP_LINK = Path("/opt/kafka/libs/tmp-link")  # see tools/image/tmp-link.c
_DOCKERS_MARK = Path("/.dockerenv")
META = "meta.properties"
_ROLES_FILE = ".pykbroker-roles"
_GENERATED_HOST_NAME = "[0-9a-f]" * 12
_SINGLE_NODE = "a broker and controller that was the only voter"  # a result of _roles()


def choose(default: str) -> str:
    """Returns the directory that has this node's data, or else the one that lasts longest. Raises ConfigError."""
    usual = Path(default)
    chosen = _choose(usual)
    try:
        if chosen == VOLUME and mount_points().get(VOLUME) is False:
            _use_anonymous_volume(usual)
        elif _is_our_link(usual):
            _set_link(usual, exists=False)
    except OSError as error:
        warn(f"scripts may not find the data at {usual}: {error}")
    return str(chosen)


def check_named(names: str, *, has_options: bool) -> None:
    """Warns of each unusable directory in a value of log.dirs. Raises ConfigError if the broker has no other one."""
    directories = [Path(name.strip()) for name in names.split(",") if name.strip()]
    problems = [problem for path in directories if path.is_absolute() and (problem := _describe_unusable(path))]
    # The broker would exit too, but with advice for a host. An option may name another directory.
    if problems and len(problems) == len(directories) and not has_options:
        raise ConfigError("; ".join(dict.fromkeys(problems)))
    for problem in problems:
        warn(problem)


def _choose(default: Path) -> Path:
    mounts, ids = mount_points(), _wanted_ids()
    mounted = _on_users_volumes(default, mounts, ids)
    # Existing data is never left behind.
    for directory in (default, *mounted):
        if has_data(directory) and not _is_our_link(directory):
            if problem := _describe_unusable(directory):
                raise ConfigError(problem)
            return directory
    has_volume = mounts.get(VOLUME) is False and (default not in mounts or is_read_only(default) or has_data(VOLUME))
    if has_volume and (problem := _describe_zookeeper_data(VOLUME)):
        raise ConfigError(problem)
    if has_volume and is_inherited(VOLUME) and (conflict := _conflict(VOLUME, ids) or _changed_roles()):
        raise ConfigError(
            f"the anonymous volume at {VOLUME} has the data of an earlier container, which does not fit because "
            f"{conflict}. To keep the data, undo that change. {_how_to_discard()}"
        )
    if not mounted:
        return VOLUME if has_volume else default
    if problem := _describe_unwritable(mounted[0]):
        raise ConfigError(f"{problem}. If that mount is not meant for the data, move it to another path")
    if has_volume and has_data(VOLUME):
        _move(VOLUME, mounted[0])
    return mounted[0]


def _how_to_discard() -> str:
    if _roles() != _SINGLE_NODE:
        # If only this node started empty, the controller would keep partitions that no broker has.
        return (
            "To discard it, the whole cluster must start empty: remove the containers of all its brokers, controllers "
            "and ZooKeeper servers, and any volumes that you have mounted for their data"
        )
    # The volume identifies the container. With network_mode, the host name and its id can be another container's.
    command = f"docker rm --force $(docker ps --all --quiet --filter volume={anonymous_volumes()[VOLUME]})"
    return (
        f"To discard it, remove this container with `{command}`, and start the service again. If the cluster has "
        "other brokers, they must start empty too"
    )


def _use_anonymous_volume(usual: Path) -> None:
    """Records the node's roles, and links `usual` to the volume for scripts that look there. Raises OSError."""
    if is_inherited(VOLUME):
        print("pykbroker: this container continues with the data of an earlier one", file=sys.stderr)
    # There may be several lines, because kafka-storage may run with other variables than the broker.
    if _roles() not in (recorded := _recorded_roles()):
        (VOLUME / _ROLES_FILE).write_text("\n".join([*recorded, _roles()]))
    if not _is_our_link(usual):
        _set_link(usual, exists=True)


def _set_link(path: Path, *, exists: bool) -> None:
    """Replaces an empty directory with a link to the anonymous volume, or removes that link. Raises OSError."""
    if _needs_owner(path.parent):
        done = subprocess.run([TMP_LINK, "add" if exists else "remove", path], capture_output=True, check=False)
        if done.returncode:
            raise OSError(done.stderr.decode(errors="replace").strip())
    elif exists:
        with suppress(FileNotFoundError):
            path.rmdir()
        path.symlink_to(VOLUME)
    else:
        path.unlink()


def _needs_owner(directory: Path) -> bool:
    """Returns whether `directory` has the sticky bit and belongs to the user that TMP_LINK runs as, but we do not."""
    if sys.platform != "win32" and TMP_LINK.exists():  # the platform is named for the type checker
        status = directory.stat()
        return bool(status.st_mode & stat.S_ISVTX) and status.st_uid == TMP_LINK.stat().st_uid != os.geteuid()
    return False


def _is_our_link(path: Path) -> bool:
    return os.path.islink(path) and path.readlink() == VOLUME


def _roles() -> str:
    """Describes the node's place in its cluster. Addresses are left out, because data survives their change."""
    settings = _variables()

    def listed(name: str) -> list[str]:
        return sorted(filter(None, (entry.strip(" \"'") for entry in settings.get(name, "").split(","))))

    if listed("zookeeper.connect") and not listed("process.roles"):
        return "a broker with ZooKeeper"
    roles = " and ".join(listed("process.roles") or ["broker", "controller"])
    voters = [voter.partition("@")[0] for voter in listed("controller.quorum.voters")]
    count = len(voters or listed("controller.quorum.bootstrap.servers"))
    if count <= 1 and "controller" in roles:
        return f"a {roles} that was the only voter"
    return f"a {roles} with the voters {', '.join(voters)}" if voters else f"a {roles} with {count} bootstrap servers"


def _recorded_roles() -> list[str]:
    file = VOLUME / _ROLES_FILE
    return file.read_text(errors="replace").splitlines() if has_data(VOLUME) and os.access(file, os.R_OK) else []


def _changed_roles() -> str | None:
    recorded = _recorded_roles()
    return f"it was written by {recorded[-1]}" if recorded and _roles() not in recorded else None


def _describe_unusable(directory: Path) -> str | None:
    return _describe_zookeeper_data(directory) or _describe_unwritable(directory)


def _describe_zookeeper_data(directory: Path) -> str | None:
    if not has_zookeeper_data(str(directory)):
        return None
    point = mount_point_of(directory.resolve())
    return (
        f"Kafka wrote {directory} in ZooKeeper mode. pykbroker cannot use it, because the topics' metadata is in "
        "ZooKeeper. To start empty without deleting that data, mount a new volume at "
        f"{directory if point == Path('/') else point} in place of the current one. In Compose, write a new volume "
        "name with that path in this service's volumes, and add the name to the top-level volumes"
    )


def _describe_unwritable(directory: Path) -> str | None:
    """Returns a message if this user cannot create `directory`, write to it or lock it."""
    existing = next(path for path in (directory, *directory.parents) if os.path.exists(path))
    # Every user may write to a new volume, but not to the files that an earlier user has left there.
    blocked = directory / LOCK if os.access(existing, os.W_OK | os.X_OK) else existing
    if blocked != existing and (not os.path.exists(blocked) or os.access(blocked, os.W_OK)):
        return None
    if is_read_only(blocked):
        return f"this user cannot write to {blocked}, because it is mounted read-only. Mount it read-write"
    if existing != directory and mount_point_of(existing) == Path("/"):
        return f"this user cannot write to {existing}, so it cannot create {directory}. Set KAFKA_LOG_DIRS={VOLUME}"
    files = " and its files" if existing == directory else ""  # a folder above may have the user's other files
    return (
        f'this user cannot write to {blocked}. Run the container as its owner with user: "{blocked.stat().st_uid}", '
        f"or make user {system.user()} the owner of {existing}{files}"
    )


def is_inherited(directory: Path) -> bool:
    """Returns whether an earlier container has formatted `directory`. Outside Docker, this is False."""
    created = _DOCKERS_MARK.stat().st_mtime if _DOCKERS_MARK.exists() else 0
    return has_data(directory) and (directory / META).stat().st_mtime < created


def _on_users_volumes(default: Path, mounts: dict[Path, bool], ids: dict[str, str]) -> list[Path]:
    """Returns the data directories of the replaced images that are on a volume of the user, the best one first."""
    # Several brokers may share the volume above the anonymous one.
    confluent = VOLUME.with_name(f"data-{ids.get('node.id', 1)}") if _hides_users_volume(mounts) else VOLUME
    # Each directory, with the highest directory that people mount for it.
    candidates = [
        (default, str(default)),
        (confluent, "/var/lib/kafka"),
        (Path("/bitnami/kafka/data"), "/bitnami"),
        (_wurstmeisters(ids), str(WURSTMEISTERS)),
        (Path("/tmp/kraft-combined-logs"), "/tmp/kraft-combined-logs"),
        (Path("/tmp/kafka-logs"), "/tmp/kafka-logs"),
        (default, "/tmp"),
    ]
    users = [mount for mount, is_users in mounts.items() if is_users]
    return [
        directory
        for directory, top in candidates
        if any(directory.is_relative_to(mount) and mount.is_relative_to(top) for mount in users)
        if not is_read_only(directory) or _may_have_data(directory)
    ]


def _may_have_data(directory: Path) -> bool:
    return has_data(directory) or (os.path.isdir(directory) and not os.access(directory, os.X_OK))


def _wurstmeisters(ids: dict[str, str]) -> Path:
    """Returns this host name's directory, unless only an earlier generated host name has data for this node."""
    own = WURSTMEISTERS / f"kafka-logs-{socket.gethostname()}"
    if has_data(own) and ("node.id" in ids or _claim(own)):
        return own
    earlier = sorted(WURSTMEISTERS.glob(f"kafka-logs-{_GENERATED_HOST_NAME}"), key=os.path.getmtime, reverse=True)
    seen = set()
    for directory in earlier:
        if not os.access(directory, os.X_OK):  # it may be this node's, so the start must fail
            return directory
        stored = stored_ids(directory)
        if not has_data(directory) or has_zookeeper_data(str(directory)) or _other_id(stored, ids):
            continue
        if "node.id" in ids:
            return directory
        if "node.id" in stored and stored["node.id"] not in seen:  # of each node, only the newest directory counts
            seen.add(stored["node.id"])
            if _claim(directory):
                return directory
    return own


def _claim(directory: Path) -> bool:
    """Locks `directory` for this process, unless another broker has it. Scaled containers share one volume."""
    if not os.access(directory, os.W_OK):
        return True  # the start fails, and says why
    try:
        DirectoryLock(str(directory))  # the broker locks it again, which is allowed within one process
    except LogDirError:
        return False
    return True


def _variables() -> dict[str, str]:
    return {name: value.strip() for _, name, value in broker_settings(os.environ)}


def _wanted_ids() -> dict[str, str]:
    """Returns the ids that the variables require of a data directory, by their names in meta.properties."""
    settings = _variables()
    node = settings.get("node.id") or settings.get("broker.id", "")
    ids = {
        "node.id": str(int(node)) if node.isdecimal() else "",
        "cluster.id": os.environ.get("CLUSTER_ID", "").strip(),
    }
    return {name: value for name, value in ids.items() if value}


def _conflict(directory: Path, ids: dict[str, str]) -> str | None:
    """Returns why this node could not start with the data in `directory`, or None."""
    if not os.access(directory / META, os.R_OK | os.W_OK):
        return f"it belongs to the user {(directory / META).stat().st_uid}"
    return _other_id(stored_ids(directory), ids)


def _other_id(stored: dict[str, str], ids: dict[str, str]) -> str | None:
    return next((f"its {name} is {stored[name]}" for name in ids if stored.get(name, ids[name]) != ids[name]), None)


def stored_ids(directory: Path) -> dict[str, str]:
    with suppress(ValueError, OSError):  # the broker reports a damaged file
        return {name: value.strip() for name, value, _ in parse_properties((directory / META).read_text("latin-1"))}
    return {}


def _move(source: Path, target: Path) -> None:
    """Moves the data to another volume. It counts as moved once `target` has meta.properties. Raises ConfigError."""
    print(f"pykbroker: moving the data from {source} to {target}, which is on your volume", file=sys.stderr)
    try:
        target.mkdir(parents=True, exist_ok=True)
        entries = [entry for entry in source.iterdir() if entry.name != META]
        for entry in entries:
            if entry.is_dir():
                shutil.copytree(entry, target / entry.name, dirs_exist_ok=True)
            else:
                shutil.copy2(entry, target)
        draft = target / f"{META}.tmp"
        shutil.copy2(source / META, draft)
        _sync()
        draft.replace(target / META)
        _sync()
        for entry in (source / META, *entries):
            if entry.is_dir():
                shutil.rmtree(entry)
            else:
                entry.unlink()
    except OSError as error:
        raise ConfigError(f"cannot move the data to {target}: {error}. Set KAFKA_LOG_DIRS={source} to use it") from None


def _sync() -> None:
    if sys.platform != "win32":  # the platform is named for the type checker
        os.sync()


def has_data(directory: Path) -> bool:
    return os.path.exists(directory / META)


def _hides_users_volume(mounts: dict[Path, bool]) -> bool:
    return mounts.get(VOLUME) is False and mounts.get(VOLUME.parent, False)


def warn(text: str) -> None:
    print(f"pykbroker: warning: {text}", file=sys.stderr)
