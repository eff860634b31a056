"""`pykbroker load` reads the records that a broker has set aside, but no aborted ones."""

from pykbroker.broker.log.directory.saved_copies import save_copy
from pykbroker.broker.log.files import Files
from pykbroker.cli.client.saving.saved_copy import read_copy
from pykbroker.record.builder import build_batch


def test_only_plain_and_committed_records_are_loaded(tmp_path):
    def batch(offset, key, producer=-1, **fields):
        fields |= {"producer_id": producer, "producer_epoch": 0, "is_transactional": True} if producer >= 0 else {}
        return bytes(build_batch([(key, b"\0" * 6, [("h", b"v")], 5)], base_offset=offset, **fields))

    batches = [
        batch(0, b"plain"),
        batch(1, b"aborted", 1),
        batch(2, b"open", 2),
        batch(3, b"\0\0\0\0", 1, is_control=True),
        batch(4, b"committed", 1),
        batch(5, b"\0\0\0\1", 1, is_control=True),
    ]
    (tmp_path / "orders-2").mkdir()
    path = save_copy(Files(), str(tmp_path / "orders-2"), 0, [(f"{0:020}.log", batches)], "A reason.")
    warnings = []
    saved = read_copy(path, None, warnings.append)
    assert saved.name == "orders"
    assert [record[1:5] for record in saved.records] == [(key, [("h", b"v")], 2, 5) for key in (b"plain", b"committed")]
    [warning] = warnings
    assert "1 unfinished transaction" in warning


def test_a_copy_belongs_to_the_cluster_of_its_data_directory(tmp_path):
    (tmp_path / "orders-2").mkdir()
    batch = bytes(build_batch([(b"k", b"v", [], 5)]))
    path = save_copy(Files(), str(tmp_path / "orders-2"), 0, [(f"{0:020}.log", [batch])], "A reason.")
    assert read_copy(path, None, print).origin.cluster_id is None
    (tmp_path / "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=ours\n", "utf-8")
    assert read_copy(path, None, print).origin.cluster_id == "ours"
