"""The suite `sql`: each row runs, and all sides count the same."""

import pytest

from tools.bench import sql


@pytest.mark.full
@pytest.mark.linux
@pytest.mark.program("kcat", "jq")
def test_each_row_runs_and_has_a_verdict() -> None:
    _, *lines = sql.table(rounds=1, records=2000).splitlines()

    assert [line.split()[-1] in ("reached", "missed") for line in lines] == [True] * 6
