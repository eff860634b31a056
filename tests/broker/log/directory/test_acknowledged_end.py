import pytest

from pykbroker.broker.log.directory import acknowledged_end
from pykbroker.broker.log.files import Files


@pytest.mark.parametrize(("offset", "expected"), [(None, 0), (7, 7), (12, 9)])
def test_the_latest_offset_is_read_within_the_log(tmp_path, offset, expected):
    acknowledged_end.write(Files(), str(tmp_path), 3)
    acknowledged_end.write(Files(), str(tmp_path), offset)
    assert acknowledged_end.read(Files(), str(tmp_path), 9) == expected


def test_a_damaged_file_covers_the_whole_log(tmp_path):
    (tmp_path / acknowledged_end.FILE_NAME).write_bytes(b"\0\xff")
    assert acknowledged_end.read(Files(), str(tmp_path), 9) == 9
