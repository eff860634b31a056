"""The paths in file: URLs."""

import os
import sys

import pytest

from pykbroker.system.file_url import to_path


@pytest.mark.parametrize(
    "name", [b"a b%41#", "Zoë".encode(), pytest.param("Zoë".encode("latin-1"), marks=pytest.mark.linux)]
)
def test_the_url_of_a_path_leads_back_to_it(tmp_path, name):
    path = tmp_path / os.fsdecode(name)
    assert to_path(path.as_uri()) == str(path)
    path.touch()
    assert to_path(path.as_uri()) == str(path)


@pytest.mark.unix
def test_escapes_are_utf8_text_in_another_locale_only_if_that_file_exists(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "getfilesystemencoding", lambda: "latin-1")
        patch.setattr(os.path, "exists", {"/here/Zoë"}.__contains__)
        paths = [to_path(f"file:///{folder}/Zo%C3%AB") for folder in ("here", "there")]
    assert paths == ["/here/Zoë", "/there/ZoÃ«"]
