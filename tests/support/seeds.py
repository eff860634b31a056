"""The seeds of the simulations, and of the tests that kill brokers or generate load at random.

They are fixed, except in `test --explore`. It runs only the test files that import `seeds` or `SEED` by name.
"""

import os

FIRST_SEED = int(os.environ.get("PYKBROKER_FIRST_SEED", "0"))  # `test --explore` draws one
SEED = int(os.environ.get("PYKBROKER_SEED", FIRST_SEED + 1))


def seeds(count: int) -> range:
    """Returns `count` seeds for a simulation, unless PYKBROKER_SEEDS has another count, or a range such as 500-900.

    To keep a seed that has found a fault, name it and add it to the test's seeds: `[*seeds(16), LOST_COMMIT]`.
    """
    first, _, end = (os.environ.get("PYKBROKER_SEEDS") or str(count)).rpartition("-")
    return range(int(first), int(end)) if first else range(FIRST_SEED, FIRST_SEED + int(end))
