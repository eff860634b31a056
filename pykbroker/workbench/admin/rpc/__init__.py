"""Reaches brokers in other processes.

other_nodes  requests to the brokers that were started separately
remote       both ends of a broker call between the supervisor and a broker's process
"""
