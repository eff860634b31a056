"""The table [service], in a file and in a marker."""

import tomllib

import pytest

from pykbroker.workbench.project.model import ProjectError
from pykbroker.workbench.project.reader import read_project, read_project_service, read_service
from pykbroker.workbench.project.service import Service

FULL = Service(('a "b"[1]', "büro-*"), ("bills",), ("*.DLT",), "allowed", restarts=True)


def test_a_printed_declaration_is_read_back(tmp_path):
    (file := tmp_path / "p.toml").write_text(FULL.as_toml(), encoding="utf-8")
    assert read_project(file).service == read_project_service(file) == FULL
    assert read_service(tomllib.loads(FULL.as_toml())["service"]) == FULL


def test_a_name_matches_as_a_glob_or_literally():
    assert [FULL.has_group(name) for name in ('a "b"[1]', "büro-7", "Büro-7", "bills")] == [True, True, False, False]


def test_a_marker_overrides_single_keys_even_with_empty_values():
    changed = read_service({"groups": (), "writes": "audit", "restarts": False}, FULL)
    assert changed == Service((), ("audit",), ("*.DLT",), "allowed")


@pytest.mark.parametrize("read", [read_project, read_project_service])
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[service]", "needs groups or writes"),
        ('[services]\ngroups = "a"', "did you mean service"),
        ('[[service]]\ngroups = "a"', "must be a table"),
        ('groups = "a"', r"move it below \[service\]"),
        ('[service]\ndead-letters = "a"', "did you mean dead_letters"),
        ('[service]\ntopics = "a"', "the valid keys are groups, writes"),
        ("[service]\nduplicates = true", "one of allowed, forbidden"),
        ('[service]\nrestarts = "false"', "without quotes"),
    ],
)
def test_a_mistake_is_named(tmp_path, read, text, message):
    (file := tmp_path / "p.toml").write_text(text)
    with pytest.raises(ProjectError, match=message):
        read(file)
