"""kafka-cluster, kafka-broker-api-versions and kafka-metadata-quorum."""

import json
from argparse import Namespace
from typing import Any

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.command import Script, connect
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import describe_quorum as quorum
from pykbroker.protocol.messages.describe_cluster import DescribeClusterBroker, DescribeClusterRequest
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.admin import describe_quorum
from pykbroker.workbench.client.errors import BrokerError, ConnectionFailed, check_all

_BROKERS, _CONTROLLERS = 1, 2  # the endpoint types of DescribeCluster


def cluster_main(script: Script) -> None:
    script.add_argument("command", choices=["cluster-id", "list-endpoints"])
    script.add_connection(servers=["-b"], files=["--config", "-c"])
    script.add_argument("--bootstrap-controller", "-C", metavar="HOST:PORT")
    script.add_flags("--include-fenced-brokers")
    options = script.parse()
    if options.include_fenced_brokers and (options.command != "list-endpoints" or options.bootstrap_controller):
        raise Failure("--include-fenced-brokers can only be used with list-endpoints and --bootstrap-server")
    cluster = _describe_cluster(options, with_fenced=options.include_fenced_brokers)
    if options.command == "cluster-id":
        print(f"Cluster ID: {cluster.cluster_id}")
    else:
        _print_endpoints(cluster.brokers, are_controllers=bool(options.bootstrap_controller))


def _print_endpoints(nodes: list[DescribeClusterBroker], *, are_controllers: bool) -> None:
    # As in Kafka, a title or "null" may be wider than its column.
    host_width = max((len(node.host) for node in nodes), default=100)
    rack_width = max((len(node.rack) for node in nodes if node.rack is not None), default=10)

    def print_row(node_id: object, host: str, port: object, rack: str, state: str, kind: str) -> None:
        state_cell = "" if are_controllers else f"{state:<10} "
        print(f"{node_id:<10} {host:<{host_width}} {port:<10} {rack:<{rack_width}} {state_cell}{kind:<15}")

    print_row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
    for node in sorted(nodes, key=lambda node: node.broker_id):
        rack, state = "null" if node.rack is None else node.rack, "fenced" if node.is_fenced else "unfenced"
        print_row(node.broker_id, node.host, node.port, rack, state, "controller" if are_controllers else "broker")


def _describe_cluster(options: Namespace, *, with_fenced: bool = False) -> Any:
    """Returns the brokers, or the controllers if --bootstrap-controller is given. That option replaces the other."""
    if options.bootstrap_controller and options.bootstrap_server:
        raise Failure("give only one of --bootstrap-server and --bootstrap-controller")
    options.bootstrap_server = options.bootstrap_controller or options.bootstrap_server
    endpoint_type = _CONTROLLERS if options.bootstrap_controller else _BROKERS
    with connect(options) as client:
        response = client.send(DescribeClusterRequest(endpoint_type=endpoint_type, include_fenced_brokers=with_fenced))
    check_all([response])
    return response


def api_versions_main(script: Script) -> None:
    script.add_connection(servers=["-b"])
    with connect(script.parse()) as client:
        for broker in client.metadata([]).brokers:
            node = f"{broker.host}:{broker.port} (id: {broker.node_id} rack: {broker.rack or 'null'} isFenced: false)"
            # Like Kafka's tool, this succeeds if the address of one broker is unreachable from here.
            try:
                served = client.connection(broker.node_id).versions
            except ConnectionFailed as error:
                print(f"{node} -> ERROR: {error}")
                continue
            keys = [key for key, api in sorted(API_TABLE.items()) if key in served or "broker" in api.listeners]
            print(f"{node} -> (\n" + ",\n".join(_versions(key, served.get(key)) for key in keys) + "\n)")


def _versions(key: int, served: tuple[int, int] | None) -> str:
    api = API_TABLE[key]
    if served is None:
        return f"\t{api.name}({key}): UNSUPPORTED"
    lowest, highest = served
    span = lowest if lowest == highest else f"{lowest} to {highest}"
    return f"\t{api.name}({key}): {span} [usable: {min(highest, api.latest_version)}]"


def quorum_main(script: Script) -> None:
    script.add_argument("command", choices=["describe"])
    script.add_connection()
    script.add_actions("--status", "--replication")
    script.add_argument("--bootstrap-controller", metavar="HOST:PORT")
    options = script.parse()
    cluster_id = _describe_cluster(options).cluster_id
    with connect(options) as client:
        response = client.retry(lambda: (_ask_leader if options.bootstrap_controller else describe_quorum)(client))
    if options.status:
        _print_status(cluster_id, response)
    else:
        _print_replication(response.topics[0].partitions[0])


def _ask_leader(client: Client) -> quorum.DescribeQuorumResponse:
    """Sends DescribeQuorum to the active controller. Unlike a broker, another controller does not forward it."""
    cluster = client.send_once(DescribeClusterRequest(endpoint_type=_CONTROLLERS))
    check_all([cluster])
    client.brokers = {node.broker_id: (node.host, node.port) for node in cluster.brokers}
    if cluster.controller_id < 0:
        raise BrokerError(
            ErrorCode.NOT_CONTROLLER, "no controller is elected: a majority of the voters must be running"
        )
    # A new leader may not be registered yet. If it is not the connected controller, the request is retried.
    return describe_quorum(client, cluster.controller_id if cluster.controller_id in client.brokers else None)


def _leader(state: Any) -> Any:
    return next(voter for voter in state.current_voters if voter.replica_id == state.leader_id)


def _print_status(cluster_id: str, response: quorum.DescribeQuorumResponse) -> None:
    state = response.topics[0].partitions[0]
    leader, slowest = _leader(state), min(state.current_voters, key=lambda voter: voter.log_end_offset)
    lag_ms = leader.last_caught_up_timestamp - slowest.last_caught_up_timestamp
    endpoints = {
        node.node_id: [f"{listener.name}://{listener.host}:{listener.port}" for listener in node.listeners]
        for node in response.nodes
    }
    fields = {
        "ClusterId": cluster_id,
        "LeaderId": state.leader_id,
        "LeaderEpoch": state.leader_epoch,
        "HighWatermark": state.high_watermark,
        "MaxFollowerLag": leader.log_end_offset - slowest.log_end_offset,
        "MaxFollowerLagTimeMs": -1 if slowest is not leader and slowest.last_caught_up_timestamp < 0 else lag_ms,
        "CurrentVoters": json.dumps([_node(voter, endpoints) for voter in state.current_voters]),
        "CurrentObservers": json.dumps([_node(observer, endpoints) for observer in state.observers]),
    }
    for name, value in fields.items():
        print(f"{name + ':':<24}{value}")


def _node(replica: quorum.ReplicaState, endpoints: dict[int, list[str]]) -> dict[str, object]:
    node: dict[str, object] = {"id": replica.replica_id}
    if replica.replica_directory_id != quorum.ReplicaState().replica_directory_id:
        node["directoryId"] = str(replica.replica_directory_id)
    if endpoints.get(replica.replica_id):
        node["endpoints"] = endpoints[replica.replica_id]
    return node


def _print_replication(state: Any) -> None:
    leader = _leader(state)
    followers = [(voter, "Follower") for voter in state.current_voters if voter is not leader]
    rows = [["NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"]]
    for replica, status in [(leader, "Leader"), *followers, *((observer, "Observer") for observer in state.observers)]:
        offsets = replica.log_end_offset, leader.log_end_offset - replica.log_end_offset
        times = replica.last_fetch_timestamp, replica.last_caught_up_timestamp
        rows.append(list(map(str, (replica.replica_id, replica.replica_directory_id, *offsets, *times, status))))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("".join(f"{cell:<{width}}\t" for cell, width in zip(row, widths, strict=True)))
