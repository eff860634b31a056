"""The verification guard: a token that proves that a producer's transaction was verified with the coordinator.

(VerificationGuard, VerificationStateEntry; KIP-890)
"""


class Verification:
    """One producer's pending verification. The append must present this same object as proof of the verification.

    The producer's first appended batch may not have a sequence above `lowest_sequence`. `started_ms` is monotonic time.
    """

    __slots__ = ("bumps_epochs", "epoch", "is_abandoned", "lowest_sequence", "started_ms")

    def __init__(self, started_ms: int, sequence: int, epoch: int, bumps_epochs: bool) -> None:
        self.started_ms = started_ms
        self.lowest_sequence = sequence
        self.epoch = epoch
        self.bumps_epochs = bumps_epochs
        self.is_abandoned = False

    def update(self, sequence: int, epoch: int) -> None:
        if epoch > self.epoch or (epoch == self.epoch and sequence < self.lowest_sequence):
            self.epoch, self.lowest_sequence = epoch, sequence


Verifications = dict[int, Verification]


def abandon(verifications: Verifications) -> None:
    """Ends the verifications of an earlier leadership. Another leader may have appended their batches or markers."""
    for verification in verifications.values():
        verification.is_abandoned = True
    verifications.clear()
