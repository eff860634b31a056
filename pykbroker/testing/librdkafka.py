"""Detects a confluent-kafka that cannot use SCRAM with Kafka 4."""

import re
import sys

_FIRST_WITH_VALID_NONCE = (2, 6, 1)


def repeats_scram_nonce() -> bool:
    """Returns whether this process has a confluent-kafka with librdkafka before 2.6.1. Does not import it."""
    version = re.match(r"(\d+)\.(\d+)\.(\d+)", _version())
    return version is not None and tuple(map(int, version.groups())) < _FIRST_WITH_VALID_NONCE


def _version() -> str:
    try:
        return str(sys.modules["confluent_kafka"].libversion()[0])
    except (KeyError, AttributeError, TypeError):  # it is not imported yet, or it is a mock
        from importlib import metadata

        try:
            return metadata.version("confluent-kafka")  # a wheel contains the librdkafka of the same version
        except metadata.PackageNotFoundError:
            return ""
