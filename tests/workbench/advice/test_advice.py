"""Follows each alternative of each message, in each front end."""

import re

import pytest

from tests.support.kit_notices import captured_notices
from tests.workbench.advice.cases import cells, inputs, loads, options, tables
from tests.workbench.advice.following import followed
from tests.workbench.advice.places import places, printed_from
from tests.workbench.advice.reading import alternatives
from tests.workbench.advice.running import attempts, bench_for
from tests.workbench.loading.front_ends import Failed, _listening, run

pytestmark = pytest.mark.slow
CASES = [case for module in (options, inputs, tables, cells, loads) for case in module.CASES]


@pytest.mark.parametrize("case", CASES, ids=lambda case: re.sub(r"\W+", "_", case.says).strip("_"))
def test_advice_names_options_of_its_front_end_and_works(case, tmp_path):
    assert list(attempts(case)), "no front end has the options of this case"
    with bench_for(case, tmp_path) as bench:
        for attempt in attempts(case):
            said, spelled, _ = bench.run(attempt)
            context = f"{attempt.front_end}: {said}"
            assert case.says in said, context
            found = alternatives(said, spelled)
            assert bool(found) == case.names_options, context
            tried = []
            for mentions in found:
                if (changed := followed(attempt, mentions, case)) in tried:
                    continue
                tried.append(changed)
                if changed.content != attempt.content and not case.files.keys() & {"load", "save"}:
                    other = bench.run(attempt._replace(content=changed.content)).said
                    assert case.says in other, f"{context}The file for {mentions} has another message: {other}"
                result = bench.run(changed)
                works = result.has_loaded and case.says not in result.said
                assert works, f"{context}With {mentions}: {result.said}"


def test_a_search_for_a_key_advises_no_option_of_produce(kafka, capsys):
    kafka.create_topic("t")
    with pytest.raises(Failed):
        run(kafka, "consume", "t", "-e", "--key-type", "long", "-k", "1.5")
    assert "'1.5' is more precise than the field. `--key-type none` compares" in capsys.readouterr().err


def test_a_copy_advises_no_option_of_load(kafka):
    kafka.create_topic("source", 2)
    kafka.create_topic("t", 2, settings={"message.timestamp.type": "LogAppendTime"})
    for partition in (0, 1):
        kafka.produce("source", key="a", partition=partition)
    with captured_notices(), _listening() as said:
        kafka.copy("source", "t")
    assert "in several partitions" in said.getvalue()
    assert "get new timestamps" in said.getvalue()
    assert alternatives(said.getvalue(), []) == []


def test_each_place_that_names_an_option_has_a_case(tmp_path):
    """Causes the messages itself, because the cases may run in other processes."""
    reached, messages = set(), []
    for case in CASES:
        with bench_for(case, tmp_path) as bench:
            said, spelled, _ = bench.run(next(attempts(case)))
        reached.update(printed_from(said, spelled))
        messages.append(said)
    found = list(places())
    assert len(found) > 100, "the search no longer recognizes the places"
    reached.update(key for key, _ in found if isinstance(key, str) and any(key in said for said in messages))
    missing = [place.shown for place in found if place.key not in reached]
    assert not missing, "Add a row to cases/ whose message comes from:\n" + "\n".join(missing)
