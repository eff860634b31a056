"""Recognizes consumers that are built on librdkafka, which cannot use the adaptive heartbeat interval.

librdkafka 2.16 fails in two ways if the interval is short:

- It uses the interval as the timeout of its next heartbeat. If a busy broker responds later than that, it logs errors
  and closes its connection to the coordinator.
- If its assignment changes while it looks up the offset of a partition without a committed offset, it applies
  auto.offset.reset twice. It then repeats or skips records of a partition that it kept.

So these consumers get Kafka's interval, and keep new partitions for that long. The response to a join must not
wait for further members instead: a consumer that is closed meanwhile never leaves its group.

A group's first member gets its partitions immediately, and further members after 5 to 10 s, as in Kafka. A user accepts
the risk by setting group.consumer.heartbeat.interval.ms and group.consumer.min.heartbeat.interval.ms.
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pykbroker.request import RequestContext


def is_librdkafka(ctx: "RequestContext") -> bool:
    """Returns whether the client's software name or version (KIP-511) names librdkafka or one of its bindings."""
    body = b"" if ctx.introduction is None else ctx.introduction[1]
    return b"rdkafka" in body or b"confluent-kafka" in body
