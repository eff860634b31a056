"""A data directory or a folder in it is missing, and returns."""

import json
import re
import shutil
from contextlib import closing
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

from confluent_kafka import Producer

from compat_tests.setups.changes.change import Change
from compat_tests.setups.changes.checkout import Checkout
from compat_tests.setups.changes.compose import Compose
from compat_tests.setups.changes.message import Message
from compat_tests.setups.changes.options import with_two_directories
from compat_tests.setups.settings import PARTITIONS, authorization
from compat_tests.setups.stand_in import TIMEOUT_SECONDS
from compat_tests.setups.table import AUTHORIZER, PROJECT, Way
from compat_tests.setups.workload import TOPIC, client_config
from pykbroker.broker.config.known_names import LOST_DIRECTORIES
from tests.support.waiting import eventually


def refuse_without_the_second_directory(cluster: Checkout) -> Message:
    cluster.stop()
    return cluster.refused("up", "--data-dir", "first")


def leave_out_the_second_directory(cluster: Checkout) -> Message:
    """Returns the advice on how to return."""
    [(name, value)] = refuse_without_the_second_directory(cluster).setting(LOST_DIRECTORIES).items()
    advice = cluster.up("--data-dir", "first", "--set", f"{name}={value}").line("To return")
    assert "start it with the directory again" in why(cluster)
    return advice


def return_as_advised(cluster: Checkout, advice: Message) -> Message:
    cluster.follow(advice.command("down"))
    output = cluster.follow(advice.command("pykbroker up"))
    cluster.connect()
    return output


def why(cluster: Checkout) -> str:
    return " ".join(cluster.run("why", code=None).split())


def follow_the_steps_for_strays(cluster: Checkout) -> Path:
    """Returns the folder with the partitions that were written in between."""
    in_log = eventually(lambda: cluster.run("logs"), lambda log: "To get the records back" in log)
    renames, in_why = (dict(re.findall(r"(\S+-stray) to (\S+-\d+)", note)) for note in (in_log, why(cluster)))
    assert renames == in_why
    assert set(map(Path, renames)) == set(cluster.folder.glob("*/*-stray"))
    in_log.find("out of all data directories")
    cluster.stop()
    (moved := cluster.folder / "moved").mkdir()
    for stray, name in renames.items():
        [new] = [path for each in ("first", "second") if (path := cluster.folder / each / name).exists()]
        new.rename(moved / name)
        Path(stray).rename(Path(stray).with_name(name))
    cluster.up()
    cluster.check()
    assert not re.search("set aside|has lost", why(cluster))
    return moved


def second_directory_is_missing_twice(cluster: Checkout) -> None:
    """The setting that accepts the loss applies to one start."""
    second, away = cluster.folder / "second", cluster.folder / "unmounted"
    cluster.stop()
    second.rename(away)
    advice = cluster.refused("up")
    advice.find("second is missing, empty or new. The broker has only [^ ]*first")
    [(name, value)] = advice.setting(LOST_DIRECTORIES).items()
    cluster.up("--set", f"{name}={value}").find(f"{name}={value}")
    cluster.up("--set", f"{name}={value}").find("is already running")
    cluster.up().find("is already running")
    cluster.run("restart")
    cluster.stop()
    shutil.rmtree(second)
    away.rename(second)
    cluster.up()
    cluster.check()
    cluster.stop()
    second.rename(away)
    cluster.refused("up").find("second is missing")
    away.rename(second)


def second_directory_is_dropped(cluster: Checkout) -> None:
    return_as_advised(cluster, leave_out_the_second_directory(cluster))
    cluster.check()
    assert not list(cluster.folder.glob("*/*-stray"))


def records_are_written_without_the_second_directory(cluster: Checkout) -> None:
    """The start also loads the project's records again, if their partition was there."""
    advice = leave_out_the_second_directory(cluster)
    producer = Producer(client_config(cluster))
    for index in range(PARTITIONS):
        if (cluster.folder / "second" / f"{TOPIC}-{index}").exists():
            producer.produce(TOPIC, "written in between", partition=index)
    assert producer.flush(TIMEOUT_SECONDS) == 0
    del producer
    return_as_advised(cluster, advice).find("is in two data directories")
    moved = follow_the_steps_for_strays(cluster)
    assert any(b"written in between" in file.read_bytes() for file in moved.glob("*/*.log"))


def with_two_directories_on_broker_2(cluster: Compose) -> None:
    cluster.set({"log.dirs": f"{cluster[2].data},{cluster.folder / 'second'}"}, 2)


def replicas_return_with_their_directory(cluster: Compose) -> None:
    """The broker has copied them from the other brokers in between, so the returned ones are redundant."""
    both = cluster[2].settings["log.dirs"]
    cluster.stop(2)
    cluster.set({"log.dirs": str(cluster[2].data)}, 2)
    for change in (cluster.refused(2).setting(LOST_DIRECTORIES), {"log.dirs": both, LOST_DIRECTORIES: None}):
        cluster.stop(2)
        cluster.set(change, 2)
        cluster.start(2)
        cluster.await_in_sync()
        cluster.check()
    assert not list(cluster.folder.glob("*/*-stray"))


def with_two_directories_on_each_broker(cluster: Compose) -> None:
    for number, node in cluster.brokers.items():
        cluster.set({"log.dirs": f"{node.data},{cluster.folder / f'second-{number}'}"}, number)


def all_replicas_are_in_missing_directories(cluster: Compose) -> None:
    cluster.stop()
    for number, node in cluster.brokers.items():
        cluster.set({"log.dirs": str(node.data)}, number)
    cluster.refused(*cluster.brokers).find("add it to --data-dir or log.dirs")


def only_complete_replica_misses_its_volume_once(cluster: Compose) -> None:
    """The other replicas are outdated and stopped, so the records are only in the volume that returns."""
    cluster.stop(2, 3)
    cluster.workload.write()
    cluster.stop(1)
    volume = cluster[1].data.rename(cluster.folder / "unmounted")
    cluster.start(1)
    cluster.await_line(1, "If the missing data directory still exists, restart broker 1 with it")
    cluster.stop(1)
    cluster.delete_volume(1)
    volume.rename(cluster[1].data)
    cluster.start(1)
    cluster.check()


def with_one_replica_in_sync(cluster: Compose) -> None:
    cluster.set({"min.insync.replicas": "1", "transaction.state.log.min.isr": "1"})


def folder_of_the_schemas_is_missing(cluster: Compose) -> None:
    cluster.kill()
    folders = {
        (node.data / "_schemas-0").rename(cluster.folder / f"schemas-{number}"): node.data / "_schemas-0"
        for number, node in cluster.brokers.items()
    }
    cluster.start()
    for url in cluster.registry_urls:
        eventually(partial(register, cluster, url), lambda output: "no leader" not in output).find(r'"id": 1\d{9}')
    advice = "stop all brokers, and put the earlier folder _schemas-0 in place of each new one"
    assert any(advice in cluster.output(number) for number in cluster.brokers)
    cluster.stop()
    for earlier, new in folders.items():
        shutil.rmtree(new)
        earlier.rename(new)


def only_replica_of_the_schemas_is_lost(cluster: Compose) -> None:
    """The broker returns wholly empty."""
    cluster.stop(1)
    volume = cluster[1].data.rename(cluster.folder / "unmounted")
    cluster.start(1)
    register(cluster, cluster.registry_urls[0]).find(r'"id": 1\d{9}')
    cluster.stop(1)
    cluster.delete_volume(1)
    volume.rename(cluster[1].data)


def register(cluster: Compose, url: str) -> Message:
    """Registers a new schema, and returns the response."""
    body = json.dumps({"schema": '"long"'}).encode()
    headers = {"Content-Type": "application/json", "Authorization": authorization(cluster.row)}
    with closing(HTTPConnection(urlsplit(url).netloc, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("POST", "/registry/subjects/new/versions", body, headers)
        return Message(connection.getresponse().read().decode())


CHANGES = (
    Change(
        all_replicas_are_in_missing_directories, Way.CONTROLLER, brokers=2, prepare=with_two_directories_on_each_broker
    ),
    Change(only_complete_replica_misses_its_volume_once, Way.CONTROLLER, brokers=3, prepare=with_one_replica_in_sync),
    Change(folder_of_the_schemas_is_missing, Way.VOTERS, brokers=1),
    Change(folder_of_the_schemas_is_missing, Way.CONTROLLER, brokers=2),
    Change(only_replica_of_the_schemas_is_lost, Way.CONTROLLER, brokers=1),
    Change(replicas_return_with_their_directory, Way.VOTERS, prepare=with_two_directories_on_broker_2),
    Change(second_directory_is_missing_twice, Way.UP_1, prepare=with_two_directories),
    Change(second_directory_is_dropped, Way.UP_1, prepare=with_two_directories),
    Change(
        records_are_written_without_the_second_directory,
        Way.UP_1,
        features=AUTHORIZER | PROJECT,
        prepare=with_two_directories,
    ),
)
