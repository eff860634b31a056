"""What the rules in why/ have found, over HTTP. Until a client connects, only the first four modules are loaded.

private_port  the read-only loopback port that every pykbroker opens for `pykbroker why` and `pykbroker watch`
cards         the files by which those commands find the port
question      what brokers are asked
sources       who is asked: the broker of this process, or the brokers of a console
private_site  the routes of the private port
routes        /api/events, its stream and /api/why
report        what one broker answers
tail          the requests of one broker, for one watcher
standing      how a group, topic or client is, from the reports of all brokers
client        asks a port, without a loop
"""
