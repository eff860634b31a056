"""The scripts of Kafka, ZooKeeper and Confluent that have no replacement, and what to run instead."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise

from pykbroker.cli.scripts import script_name

IN_KAFKA_4 = (
    *("connect-distributed", "connect-internal-topics", "connect-mirror-maker", "connect-plugin-path"),
    *("connect-standalone", "kafka-client-metrics", "kafka-console-share-consumer", "kafka-consumer-perf-test"),
    *("kafka-delegation-tokens", "kafka-e2e-latency", "kafka-features", "kafka-groups"),
    *("kafka-jmx", "kafka-leader-election", "kafka-log-dirs", "kafka-metadata-shell"),
    *("kafka-producer-perf-test", "kafka-replica-verification"),
    *("kafka-share-consumer-perf-test", "kafka-share-groups"),
    *("kafka-streams-groups", "kafka-transactions", "kafka-verifiable-consumer", "kafka-verifiable-producer"),
    *("kafka-verifiable-share-consumer", "trogdor"),
)
# Maps a script that Kafka has removed to its successor.
REMOVED = {
    "kafka-consumer-offset-checker": "kafka-consumer-groups",
    "kafka-mirror-maker": "connect-mirror-maker",
    "kafka-preferred-replica-election": "kafka-leader-election",
    "kafka-replay-log-producer": "connect-mirror-maker",
    "kafka-simple-consumer-shell": "kafka-console-consumer",
}
_BROKER_LIST = {"--broker-list": "replace --broker-list with --bootstrap-server"}
_NEW_CONSUMER = {"--new-consumer": "remove --new-consumer"}
_ZOOKEEPER = {"--zookeeper": "replace --zookeeper with --bootstrap-server and a broker's address"}
# Maps a tool's script and class to the options that Kafka 4 has removed from it, and those to what to do.
_OLD_OPTIONS = {
    tool: changes
    for tools, changes in {
        "kafka-acls AclCommand": {
            "--authorizer-properties": "replace --authorizer-properties with --bootstrap-server and a broker's address"
        },
        "kafka-configs ConfigCommand kafka-topics TopicCommand": _ZOOKEEPER,
        "kafka-console-consumer ConsoleConsumer": (
            _ZOOKEEPER | _NEW_CONSUMER | {"--whitelist": "replace --whitelist with --include"}
        ),
        "kafka-console-producer ConsoleProducer kafka-get-offsets GetOffsetShell": _BROKER_LIST,
        "kafka-consumer-groups ConsumerGroupCommand": _ZOOKEEPER | _NEW_CONSUMER,
        "kafka-consumer-perf-test ConsumerPerformance": (
            _BROKER_LIST
            | _ZOOKEEPER
            | _NEW_CONSUMER
            | {option: f"remove {option} and its value" for option in ("--threads", "--num-fetch-threads")}
        ),
        "kafka-leader-election LeaderElectionCommand kafka-reassign-partitions ReassignPartitionsCommand": _ZOOKEEPER,
        "kafka-replica-verification ReplicaVerificationTool": {
            "--topic-white-list": "replace --topic-white-list with --topics-include"
        },
        "kafka-streams-application-reset StreamsResetter": {
            "--bootstrap-servers": "replace --bootstrap-servers with --bootstrap-server",
            "--zookeeper": "remove --zookeeper and its value",
        },
        "kafka-verifiable-consumer VerifiableConsumer kafka-verifiable-producer VerifiableProducer": _BROKER_LIST,
    }.items()
    for tool in tools.split()
}
# Maps the classes that Kafka 4 has moved out of the package `kafka` to their packages.
_MOVED = {
    name: f"org.apache.kafka.tools{package}"
    for package, names in {
        "": "AclCommand ConfigCommand ConsoleProducer ConsumerPerformance EndToEndLatency GetOffsetShell "
        "DumpLogSegments LeaderElectionCommand LineMessageReader ReplicaVerificationTool StreamsResetter TopicCommand",
        ".consumer": "ConsoleConsumer DefaultMessageFormatter GroupMetadataMessageFormatter LoggingMessageFormatter "
        "NoOpMessageFormatter OffsetsMessageFormatter TransactionLogMessageFormatter",
    }.items()
    for name in names.split()
}
_CLASS = r"(?:kafka|io\.confluent)\.(?:[a-z0-9]+\.)+[A-Z][\w$]*"
_TAKES_CLASS = r"-*(?:formatter|line-reader)|.*(?:serializer|[.]class|[.]classes)"  # an option or a property
_SCHEMA_CLASS = r"io\.confluent\..*\.(?:Kafka)?(Avro|JsonSchema|Protobuf)(MessageReader|Deserializer)"
_CONFLUENT_SCRIPT = r"kafka-[a-z-]+-console-(?:consumer|producer)"

USE_KAFKA = (
    "install Java, download Apache Kafka, and run this line there without `pykbroker`. It works with this broker"
)
_NO_REPLACEMENT = f"this script has no replacement, so {USE_KAFKA}"
_NO_ZOOKEEPER = "no ZooKeeper is needed, so skip this step"

# The image has its own advice.
ADVICE = {
    **dict.fromkeys(IN_KAFKA_4, _NO_REPLACEMENT),
    **{name: f"Kafka has replaced this script with {new}, which has other options" for name, new in REMOVED.items()},
    "kafka-server-start": "`pykbroker up` starts a broker in the background, and needs no file. "
    "Add `--config FILE` for settings of your own. If you need several brokers, start them together with "
    "`pykbroker up --brokers 3` instead of a file for each. Run `pykbroker down` before you change the options",
    "kafka-server-stop": "`pykbroker down` stops the broker of `pykbroker up`, and Ctrl-C one in the foreground",
    **dict.fromkeys(("zookeeper-server-start", "zkserver"), f"{_NO_ZOOKEEPER}. `pykbroker up` starts a broker"),
    "zookeeper-server-stop": f"{_NO_ZOOKEEPER}. `pykbroker down` stops the broker",
    **dict.fromkeys(
        ("zookeeper-shell", "zkcli"),
        "there is no ZooKeeper. `pykbroker status` shows the brokers, and `pykbroker topics` the topics",
    ),
    "schema-registry-start": "the registry is built in. "
    "To serve it on its usual port, run `pykbroker down` and `pykbroker up --registry-port 8081`",
    "schema-registry-stop": "the registry is built in, and `pykbroker down` stops it with the broker",
    "kafka-jmx": "the broker has no JMX, but serves metrics over HTTP: see `pykbroker help metrics`",
}


def advise(script: str, arguments: Sequence[str]) -> str | None:
    """Returns the script's ADVICE for a line with these arguments."""
    advice = ADVICE.get(script)
    return advice and advice.replace(USE_KAFKA, advise_kafka(USE_KAFKA, [script, *arguments]))


def advise_schema_script(name: str) -> str | None:
    """Returns which of our scripts does the work of Confluent's class `name`, if one does."""
    if not (match := re.fullmatch(_SCHEMA_CLASS, name)):
        return None
    kind, role = match[1].replace("Schema", "-schema").lower(), "consumer" if match[2] == "Deserializer" else "producer"
    return f"remove the option that names {name}, and run the line with kafka-{kind}-console-{role}"


def advise_kafka(use_kafka: str, words: Sequence[str], needed_class: str | None = None) -> str:
    """Returns the advice `use_kafka` for a script and its arguments, after the changes that Kafka 4 needs."""
    script, *arguments = *words[0].removeprefix("pykbroker ").split(), *words[1:]
    tool = script_name(script)
    classes = list(_classes(arguments))
    if (
        "-console-" in tool
        and needed_class is None
        and (own := next(filter(None, map(advise_schema_script, classes)), None))
    ):
        return own
    if re.fullmatch(_CONFLUENT_SCRIPT, tool):
        return f"use Confluent's own script, because Apache Kafka does not include {tool}"
    if tool == "kafka-run-class" and arguments:
        classes.insert(0, arguments[0])
        tool = arguments[0].rpartition(".")[2]
    steps = []
    for value in filter(re.compile(_CLASS).fullmatch, classes):
        if value.startswith("io."):
            return f"use Confluent's own script, because Apache Kafka does not include {value}"
        name = re.split(r"[.$]", value)[-1]
        if name not in _MOVED:
            return f"use the release of Kafka that this line was written for, because Kafka 4 lacks {value}"
        steps.append(f"replace {value} with {_MOVED[name]}.{name}")
    given = {word.partition("=")[0] for word in arguments}
    steps += [change for option, change in _OLD_OPTIONS.get(tool, {}).items() if option in given]
    advice = f"{', '.join(steps)}, then {use_kafka}" if steps else use_kafka
    if needed_class is None or re.fullmatch(_CLASS, needed_class):
        return advice
    return f"{advice}. Unless {needed_class} is part of Kafka 4, put its jar on CLASSPATH first"


def _classes(arguments: Sequence[str]) -> Iterator[str]:
    """Yields the values of the options and properties that take a class."""
    for name, value in pairwise(part for word in arguments for part in word.split("=")):
        if re.fullmatch(_TAKES_CLASS, name):
            yield value
