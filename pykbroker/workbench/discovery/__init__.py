"""Finds a running pykbroker on this machine, and calls its HTTP API.

enclosing_run  the broker of the `pykbroker run` that has started this process
running        the files by which commands find the private port of a running pykbroker
projects       the files that show the process, the version and the checkout of a running pykbroker
added_brokers  the files with the addresses of brokers that were added to a running cluster
waiting_brokers the files of brokers that are not ready, because their project waits for other brokers
declared_types the files with the key and value types of its project
http_client    a blocking HTTP client
proxy          the HTTP proxy that the environment names
"""
