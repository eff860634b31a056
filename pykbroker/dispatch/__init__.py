"""The path of a request from its frame to its handler, and of the response back. Kafka: KafkaApis, RequestChannel.

served           the table of APIs, and ServedApi, which loads a handler
responses        encodes responses and errors; the requests that wait for a coroutine, a thread or an import
dispatcher       Dispatcher for a node, Session for a connection, and the hooks that capture/tap.py uses
sasl_session     the Session of a listener with SASL
metered_request  counts requests against quotas, and throttles their clients
"""
