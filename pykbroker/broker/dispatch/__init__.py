"""The path of a request from its frame to its handler, and of the response back. Kafka: KafkaApis, RequestChannel.

served           the table of APIs, and ServedApi, which loads a handler
release_api      the ServedApi of a broker that acts as another Kafka release
responses        encodes responses and errors; the requests that wait for a coroutine, a thread or an import
dispatcher       the state that all connections of a node share
session          one connection: reads each request and calls its handler, or the hooks of capture/tap.py
sasl_session     the Session of a listener with SASL
metered_request  counts requests against quotas, and throttles their clients
"""
