"""--user: parsing of names and passwords. Error messages never contain the password."""

from argparse import ArgumentTypeError
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.serve.users import User, by_name, user


@pytest.mark.parametrize("password", ["secret", " secret ", "a:b=c", 'it\'s "so"', "grüße, 你好\xa0", "\\n${x}", "a@b"])
def test_the_password_is_everything_after_the_first_colon(password: str) -> None:
    assert user(f"alice:{password}") == User("alice", password)


@pytest.mark.parametrize("ending", ["", "\n", "\r\n"])
def test_a_password_file_is_read_without_its_line_ending(
    ending: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "secret").write_bytes(f"@it:is{ending}".encode())
    assert user(f"alice:@{tmp_path}/secret") == user("alice:@~/secret") == User("alice", "@it:is")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("alice", "alice has no password: write alice:PASSWORD, or alice:@FILE to read it from a file"),
        (":hidden", "the name is missing: write NAME:PASSWORD"),
        ("alice:", "the password of alice is empty: give a password"),
        ("alice:hidden\n", "the password of alice must be one line of text"),
        ("alice:hidden\udcff", "the password of alice must be one line of text"),
        ("alice:hid\x7fden", "the password of alice must be one line of text"),
        pytest.param("ä" * 513 + ":hidden", "the name is longer than 1,024 bytes: choose a shorter one", id="name"),
        pytest.param("a:" + "x" * 16385, "the password of a is longer than 16,384 bytes: shorten it", id="password"),
        ("a\tb:hidden", r"'a\tb': a user name must be one line of text"),
        (
            "alice:@/no/such/file",
            "the password of alice: its file '/no/such/file' cannot be read: No such file or directory "
            "(a password that begins with @ must be in a file)",
        ),
        ("alice:@/dev/null", "the password of alice is empty: give a password"),
    ],
)
def test_an_invalid_user_is_rejected_without_showing_the_password(text: str, message: str) -> None:
    with pytest.raises(ArgumentTypeError) as caught:
        user(text)
    assert str(caught.value) == message


def test_a_duplicate_user_name_is_rejected() -> None:
    assert by_name([User("a", "x"), User("b", "y")]) == {"a": "x", "b": "y"}
    with pytest.raises(ConfigError, match="--user a is given twice: leave one of them out"):
        by_name([User("a", "x"), User("a", "x")])


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_password_file_written_by_powershell_is_read(tmp_path, encoding):
    (tmp_path / "secret").write_bytes("grüße\r\n".encode(encoding))
    assert user(f"alice:@{tmp_path}/secret") == User("alice", "grüße")
