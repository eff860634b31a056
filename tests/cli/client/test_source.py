"""Which inputs are validated before their first record is written."""

import pytest

from pykbroker.cli.client import source


@pytest.mark.unix
def test_a_regular_file_is_read_twice_under_any_name(monkeypatch, tmp_path):
    (path := tmp_path / "a").write_bytes(b"a")
    with path.open(encoding="utf-8") as file:
        monkeypatch.setattr(source.sys, "stdin", file)
        for name in str(path), f"/dev/fd/{file.fileno()}", "-":
            file.seek(0)
            given = source.Input(name)
            assert given.is_regular
            for _ in range(2):
                with given.opened() as opened:
                    assert opened.read() == b"a"


def test_a_file_that_has_changed_is_not_read_again(tmp_path):
    (path := tmp_path / "a").write_bytes(b"a")
    with (given := source.Input(str(path))).opened() as opened:
        opened.read()
    path.write_bytes(b"ab")
    with given.opened() as opened, pytest.raises(ValueError, match="has changed since it was checked"):
        opened.readline()
