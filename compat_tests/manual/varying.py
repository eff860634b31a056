"""The parts of the manual's output that differ between runs. A page shows one real run, without wildcards."""

from collections.abc import Mapping

# By page: the text that the page shows, and the regular expression that the output must match in its place.
VARYING: Mapping[str, Mapping[str, str]] = {
    # The test's project is its home directory.
    "guide": {"~/shop": r"\S.*"},
    "trace": {
        "2027-01-05 22:08:50.090": r"[\d-]+ [\d:.]+",
        "2027-01-05 22:08:52.118  +2 s": r"[\d-]+ [\d:.]+ +\+[\d.]+ m?s",
    },
    # The number of repeated records depends on how many the consumer has fetched before its first commit.
    "shake": {
        "Offsets 0 and 1 of signups were": "(?:Offset 0 of signups was|Offsets 0 and 1 of signups were)",
        "['ann', 'bob', 'ann', 'bob']": r"\['ann', .+\]",
    },
}
