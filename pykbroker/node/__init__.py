"""Assembles and runs a node: a broker, a controller, or both in one process. Kafka: KafkaRaftServer.

broker, controller_node: the two kinds of node
coordinators: starts a broker's group and transaction coordinators on first use
shared_server: the state that the roles of one node share
metadata_source: a broker's source of metadata, either controller_server (in-process) or observer_server (remote)
voter, standby_listener: a node that is one of several voters, and its controller port while it does not lead
secured, client_files: `serve --tls` and `--user`, and the client configuration files that they write
loop_clock, stop_signals: the event loop's clock, and the shutdown signals
unsynced_files, advanceable_clock, machine_time: the file system and the clocks of a node in a test
"""
