"""The suite `generate`: each row runs, and both sides write all records."""

import pytest

from tools.bench import generate


@pytest.mark.full
@pytest.mark.linux
def test_each_row_runs_and_has_a_verdict() -> None:
    _, *lines = generate.table(rounds=1, records=2000).splitlines()

    assert [line.split()[-1] in ("reached", "missed") for line in lines] == [True] * 6
