"""Which pykbroker.toml a start finds."""

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.workbench.project.location import FILE_NAME, PROJECT_VARIABLE, find_project


@pytest.fixture
def inner(tmp_path, monkeypatch):
    monkeypatch.delenv(PROJECT_VARIABLE, raising=False)
    (tmp_path / FILE_NAME).touch()
    (inner := tmp_path / "repository" / "service").mkdir(parents=True)
    monkeypatch.chdir(inner)
    return inner


def test_the_nearest_file_within_the_repository_is_found(inner):
    (inner.parent / ".git").touch()  # a work tree has a file instead of the folder
    assert find_project() is None
    for folder in (inner.parent, inner):
        (folder / FILE_NAME).touch()
        assert find_project() == str(folder / FILE_NAME)
    assert find_project(False) is None


def test_outside_a_repository_only_the_start_folder_counts(inner, tmp_path):
    assert find_project() is None
    assert find_project(True, str(tmp_path)) == str(tmp_path / FILE_NAME)


def test_the_variable_replaces_the_search_but_not_an_explicit_choice(inner, tmp_path, monkeypatch):
    (inner / FILE_NAME).touch()
    monkeypatch.setenv(PROJECT_VARIABLE, str(tmp_path))
    assert find_project() == str(tmp_path / FILE_NAME)
    monkeypatch.setenv(PROJECT_VARIABLE, "none")
    assert find_project() is None
    assert find_project("service", str(inner.parent)) == str(inner / FILE_NAME)


@pytest.mark.parametrize(("name", "problem"), [(".", "does not exist"), ("x.toml", "does not exist"), ("", "empty")])
def test_a_named_file_must_exist(inner, name, problem):
    with pytest.raises(ConfigError, match=problem):
        find_project(name)
