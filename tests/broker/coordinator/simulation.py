"""Base class for seeded coordinator simulations: weighted random steps, a check after each, then a fault-free end.

PYKBROKER_SEEDS=10000 runs seeds 0 to 9999, and PYKBROKER_SEEDS=500-900 runs seeds 500 to 899. A failure reports its
seed and the last steps.
"""

from collections import deque
from random import Random
from typing import ClassVar


class Simulation:
    """One simulation run. In subclasses, ACTIONS maps the name of each action method to its weight."""

    STEPS = 80
    ACTIONS: ClassVar[dict[str, int]] = {}

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.random = Random(seed)
        self.done: deque[str] = deque(maxlen=12)
        self._actions = [getattr(self, name) for name in self.ACTIONS]
        self._weights = list(self.ACTIONS.values())

    def run(self) -> None:
        """Raises AssertionError, with the seed, when an invariant is broken."""
        try:
            for number in range(self.STEPS):
                self.step(number)
            self.settle()
            self.check_end()
        except BaseException as error:
            error.add_note(f"{type(self).__module__}: seed {self.seed}; lately {' '.join(self.done)}")
            raise

    def step(self, number: int) -> None:
        action = self.random.choices(self._actions, self._weights)[0]
        self.done.append(f"{number}:{action.__name__}")
        action()
        self.listen()
        self.check()

    def listen(self) -> None:
        """Delivers the responses that have arrived."""

    def check(self) -> None:
        """Checks the invariants after each step."""

    def settle(self) -> None:
        """Stops all faults, and runs until the system is stable."""

    def check_end(self) -> None:
        """Checks the final, stable state."""
