"""The state that all connections of one node share: the APIs, the quotas and the tap, which records requests."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from pykbroker.broker.dispatch.served import SERVED, ServedApi
from pykbroker.broker.dispatch.session import Intercept, RequestTap, Session
from pykbroker.broker.request import ANONYMOUS
from pykbroker.broker.services import Services
from pykbroker.events.history import Room
from pykbroker.protocol.apis import API_TABLE, ApiInfo, ApiKey

if TYPE_CHECKING:
    from pykbroker.broker.quota.quota_managers import QuotaManagers
    from pykbroker.broker.security.sasl.login import SaslListener
    from pykbroker.protocol.releases.release import Release


class Dispatcher:
    """The APIs of one node, shared by the sessions of all its connections.

    `package` is the folder in handlers/ that has the handlers. `logins` maps the name of each SASL listener to its SASL
    settings. `on_close` is called with the client and local addresses of each closed connection.
    """

    def __init__(
        self,
        broker: Services,
        served: Mapping[ApiKey, str] = SERVED,
        unstable: bool = False,
        package: str = "broker",
        release: Release | None = None,
    ) -> None:
        self.broker = broker
        self.logins: Mapping[str, SaslListener] = {}
        self.on_close: Callable[[object], None] | None = None
        create: Callable[[ApiInfo, str, bool], ServedApi] = partial(ServedApi, package=package)
        if release is not None:
            from pykbroker.broker.dispatch.release_api import ReleaseApi

            create = partial(ReleaseApi, release=release)
        self.apis = {int(key): create(API_TABLE[key], module, unstable) for key, module in served.items()}
        self._quotas: QuotaManagers | None = None
        self.tap: RequestTap | None = None
        self.intercept: Intercept | None = None  # change it only with set_intercept() or set_gate()
        self._gate: Intercept | None = None
        self._after_gate: Intercept | None = None
        # True if there are quotas or an interceptor. One flag lets an ordinary request rule out both with a single
        # check.
        self.has_detour = False
        self.history_room = Room()

    @property
    def quotas(self) -> QuotaManagers | None:
        """The quotas of clients, or None while there are none."""
        return self._quotas

    def enforce(self, quotas: QuotaManagers | None) -> None:
        self._quotas = quotas
        self.has_detour = quotas is not None or self.intercept is not None

    def set_intercept(self, intercept: Intercept | None) -> None:
        """Passes all requests to `intercept`, except those of sessions whose `is_intercepted` is set."""
        self._after_gate = intercept
        self.intercept = self._gate or intercept
        self.has_detour = self.intercept is not None or self._quotas is not None

    def set_gate(self, gate: Intercept | None) -> None:
        """Sets or removes an interceptor that takes precedence over that of set_intercept()."""
        self._gate = gate
        self.set_intercept(self._after_gate)

    def open_session(
        self,
        listener_name: str,
        security_protocol: str,
        client: tuple[str, int],
        local: tuple[str, int],
        principal: str = ANONYMOUS,
    ) -> Session:
        """Returns the state of a new connection. `client` and `local` are (host, port)."""
        if listener_name in self.logins:
            from pykbroker.broker.dispatch.sasl_session import SaslSession

            return SaslSession(self, self.logins[listener_name], security_protocol, client, local)
        return Session(self, listener_name, security_protocol, client, local, principal)
