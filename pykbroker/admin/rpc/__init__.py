"""Reaches brokers in other processes.

discovery    the files by which commands find the private port of a running pykbroker
http_client  a blocking client for the HTTP port and the private port
remote       both ends of a broker call between the supervisor and a broker's process
"""
