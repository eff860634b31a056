"""The shortcut for usual counts gives the same timestamps and errors as the whole rule."""

import io
import random

import pytest

from pykbroker.workbench.serde.cells.event_time import EventTimeReader
from pykbroker.workbench.serde.file_records import records_of
from pykbroker.workbench.serde.options import ReadOptions

BORDERS = [0, 1000, 32_874, 45_000, 73_051, 10**7, 19_000_101, 20_260_301, 10**9, 202_603_011_200, 10**12]
BORDERS += [1_772_000_000_000, 4_102_444_800_000, 20_260_301_120_000, 10**15]


def outcome(text, suffix, options):
    file = io.BufferedReader(io.BytesIO(text.encode()))
    try:
        return [record.timestamp for record in records_of(file, suffix, None, ReadOptions(**options))]
    except ValueError as error:
        return str(error)


@pytest.mark.parametrize("seed", range(3))
def test_the_shortcut_changes_no_result(seed, monkeypatch):
    rng, cases = random.Random(seed), []
    for _ in range(150):
        near = rng.choices([*BORDERS, *[45_000] * 10, int(10 ** rng.uniform(0, 16))], k=2)
        spelling = ["{}"] * 12 + ['"{}"', '"0{}"', '" {}"', "{}.5", "{}.000", '"-{}"']
        cells = [rng.choice(spelling).format(abs(rng.choice(near) + rng.randint(-2, 2))) for _ in range(4)]
        options = {"timestamp_field": "ts", "units": rng.choice([[]] * 6 + [["ts=excel"], ["ts=seconds"]])}
        cases.append(("id,ts\n" + "".join(f"a,{cell}\n" for cell in cells), ".csv", options))
        cases.append(("".join(f'{{"ts": {cell}}}\n' for cell in cells), ".jsonl", options))
    quick = [outcome(*case) for case in cases]
    assert {type(each) for each in quick} == {list, str}
    monkeypatch.setattr(EventTimeReader, "_usual_count", lambda *_: 0)
    assert quick == [outcome(*case) for case in cases]
