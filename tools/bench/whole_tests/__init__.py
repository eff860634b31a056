"""The suite `tests`: one whole small test, from the broker's start to the consumer's close().

suite     runs each client against each broker, and formats the tables
brokers   starts the kit, `serve`, Apache Kafka, franz-go's kfake and librdkafka's mock cluster
clients   the test, written for each client
programs  keeps the Java client and kfake running between tests
"""
