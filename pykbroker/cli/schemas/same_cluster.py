"""Finds out whether --bootstrap names the cluster of the --config file, perhaps by another broker or host name."""

from argparse import Namespace
from collections.abc import Iterable

from pykbroker.cli.client import client_config
from pykbroker.cli.client.connection import Kafka, connected
from pykbroker.cli.client.screen import Failure, UsageError
from pykbroker.protocol.messages.metadata import MetadataResponse
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.client import ClientError


def is_cluster_at(written: str, options: Namespace, kafka: Kafka | None) -> bool:
    """Returns whether the file's servers belong to the cluster of --bootstrap. Connects to it if `kafka` is None."""
    if kafka is None:
        try:
            with connected(options) as own:
                return not has_other_address(written, options.bootstrap, own) or is_cluster_at(written, options, own)
        except Failure:
            return False
    try:
        servers = client_config.addresses(written, {})
        with Kafka(servers, kafka.config, options.timeout) as other:
            other.security = kafka.security  # shares the OAuth token
            other.request_timeout = options.timeout
            theirs = other.fetch_metadata(None)
    except (UsageError, ClientError):
        return False
    return is_same(kafka.metadata(), theirs)


def has_other_address(written: str, bootstrap: str, kafka: Kafka | None) -> bool:
    """Returns whether the file's servers are neither among `bootstrap` nor advertised by `kafka`."""
    advertised = [host_and_port(*address) for address in kafka.listed.values()] if kafka else []
    try:
        servers = client_config.addresses(written, {})
    except UsageError:  # such as a placeholder
        return True
    return _normalized(servers).isdisjoint(_normalized([*client_config.addresses(bootstrap, {}), *advertised]))


def is_same(first: MetadataResponse, second: MetadataResponse) -> bool:
    """Returns whether two responses come from one cluster. The id is not enough, because images have a default id."""

    def marks(response: MetadataResponse) -> set[object]:
        brokers = [(broker.host, broker.port) for broker in response.brokers]
        return {*brokers, *((topic.name, topic.topic_id) for topic in response.topics)}

    return first.cluster_id == second.cluster_id and not marks(first).isdisjoint(marks(second))


def _normalized(addresses: Iterable[str]) -> set[str]:
    return {address.lower() for address in addresses}
