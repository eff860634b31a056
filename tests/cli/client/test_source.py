"""Which inputs are validated before their first record is written."""

import pytest

from pykbroker.cli.client import source


@pytest.mark.parametrize(
    ("path", "expected"), [("/dev/shm/orders.csv", True), ("/dev/stdin", False), ("/dev/fd/3", False), ("-", False)]
)
def test_a_regular_file_is_read_twice_unless_its_path_is_a_descriptor(monkeypatch, path, expected):
    monkeypatch.setattr(source.os.path, "isfile", lambda _: True)
    assert source.can_be_read_twice(path) == expected
