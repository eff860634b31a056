"""Makes brokers respond as an older release of Apache Kafka does.

releases     the API versions and feature levels of each release
formatting   the feature levels and settings with which a node starts
serving      limits the ApiVersions response, and rejects requests that are too new
"""
