"""Runs every command with each of its verbs, and Kafka's scripts.

Each line of a table is `COMMAND [<<< INPUT] [=> a text in its output]`.
"""

import shlex

from compat_tests.tour.nodes import TOKEN, Node
from compat_tests.tour.state import SCHEMA

# `watch` ends only with a signal.
WATCH = """
import subprocess, sys
command = ["pykbroker", "watch", "--verbose", "-b", sys.argv[1]]
with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as watch:
    with subprocess.Popen(["pykbroker", "consume", "clicks", "-b", sys.argv[1]]) as consumer:
        print(next((line for line in watch.stdout if "Fetch" in line), "no request"))
        consumer.terminate()
    watch.terminate()
"""
KIT = """
from pykbroker.testing import KafkaBroker
for process in (False, True):
    with KafkaBroker(process=process) as kafka:
        kafka.produce("greetings", "hello")
        print(kafka.wait_for_records("greetings")[0].text, end=" ")
"""
FILES = {
    "returns-value.avsc": SCHEMA,
    "returns.csv": "item\ncoffee\n",
    "node.properties": "node.id=1\nlog.dirs=formatted\n",
    "build.gradle": "",
    "go.mod": "module tour\n",
    "package.json": "{}",
    "row.avro": '{"type": "record", "name": "Row", "fields": [{"name": "item", "type": "string"}]}',
    "row.json-schema": '{"type": "object"}',
    "row.protobuf": 'syntax = "proto3"; message Row { string item = 1; }',
    "offsets.json": '{"partitions": [{"topic": "avro", "partition": 0, "offset": 1}]}',
    "watch.py": WATCH,
    "kit.py": KIT,
}
COMMANDS = """
pykbroker why -b {broker} => No rule has a diagnosis
pykbroker why billing -b {broker} => billing
pykbroker open -b {broker} => http://
pykbroker topics create returns -b {broker} => returns
pykbroker topics alter returns -p 2 -b {broker} => returns
pykbroker topics list -b {broker} => billing
pykbroker topics describe stock -b {broker} => compact
pykbroker schemas register returns-value.avsc -b {broker} => returns-value
pykbroker schemas check returns-value.avsc -b {broker} => returns-value
pykbroker schemas list -b {broker} => orders-value
pykbroker schemas show orders-value -b {broker} => item
pykbroker schemas diff orders-value 1 returns-value.avsc -b {broker} => do not differ
pykbroker produce returns returns.csv --schema returns-value -z lz4 -b {broker} => 1 record
pykbroker consume returns -g refunds -o start -e --decode -b {broker} => coffee
pykbroker trace coffee -b {broker} => returns
pykbroker generate returns --schema returns-value -n 2 -b {broker} => 2 records
pykbroker groups list -b {broker} => refunds
pykbroker groups describe billing -b {broker} => orders
pykbroker groups evict refunds -y -b {broker} => no members
pykbroker groups reset refunds returns --to start -y -b {broker} => returns
pykbroker groups delete refunds -y -b {broker} => refunds
pykbroker save orders orders.kafka -b {broker} => 5 records
pykbroker load orders.kafka restored -b {broker} => 5 records
pykbroker topics purge returns -y -b {broker} => returns
pykbroker topics delete returns -y -b {broker} => returns
pykbroker schemas delete returns-value -y -b {broker} => returns-value
pykbroker dump-log {data}/stock-0/00000000000000000000.log => offset
pykbroker random-uuid
pykbroker format --config node.properties --cluster-id {cluster_id} => formatted
pykbroker info --config node.properties => {cluster_id}
pykbroker check-dir formatted => no records yet
pykbroker wire show Produce => acks
pykbroker completion bash => pykbroker
pykbroker help start => pykbroker
pykbroker sdk java --spring => spring.factories
pykbroker sdk go => tour/internal/pykbroker
pykbroker sdk node => npm install
pykbroker kits => pykbroker http:
pykbroker run --topic greetings -- pykbroker topics => greetings
pykbroker demo --no-browser <<< quit => http://
python kit.py => hello hello
python watch.py {broker} => Fetch
"""
SQL = "pykbroker sql 'select item from orders' -b {broker} => "
PROJECT_COMMANDS = """
pykbroker clone . --records 10 -b {broker} => pykbroker.toml
pykbroker up --brokers 2 --port 0 --http-port 0 --tls --user alice:secret => is ready
pykbroker status => is running
pykbroker env => BOOTSTRAP
pykbroker apply => matches
pykbroker cluster status => serving
pykbroker cluster stop 2
pykbroker cluster remove 2 --accept-loss -F .pykbroker/cluster/client.properties => Removed broker 2
pykbroker restart => is ready
pykbroker reset -y => declared state
pykbroker snapshot save declared => Saved
pykbroker snapshot restore declared -y => is back at declared
pykbroker snapshot list => before-restore-1
pykbroker down => Stopped
pykbroker logs => pykbroker ready
pykbroker check-dir .pykbroker/cluster/broker-1 => logs
"""
SCHEMA_SCRIPTS = """
kafka-KIND-console-producer {both} --topic KIND --property value.schema.file=row.KIND <<< {{"item": "tea"}}
kafka-KIND-console-consumer {both} --topic KIND --from-beginning --max-messages 1 => {{"item":"tea"}}"""
SCRIPTS = "".join(SCHEMA_SCRIPTS.replace("KIND", kind) for kind in ("avro", "json-schema", "protobuf"))
SCRIPTS += """
kafka-delete-records --bootstrap-server {broker} --offset-json-file offsets.json => low_watermark: 1
kafka-dump-log --files {data}/stock-0/00000000000000000000.log => isvalid: true
kafka-reassign-partitions --bootstrap-server {broker} --list => No partition reassignments
kafka-streams-application-reset --bootstrap-server {broker} --application-id counts --input-topics stock => Done.
kafka-topics --bootstrap-server {broker} --describe --topic stock => cleanup.policy=compact
kafka-configs --bootstrap-server {broker} --describe --entity-type topics --entity-name stock => compact
kafka-console-producer --bootstrap-server {broker} --topic clicks <<< home
kafka-console-consumer --bootstrap-server {broker} --topic clicks --from-beginning --max-messages 1 => home
kafka-consumer-groups --bootstrap-server {broker} --describe --group billing => orders
kafka-get-offsets --bootstrap-server {broker} --topic orders => orders:0:2
kafka-run-class kafka.tools.GetOffsetShell --broker-list {broker} --topic orders => orders:0:2
kafka-broker-api-versions --bootstrap-server {broker} => Produce
kafka-cluster cluster-id --bootstrap-server {broker} => Cluster ID
kafka-cluster list-endpoints --bootstrap-server {broker} => unfenced
kafka-metadata-quorum --bootstrap-server {broker} describe --status => LeaderId
kafka-storage info --config node.properties => {cluster_id}
"""
# The keys are exit codes. The broker has no authorizer, and its port is in use.
FAILING_SCRIPTS = {
    1: "kafka-acls --bootstrap-server {broker} --list => No Authorizer",
    2: "kafka-server-start => is in use",
}


def run_all(node: Node) -> None:
    node.run("python -", f"import pathlib\nfor name, text in {FILES!r}.items(): pathlib.Path(name).write_text(text)")
    lines = ["pykbroker serve", "pykbroker watch", *_run_table(node, COMMANDS)]  # the node and watch.py run these two
    if node.has_scripts:
        _run_scripts(node)
        lines += _run_table(node, SQL + "tea")
    else:  # only the image has the extras
        lines += _run_table(node, SQL + "pip install", 1)
        _run_table(node, SCRIPTS.replace("\nkafka-", "\npykbroker kafka-"))
    try:
        lines += _run_table(node, PROJECT_COMMANDS)
    except BaseException:  # raised again: the background broker must not outlive a failed tour
        node.run("pykbroker down")
        raise
    names = node.evaluate("pykbroker.cli.commands", "NAMES")
    verbs = node.evaluate("pykbroker.cli.client.arguments.common", "VERBS")
    names += [f"{name} {verb}" for name in verbs for verb in verbs[name]]
    left_out = [name for name in names if not any(f"{line} ".startswith(f"pykbroker {name} ") for line in lines)]
    assert not left_out, f"Add these commands to the tour: {left_out}"


def _run_scripts(node: Node) -> None:
    lines = [line for code, table in ({0: SCRIPTS} | FAILING_SCRIPTS).items() for line in _run_table(node, table, code)]
    files = node.run("ls /opt/kafka/bin /usr/bin").split()
    names = {name.removesuffix(".sh") for name in files if name.startswith("kafka-")}
    assert "kafka-topics" in names
    for name in sorted(names - {line.split()[0] for line in lines}):
        assert "lacks this script" in node.run(name, code=1), f"Add {name} to the tour"


def _run_table(node: Node, table: str, code: int = 0) -> list[str]:
    """Runs the table's commands, and returns them."""
    values = {
        "broker": node.bootstrap,
        "both": f"--bootstrap-server {node.bootstrap} --property schema.registry.url={node.url}/registry "
        f"--property bearer.auth.token={TOKEN}",
        "data": shlex.quote(node.data_directory),
        "cluster_id": "dG91ci1vZi1weWticm9rZQ",
    }
    lines = []
    for row in table.format(**values).strip().splitlines():
        action, _, expected = row.partition(" =>")
        line, _, stdin = action.partition(" <<< ")
        output = node.run(line, f"{stdin}\n" if stdin else "", code)
        assert expected.strip() in output, f"`{line}` did not print {expected.strip()!r}:\n{output}"
        lines.append(line)
    return lines
