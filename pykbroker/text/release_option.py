"""Names the ways to choose a Kafka release, for the messages that advise an older one."""

VERSION_VARIABLE = "PYKBROKER_KAFKA_VERSION"


def release_option(release: str) -> str:
    """Returns the option for `release` in all its forms, because a broker does not know how it was started."""
    return (
        f"--kafka-version {release} (in the image: {VERSION_VARIABLE}={release}; "
        f'in KafkaContainer and in the test kit: version="{release}")'
    )
