"""Explains that a cluster keeps its first min.insync.replicas, which ELR stores as its default (KIP-966)."""

from pykbroker.broker.config.dynamic import CLUSTER_DEFAULT, accepted
from pykbroker.broker.metadata.image import MetadataImage

MIN_ISR = "min.insync.replicas"


def stored_min_isr(image: MetadataImage) -> int | None:
    """Returns the cluster-wide value, which overrides the brokers' settings."""
    text = accepted(image.configs.broker(CLUSTER_DEFAULT), per_broker=False).get(MIN_ISR)
    return None if text is None else int(text)


def describe_override(stored: int | None, wanted: int) -> str | None:
    if stored in (None, wanted):
        return None
    return (
        f"The cluster has stored {MIN_ISR}={stored}, which overrides the value {wanted} of the settings, even after a "
        f"restart. If that is not intended, run `pykbroker kafka-configs --alter --entity-type brokers "
        f"--entity-default --add-config {MIN_ISR}={wanted}`"
    )
