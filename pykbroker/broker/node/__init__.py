"""Assembles and runs a node: a broker, a controller, or both in one process. Kafka: KafkaRaftServer.

broker, controller_node: the two kinds of node
broker_endpoints: the addresses that a broker registers, advertises to clients and uses for its peers
checks: rejects a start that does not fit its data, before any file changes
setup: the settings of the last start, and the retention that a start keeps from them
client_gate: delays clients until a starting broker has the state of its project
on_demand: the components that a broker creates on first use, such as its coordinators
reconfiguring: applies the dynamic broker configs to a broker's components
shared_server: the state that the roles of one node share
metadata_source: a broker's source of metadata, either controller_server (in-process) or observer_server (remote)
quorum_member, first_start: a controller that has other voters, and how a new one finds or creates its cluster
replaced_voters: the advice for voters that have a new directory id
saved_metadata: removes a follower's precautionary copies of its metadata once they are redundant
stray_partitions: the note about partitions that were set aside with their records
failover: makes the controller active or a standby, as the elections decide
secured, client_files: `serve --tls` and `--user`, and the client configuration files that they write
loop_clock, stop_signals: the event loop's clock, and the shutdown signals
unsynced_files, advanceable_clock, machine_time: the file system and the clocks of a node in a test
"""
