"""Mishaps: what a healthy Kafka cluster may do to any client, and what a correct application must survive.

A test first runs cleanly while its history is recorded. The history gives the mishaps to try, one in each further run.
To add a mishap, write a subclass of Mishap that is named like its module, and add the mishap to NAMES.
The docstrings of its module and its class appear in the manual.

spec, text     a mishap with its options, and its text form
mishap         the base class, a fault rule with a reason and a remedy
writes         the base class of the mishaps that fail Produce requests
delivery       the base class of the mishaps that hold records back from Fetch responses
arrival_order  delivers the partitions of a topic in the order of their writes
inputs         the base class of the mishaps that add to an input topic
"""

# The mishaps run in this order. The first two find the most bugs.
NAMES = (
    "write-failed",
    "evict-before-commit",
    "write-unconfirmed",
    "write-rejected",
    "aborted-input",
    "more-partitions",
    "rebalance-mid-input",
    "delivery-pause",
    "write-outage",
    "small-fetches",
    "coordinator-loading",
    "transaction-timeout",
    "evict-after-commit",
    "slow-first-join",
    "transactional-input",
    "tombstone",
    "undecodable-record",
)
# Many topics never have such records, so these are tried only on request.
OFF_BY_DEFAULT = ("tombstone", "undecodable-record")


def is_on_by_default(name: str, *, is_declared: bool) -> bool:
    on_request = ("aborted-input", "transactional-input") if is_declared else ("slow-first-join",)
    return name not in (*OFF_BY_DEFAULT, *on_request)
