"""Creates the directories and scripts of the images that this one replaces. The Dockerfile runs it once, as root.

Kafka's scripts are in /usr/bin, /opt/kafka/bin and /opt/bitnami/kafka/bin, and `sh` is bash. Commands that a user
appends to Confluent's `configure` or `ensure` run before the broker starts. The properties files of clients, log4j and
Connect have only a comment.
"""

import shutil
from itertools import product
from pathlib import Path

from pykbroker.image import scripts
from pykbroker.image.data_directory import TMP_LINK
from pykbroker.image.scripts import missing

LIBS = Path("/opt/kafka/libs")
_STEP_DIRECTORIES = ("/etc/kafka/docker", "/etc/confluent/docker")
_STEPS = ("bash-config", "configureDefaults", "configure", "ensure")
# Any user may write here. A new named volume copies the mode of the directory that it is mounted on.
_DATA_DIRECTORIES = (
    *("/tmp/kafka-logs", "/tmp/kraft-combined-logs", "/opt/kafka/data", "/opt/kafka/logs"),
    *("/var/lib/kafka", "/var/lib/kafka/data", "/var/log/kafka", "/var/log/confluent", "/usr/logs"),
    *("/bitnami", "/bitnami/kafka", "/bitnami/kafka/data", "/kafka"),
    *("/var/lib/zookeeper", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log", "/bitnami/zookeeper"),
    *("/data", "/datalog", "/opt/zookeeper-3.4.13/data"),
)
# appuser and the group root may write here. Docker puts a numeric user without a group, such as 1001, in that group.
_CONFIG_DIRECTORIES = (
    *("/opt/kafka", "/opt/kafka/config", "/mnt/shared/config", "/etc/kafka", "/etc/kafka/secrets"),
    *("/etc/confluent", *_STEP_DIRECTORIES, "/etc/schema-registry", "/etc/schema-registry/secrets"),
    *("/opt/bitnami/kafka", "/opt/bitnami/kafka/config", "/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config"),
)
_SERVICES = ("kafka-server-start", "zookeeper-server-start", "start-kafka")
_SCRIPT_DIRECTORIES = ("/opt/kafka/bin", "/usr/bin")
_OTHER_HOMES = ("/opt/bitnami/kafka", "/opt/bitnami/zookeeper", "/opt/zookeeper-3.4.13")
# The official ZooKeeper image has its version in its home.
_ZOOKEEPER_HOMES = tuple(
    f"/apache-zookeeper-{version}-bin" for version in ("3.5.9", "3.6.4", "3.7.2", "3.8.4", "3.9.2", "3.9.3", "3.9.4")
)
# wurstmeister's image also has Kafka's home under its versions. The first is that of its last release.
_VERSIONED_HOMES = ("/opt/kafka_2.13-2.8.1", "/opt/kafka_2.13-4.4.0")
_BITNAMI_SCRIPTS = tuple(f"/opt/bitnami/scripts/{name}" for name in ("kafka", "zookeeper", "schema-registry"))
_LINKS = {
    "/etc/kafka/docker/run": LIBS / "run",
    "/etc/confluent/docker/run": LIBS / "confluent-run",
    **{f"{folder}/launch": LIBS / "run" for folder in _STEP_DIRECTORIES},
    **{f"{folder}/run.sh": LIBS / "run" for folder in ("", *_BITNAMI_SCRIPTS)},
    **{f"{folder}/entrypoint.sh": LIBS / "entrypoint" for folder in ("", *_BITNAMI_SCRIPTS)},
    **{f"{folder}/setup.sh": LIBS / "entrypoint" for folder in _BITNAMI_SCRIPTS},
    "/__cacert_entrypoint.sh": LIBS / "entrypoint",
    **{f"{home}/bin": Path("/opt/kafka/bin") for home in (*_OTHER_HOMES, *_ZOOKEEPER_HOMES)},
    **dict.fromkeys(_VERSIONED_HOMES, Path("/opt/kafka")),
    **{f"/opt/bitnami/{name}/bin": Path("/usr/bin") for name in ("common", "schema-registry")},
    "/bin/sh": LIBS / "sh",
}
# Testcontainers writes this file to the working directory, which is / for a user who cannot write to /home/appuser.
_EMBEDDED_ZOOKEEPER = Path("/zookeeper.properties")
# Commands pass these files to the scripts, or edit them. The servers' files are left out, because a server reads its
# file if that exists.
_STOCK_DIRECTORIES = ("/etc/kafka", "/opt/kafka/config", "/opt/bitnami/kafka/config")
_STOCK_FILES = {
    **dict.fromkeys(("producer.properties", "consumer.properties"), "Add settings for the console scripts here."),
    **dict.fromkeys(
        ("log4j.properties", "tools-log4j.properties", "log4j2.yaml", "tools-log4j2.yaml"),
        "pykbroker does not read this file. KAFKA_LOG4J_ROOT_LOGLEVEL sets its log level.",
    ),
    **dict.fromkeys(
        ("connect-standalone.properties", "connect-distributed.properties"),
        "pykbroker does not read this file, because it has no Kafka Connect.",
    ),
}


def main() -> None:
    for names, mode in ((_DATA_DIRECTORIES, 0o1777), (_CONFIG_DIRECTORIES, 0o775)):
        for path in map(Path, names):
            path.mkdir(parents=True, exist_ok=True)
            _give_to_appuser(path, mode)
    # The broker replaces /tmp/kafka-logs with a link. tools/image/tmp-link.c explains the owner and the modes.
    _give_to_appuser(Path("/tmp"), 0o1777)
    _give_to_appuser(TMP_LINK, 0o4755)
    for folder, step in product(_STEP_DIRECTORIES, _STEPS):
        # These are copies, because start scripts edit them.
        _give_to_appuser(shutil.copyfile(LIBS / "step", Path(folder, step)), 0o775)
    for folder, (name, comment) in product(_STOCK_DIRECTORIES, _STOCK_FILES.items()):
        Path(folder, name).write_text(f"# {comment}\n")
        _give_to_appuser(Path(folder, name), 0o664)
    _EMBEDDED_ZOOKEEPER.touch()
    _give_to_appuser(_EMBEDDED_ZOOKEEPER, 0o664)
    for name in ("confluent-run", "default-command", "entrypoint", "run", "sh", "tool"):
        (LIBS / name).chmod(0o755)
    for name, target in (_script_links() | _LINKS).items():
        link = Path(name)
        link.parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(target)
    # These are copies, because a user's script that is mounted on a link would replace the link's target.
    for path in _missing_scripts():
        path.unlink(missing_ok=True)
        shutil.copy(LIBS / "tool", path)


def _missing_scripts() -> list[Path]:
    places = [*product(_SCRIPT_DIRECTORIES, missing.IN_KAFKA_HOME), *product(["/usr/bin"], missing.IN_USR_BIN)]
    return [Path(folder, name + suffix) for folder, name in places for suffix in ("", ".sh")]


def _script_links() -> dict[str, Path]:
    programs = dict.fromkeys(scripts.NAMES, LIBS / "tool") | dict.fromkeys(_SERVICES, LIBS / "run")
    return {
        f"{folder}/{name}{suffix}": program
        for name, program in programs.items()
        for folder in _SCRIPT_DIRECTORIES
        for suffix in ("", ".sh")
    }


def _give_to_appuser(path: Path, mode: int) -> None:
    shutil.chown(path, "appuser", "root")
    path.chmod(mode)


if __name__ == "__main__":
    main()
