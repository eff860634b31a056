import pytest

from pykbroker.cli.main import main
from pykbroker.text.globs import UnsupportedGlob, matches_glob, select
from pykbroker.workbench.state.deleting import select_topics
from pykbroker.workbench.web.api.groups.matching import matching_groups
from pykbroker.workbench.web.api.listing import name_matches
from pykbroker.workbench.web.api.topics.changing import list_matching_topics


@pytest.mark.parametrize("glob", ["[^p]*", "[!p]*"])
def test_a_negated_set_spares_the_topics_that_it_names(glob):
    assert select_topics(glob, ["payments", "orders"]).names == ["orders"]


@pytest.mark.parametrize(
    ("name", "glob", "is_match"),
    [("^", "[a^]", True), ("^", "[a[^]", True), ("a", "[^]]", True), ("]", "[^]]", False), ("[^a", "[^a", True)],
)
def test_a_caret_negates_only_at_the_start_of_a_set(name, glob, is_match):
    assert matches_glob(name, glob) == is_match


@pytest.mark.parametrize(
    ("text", "names", "unmatched"),
    [
        ("a*,b1", ["a1", "a2", "b1"], []),
        (" b1 , a1", ["a1", "b1"], []),
        ("[b,c]*", ["b1", "c,d"], []),
        ("[^ac]*,a2", ["a2", "b1"], []),
        ("a1,x*,", ["a1"], ["x*", ""]),
    ],
)
def test_a_list_selects_the_names_of_each_glob(text, names, unmatched):
    known = ["a1", "a2", "b1", "c,d"]
    assert select(text, known) == (names, unmatched)
    assert [name for name in known if name_matches(name, text)] == names


def test_a_glob_that_matches_a_group_id_with_a_comma_is_not_split():
    assert select("shop,*", ["shop", "shop,eu", "other"]).names == ["shop,eu"]


@pytest.mark.parametrize("glob", ["!prod", "^prod", "~prod", "!(prod)", "{a,*,b}", "a|b", r"a\d", "[[:digit:]]", "[a"])
@pytest.mark.parametrize("choose", [select, select_topics])
def test_unsupported_syntax_is_an_error(choose, glob):
    with pytest.raises(UnsupportedGlob):
        choose(f"*,{glob}", ["prod"])


def test_only_groups_may_have_other_characters_in_their_names():
    assert select("${group},!a*,not prod", ["${group}", "!ab", "prod"]) == (["!ab", "${group}"], ["not prod"])
    with pytest.raises(UnsupportedGlob):
        select_topics("*,not prod", ["prod"])


@pytest.mark.slow
def test_commands_and_routes_reject_an_exclusion_and_change_nothing(kafka, capfd, tmp_path):
    kafka.produce("prod", b"kept")
    kafka.register_schema("prod-value", '"string"')
    clone = ["clone", str(tmp_path / "clone"), "--registry", kafka.schema_registry_url]
    for command in (
        ["topics", "delete", "--if-exists", "-y", "--match"],
        ["topics", "purge", "--if-exists", "-y", "--match"],
        ["groups", "delete", "-y", "--match"],
        [*clone, "--topics"],
        [*clone, "--topics", "prod", "--subjects"],
    ):
        assert main([*command, "*,!prod", "-b", kafka.bootstrap_servers]) == 1
        assert "the glob '!prod' is invalid" in capfd.readouterr().err
    for route in (list_matching_topics, matching_groups):
        with pytest.raises(ValueError, match="the glob '!prod' is invalid"):
            kafka._call(route, "*,!prod")
    assert [record.value for record in kafka.records("prod")] == [b"kept"]


@pytest.mark.parametrize("glob", [r"test-[^\d]*", r"[\d]*", "[!z-a]*", "[:digit:]*", r"dev,[^\w]*"])
def test_a_set_with_unsupported_syntax_is_rejected_even_if_it_matches(glob):
    with pytest.raises(UnsupportedGlob, match="the set"):
        select(glob, ["test-1", "dev"], is_for_topics=True)
