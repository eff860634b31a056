"""A Kafka client on blocking sockets, for the commands and the container's scripts. It works with any Kafka.

cluster          Client: metadata, coordinators, and requests with retries
connection       one socket: TLS, SASL, version negotiation and pipelined requests
security         the TLS context and the SASL credentials, which security_settings reads
oauth            the OAuth settings
tokens           gets and renews OAuth tokens
errors           ClientError and its subclasses
waits            what a client is waiting for
admin            creates, alters and deletes topics, configs and groups
fetch            Fetch requests
offsets          leaders, the offsets of partitions, and committed offsets
topic_watch      notices new leaders, new partitions, and deleted or recreated topics
producer         Producer: collects the records of one topic in batches
sender           sends the batches and retries them, in the producer's thread
partition_queue  the order and the sequence numbers of a partition's batches
reader           Reader: fetches from assigned partitions
group_member     GroupMember: membership in a classic consumer group
consumer         Consumer: a Reader that gets its partitions from a group
assignors        range, round-robin, sticky and cooperative-sticky assignment

Only Client and ClientError are imported here, because start-up time is import time.
May import protocol, record, config, discovery, security, serde, state. Kafka: org.apache.kafka.clients.
"""

from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import ClientError

__all__ = ["Client", "ClientError"]
