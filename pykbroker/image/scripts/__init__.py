"""Replacements for the scripts that health checks and init steps call, with Kafka's options, output and exit codes.

topics, configs, acls               kafka-topics, kafka-configs (quotas and SCRAM are in users), kafka-acls
console_producer, console_consumer  kafka-console-producer, kafka-console-consumer
consumer_groups, reset_offsets      kafka-consumer-groups
offsets_file                        its file for --export and --from-file
entity                              the entity that configs and users work on
get_offsets                         kafka-get-offsets
cluster                             kafka-cluster, kafka-broker-api-versions, kafka-metadata-quorum
storage                             kafka-storage
readiness                           Confluent's cub, dub and ub
missing                             the scripts that have no replacement
command                             what they share: the parser, the connection and the reporting of errors

Each script's module is imported only when it runs, because health checks start a script every few seconds.

As in Kafka, the word after an option is its value even if it starts with a dash, and a list may end with its separator.
If the broker rejects them, kafka-topics and kafka-configs raise segment.bytes to 1 MiB, and leave out
message.format.version, message.timestamp.difference.max.ms and message.downconversion.enable, each with a warning.
"""

import sys
from importlib import import_module

# Maps a script to its module and function.
_REPLACED = {
    "kafka-acls": ("acls", "main"),
    "kafka-broker-api-versions": ("cluster", "api_versions_main"),
    "kafka-cluster": ("cluster", "cluster_main"),
    "kafka-configs": ("configs", "main"),
    "kafka-console-consumer": ("console_consumer", "main"),
    "kafka-console-producer": ("console_producer", "main"),
    "kafka-consumer-groups": ("consumer_groups", "main"),
    "kafka-get-offsets": ("get_offsets", "main"),
    "kafka-metadata-quorum": ("cluster", "quorum_main"),
    "kafka-run-class": ("get_offsets", "run_class_main"),
    "kafka-storage": ("storage", "main"),
    "kafka-topics": ("topics", "main"),
    "cub": ("readiness", "main"),
    "dub": ("readiness", "main"),
    "ub": ("readiness", "main"),
}
_ZOOKEEPER = ("zookeeper-shell", "zkServer", "zkCli")
NAMES = (*_REPLACED, *_ZOOKEEPER)


def main(script: str, arguments: list[str]) -> int:
    """Runs a script, named with or without `.sh`, and returns its exit code."""
    name = script.removesuffix(".sh")
    if name in _ZOOKEEPER or (name in ("cub", "ub") and arguments[:1] == ["zk-ready"]):
        from pykbroker.image.zookeeper import tools

        return tools.main("cub" if name == "ub" else name, arguments)
    if name not in _REPLACED:
        from pykbroker.image.scripts.missing import advice

        print(f"{script}: this is pykbroker's image, which lacks this script: {advice(name)}", file=sys.stderr)
        return 1
    from pykbroker.image.scripts.command import run

    module, function = _REPLACED[name]
    return run(script, arguments, getattr(import_module(f"{__name__}.{module}"), function))
