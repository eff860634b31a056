"""The network layer: sockets, framing and TLS on Trio. Responses are sent in the order of a connection's requests.

Requests pass through socket_server → listener → connection → dispatch (injected, not imported).

turn_loop, turns: serve all connections from one task, and choose which one is next
transport, tls_transport: plaintext and TLS sockets
receive_buffer, guess_protocol: split bytes into frames (sans-I/O), and recognize other protocols
buffer_pool, memory_budget: reuse and limit the memory for incomplete requests
response_writer, file_region, unread_responses: send responses, and limit the memory for unsent ones
connection_limits, ip_overrides, address_quotas: limit the number and the rate of connections
sweep: closes idle and dead connections
node_channel, node_security: send requests to other nodes, and authenticate to them
open_sockets, port_holder: list this process's sockets, and find the process that uses a port

Imports layers 0–3 and the types of request.py and services.py only.
Kafka: kafka.network.SocketServer, org.apache.kafka.common.network; KIP-72, KIP-402, KIP-612.
"""
