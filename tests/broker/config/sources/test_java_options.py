"""Java's system properties: where they come from, and how a JAAS file refers to them."""

import os
from itertools import pairwise

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.java_options import expand, location, system_properties
from pykbroker.system import paths

ORDER = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
]


@pytest.fixture(autouse=True)
def shell_scripts(monkeypatch):
    monkeypatch.setattr(paths, "HAS_DRIVES", False)


@pytest.mark.parametrize(("earlier", "later"), list(pairwise(ORDER)))
def test_the_last_definition_wins(earlier, later):
    environ = {later: "-Da=2 -Xmx1g -Da=3", earlier: "-Da=1 -Db=1"}
    assert system_properties(environ) == {"a": "3", "b": "1"}


def test_debug_options_apply_only_with_kafka_debug():
    assert system_properties({"JAVA_DEBUG_OPTS": "-Da=1"}) == {}
    assert system_properties({"JAVA_DEBUG_OPTS": "-Da=1", "KAFKA_DEBUG": "y"}) == {"a": "1"}


@pytest.mark.parametrize(
    ("variable", "option", "value"),
    [
        ("JAVA_TOOL_OPTIONS", r"""-Da=x"a b"\y'c"d'""", r'xa b\yc"d'),
        ("JDK_JAVA_OPTIONS", r'-Da="a\b c"', r"a\b c"),
        ("_JAVA_OPTIONS", "-Da", ""),
        ("KAFKA_OPTS", "-Da=it's=", "it's="),
        ("KAFKA_OPTS", '-Da="tea"', '"tea"'),
        ("KAFKA_OPTS", "-Da=C:\\new\\", "C:\\new\\"),
        ("KAFKA_OPTS", '-Da="x y"', "x y"),
        ("KAFKA_OPTS", "'-Da=x y'", "x y"),
        ("KAFKA_OPTS", r"-Da=x\ y", "x y"),
    ],
)
def test_quotes_are_handled_per_variable(variable, option, value):
    assert system_properties({variable: f"\n{option} -Db=1\t"}) == {"a": value, "b": "1"}


def test_batch_files_pass_quotes_to_the_jvm(monkeypatch):
    monkeypatch.setattr(paths, "HAS_DRIVES", True)
    assert system_properties({"KAFKA_OPTS": r'-Da="tea" -Db=C:\"a b"\c'}) == {"a": "tea", "b": r"C:\a b\c"}


def test_a_path_may_be_quoted():
    assert location(system_properties({"KAFKA_OPTS": '-Da="/x"'}), "a") == "/x"


def test_options_are_read_from_argument_files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "arguments").write_text('# -Dx=1\n-Da="x #y\\\\z" -Db=a\\b # -Dy=1\n')
    (tmp_path / "options").write_text("-Dc='1 2'\n")
    environ = {"JDK_JAVA_OPTIONS": "@arguments", "KAFKA_OPTS": "-XX:VMOptionsFile=options"}
    assert system_properties(environ) == {"a": r"x #y\z", "b": r"a\b", "c": "1 2"}


@pytest.mark.parametrize(("text", "cause"), [("-Da=it's", "a quote is not closed"), ("@missing", "missing: No such")])
def test_an_error_names_the_variable(text, cause):
    with pytest.raises(ConfigError, match=f"JDK_JAVA_OPTIONS cannot be read: {cause}"):
        system_properties({"JDK_JAVA_OPTIONS": text})


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("x${a}y${a}", "xteaytea"),
        ("${b}", "${a}"),
        ("${user.home}${/}", os.path.expanduser("~") + os.sep),
        ("${{a}}${a}", "${{a}}tea"),
        ("$a ${a", "$a ${a"),
    ],
)
def test_property_references_are_expanded(text, value):
    assert expand(text, {"a": "tea", "b": "${a}"}) == value
