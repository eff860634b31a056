"""The tables of `bench tests`."""

from tools.bench.whole_tests.suite import Times, format_tables


def test_the_kit_is_compared_with_the_fastest_other_broker_that_works() -> None:
    rounds = {
        "kit": [Times(0.01, 0.02, first_record, 0.03) for first_record in (0.9, 0.04, 0.01)],
        "serve": [Times(1, 1, 1, 1)],
        "kfake": [Times(0.1, 0.1, 0.1, 0.1)],
    }

    lines = format_tables({"kafka-python": rounds}, ["kit", "mock", "serve", "kfake"]).splitlines()

    whole, *phases = (line.split()[1:] for line in lines if line.startswith("  kafka-python"))
    assert whole == ["100", "fails", "4,000", "400", "0.25"]
    assert [cells[0] for cells in phases] == ["10", "20", "40", "900", "30"]
    assert any(line.startswith("kafka-python fails with mock: ") for line in lines)
