"""Checks the credentials of HTTP Basic against the broker's PLAIN and SCRAM users."""

from base64 import b64decode
from typing import TYPE_CHECKING, cast

import trio

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call

if TYPE_CHECKING:
    from pykbroker.broker.security.sasl.listener import SaslSettings


async def is_user(cluster: Cluster, credentials: str) -> bool:
    """Returns whether `credentials`, NAME:PASSWORD in base64, are a user's. Raises BrokerUnavailable."""
    name, password = name_and_password(credentials)
    return bool(name and password) and await cluster.brokers.call_any(has_password, name, password)


def name_and_password(credentials: str) -> tuple[str, str]:
    """Decodes the credentials. Both parts are empty if they are not base64."""
    try:
        data = b64decode(credentials, validate=True)
    except ValueError:
        return "", ""
    try:
        text = data.decode()
    except UnicodeDecodeError:  # some clients, such as Python's requests, send Latin-1
        text = data.decode("latin-1")
    name, _, password = text.partition(":")
    return name, password


@broker_call
async def has_password(local: LocalBroker, name: str, password: str) -> bool:
    listeners = [cast("SaslSettings", login) for login in local.broker.dispatcher.logins.values()]
    checks = [check for settings in listeners for check in settings.password_checks(name, password)]
    if await in_thread(lambda: any(check() for check in checks)):
        return True
    await trio.sleep(max((settings.failure_delay for settings in listeners), default=0))
    return False
