"""Any text is a cluster id, as in Kafka, and it stays the same when the directory is opened again."""

from pathlib import Path

import pytest

from pykbroker.broker.config.properties import parse_properties
from pykbroker.broker.log.directory.log_dir import read_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection import text_files
from pykbroker.cli.offline.storage import format_main

# Each id, and how Kafka 4.4 writes it in meta.properties.
IDS = {
    "AAECAwQFBgcICQoLDA0ODw==": r"AAECAwQFBgcICQoLDA0ODw\=\=",
    "'word'": "'word'",
    " pad ": r"\ pad ",
    "a:b#c!\\d/+": r"a\:b\#c\!\\d/+",
    "a\nb": r"a\nb",
}


@pytest.mark.parametrize("cluster_id", [*IDS, "é€😀", "word\r"])
def test_format_stores_the_id_as_it_is(cluster_id: str, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("WARNING", "pykbroker.config")  # restores the level that the command changes
    (tmp_path / "server.properties").touch()
    data = tmp_path / "data"
    arguments = ["-c", str(tmp_path / "server.properties"), "--set", f"log.dirs={data}", "-g", "-t"]
    assert [format_main([*arguments, text]) for text in (cluster_id, cluster_id, "other")] == [0, 0, 2]
    written = (data / "meta.properties").read_bytes()
    assert parse_id(written) == text_files.read_meta_properties(written)["cluster.id"].value == cluster_id


def parse_id(written: bytes) -> str:
    return next(entry.value for entry in parse_properties(written.decode("ascii")) if entry.name == "cluster.id")


@pytest.mark.parametrize(("cluster_id", "written"), IDS.items())
def test_an_id_that_kafka_wrote_is_read(cluster_id: str, written: str, tmp_path: Path) -> None:
    (tmp_path / "meta.properties").write_text(f"#\nnode.id=1\nversion=1\ncluster.id={written}\n")
    assert read_meta_properties(Files(), str(tmp_path)).cluster_id == cluster_id
