"""Replacements for the Kafka scripts that health checks and init steps call."""

NAMES = (
    *(
        f"kafka-{name}"
        for name in ["acls", "broker-api-versions", "cluster", "configs", "console-consumer", "console-producer", "consumer-groups", "consumer-perf-test", "delete-records", "dump-log", "features", "get-offsets", "leader-election", "log-dirs", "metadata-quorum", "producer-perf-test", "reassign-partitions", "run-class", "share-groups", "storage", "topics", "transactions"]
    ),
    *("cub", "dub", "ub", "zookeeper-shell", "zkServer", "zkCli"),
)


def main(script: str, arguments: list[str]) -> int:
    from . import legacy

    return legacy.main(script.removesuffix(".sh") + ".sh", arguments)
