"""The schema registry over HTTP. The registry itself is loaded by its first call.

service    checks and serves the registry's requests, at /registry or on a port of its own
passwords  HTTP Basic with the broker's users
own_site   the site of --registry-port
standalone the site of a registry that runs without a broker, with CORS
loopback   a private port for the registry of a test kit
"""
