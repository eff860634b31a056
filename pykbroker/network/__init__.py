"""Sockets in, answers out: where trio lives. Requests of a connection are answered in order.

socket_server → listener → connection → dispatch (given in, not imported). turn_loop serves all connections, turns says
who is next; a connection's own task waits where something must be waited for. Below: transport (sockets; tls_transport:
over TLS), receive_buffer (bytes → frames, sans-I/O; guess_protocol: what is none), buffer_pool and memory_budget (what
may be held before a frame is whole), response_writer and file_region (answers → socket; unread_responses bounds them),
connection_limits and sweep (who may come, who must go; address_quotas: how often).

node_channel is the other side: our requests to other nodes, each answered before the next; node_security says how this
node proves itself there. open_sockets lists the sockets of both sides.
Imports layers 0–3 and the types of request.py and services.py only.
Kafka: kafka.network.SocketServer, org.apache.kafka.common.network; KIP-72, KIP-402, KIP-612.
"""
