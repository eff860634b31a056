"""A saved copy of `_schemas` stops the registry only if it may have acknowledged schemas. No id is used twice."""

import os

import pytest

from pykbroker.broker.log.directory.saved_copies import CopyKind, save_copy
from pykbroker.broker.log.files import Files
from pykbroker.cli.client.saving.saved_copy import read_copy
from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.registry.content import Content
from pykbroker.workbench.registry.records import Version, schema_record

pytestmark = pytest.mark.slow


def save_tail(folder, kind, garbage=b""):
    """Saves a tail that has the id 7, and the id 3 in another context."""
    versions = [Version(subject, 1, id_, Content("AVRO", '"long"', ())) for subject, id_ in (("a", 7), (":.c:a", 3))]
    records = [SimpleRecord(*schema_record(version), (), 5) for version in versions]
    data = bytes(build_batch(records, base_offset=1, leader_epoch=99)) + garbage
    [directory] = folder.rglob("_schemas-0")
    return save_copy(Files(), str(directory), 1, [(f"{0:020}.log", [data])], "The leader lacked them.", kind)


def test_ids_of_an_interrupted_write_stay_reserved_after_its_copy_is_deleted(tmp_path):
    with KafkaBroker(settings={"log.dirs": str(tmp_path)}) as kafka:
        assert kafka.register_schema("first", '"int"') == 1
        path = save_tail(tmp_path, CopyKind.UNCONFIRMED)
        assert kafka.register_schema("second", '"string"') == 8
    with KafkaBroker(settings={"log.dirs": str(tmp_path)}) as kafka:
        assert "The registry goes on" in str(kafka.events())
        read_copy(path, None, (warnings := []).append)
        assert "same subject and version" in warnings[0]
        os.unlink(path)
        assert kafka.register_schema(":.c:third", '"string"') == 4


@pytest.mark.parametrize(
    ("kind", "is_unclean", "garbage"),
    [(CopyKind.LOSS, False, b""), (CopyKind.UNCONFIRMED, True, b""), (CopyKind.UNCONFIRMED, False, b"\xff" * 99)],
    ids=["committed", "unclean elections", "unreadable"],
)
def test_possible_loss_stops_changes_until_its_copy_is_deleted(tmp_path, kind, is_unclean, garbage):
    with KafkaBroker(settings={"log.dirs": str(tmp_path), "unclean.leader.election.enable": is_unclean}) as kafka:
        kafka.register_schema("first", '"int"')
        path = save_tail(tmp_path, kind, garbage)
        with pytest.raises(ValueError, match="has lost the records in the file"):
            kafka.register_schema("second", '"string"')
        os.unlink(path)
        assert kafka.register_schema("second", '"string"') == 2
