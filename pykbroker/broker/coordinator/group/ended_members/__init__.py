"""Expires the session of a member that has ended. Kafka has no counterpart, and waits for the timeout.

A closed connection proves nothing, because a live client may take longer to reconnect than another one takes to join.
So expiry_loop.py has one rule. A dynamic member's session expires early if both are true:

- The member's latest connection has closed. The broker has then handled its last requests, such as a commit.
- There is direct evidence that the member has ended. evidence.py has the interface, and each kind has a file.

remembered_loop.py passes the members' processes and containers on to the next coordinator, through process_files.py.
"""
