"""Stands in for the small Java plug-ins of Kafka's tests, in a node whose settings name one of them.

pykbroker loads no Java classes. These plug-ins only tell the node who a client is, or which client to deny. A test that
uses one shows nothing about plug-ins, but the node still enforces its ACLs and quotas with its own code.
"""

import re
from collections.abc import Callable, Mapping
from pathlib import Path

from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.request import ANONYMOUS, RequestContext
from pykbroker.broker.security.authorizer import StandardAuthorizer
from pykbroker.protocol.apis import ApiKey

UNAUTHORIZED = "User:Unauthorized"
# Gets the name of the listener and the principal that the node has determined, and returns the client's principal.
Builder = Callable[[str, str], str]


def by_certificate(principal: str, others: Callable[[str], str]) -> str:
    """Maps the certificates of the servers and of the super user to one principal. `others` gets any other's CN."""
    match = re.fullmatch("User:O=A (.*),CN=(.*)", principal)
    if match is None:
        return ANONYMOUS
    return "User:server" if match[1] == "server" or match[2] == "super-user" else others(match[2])


def builders(chosen: Path) -> dict[str, Builder]:
    """Returns the principal builders by class name. `chosen` has the principal that a test has set, if any."""

    def set_by_test(_listener: str, _principal: str) -> str:
        return chosen.read_text() if chosen.exists() else ANONYMOUS

    plain_users = {"User:plain-admin": "User:admin", "User:plain-user": "User:user"}
    return {
        "AbstractAuthorizerIntegrationTest$PrincipalBuilder": lambda listener, _: (
            "User:client" if listener == "CLIENT" else "User:broker"
        ),
        "AlterCredentialsTest$TestPrincipalBuilderReturningAuthorized": lambda *_: ANONYMOUS,
        "AlterCredentialsTest$TestPrincipalBuilderReturningUnauthorized": lambda *_: UNAUTHORIZED,
        "ConsumerGroupCommandAuthorizationTest$PrincipalBuilder": lambda listener, _: (
            "User:client" if listener == "EXTERNAL" else "User:broker"
        ),
        "ControllerMutationQuotaTest$TestPrincipalBuilder": set_by_test,
        "DescribeCredentialsTest$TestPrincipalBuilderReturningAuthorized": lambda *_: ANONYMOUS,
        "DescribeCredentialsTest$TestPrincipalBuilderReturningUnauthorized": lambda *_: UNAUTHORIZED,
        "GroupAuthorizerIntegrationTest$GroupPrincipalBuilder": lambda listener, _: (
            "Group:client" if listener == "EXTERNAL" else "Group:broker"
        ),
        "GroupEndToEndAuthorizationTest$GroupPrincipalBuilder": lambda _, user: {
            ANONYMOUS: ANONYMOUS,
            "User:scram-user": "Group:testGroup",
        }.get(user, user.replace("User", "Group", 1)),
        "PlaintextEndToEndAuthorizationTest$TestClientPrincipalBuilder": lambda *_: "User:client",
        "PlaintextEndToEndAuthorizationTest$TestServerPrincipalBuilder": lambda *_: "User:server",
        "RequestQuotaTest$TestPrincipalBuilder": set_by_test,
        "SaslPlainSslEndToEndAuthorizationTest$TestPrincipalBuilder": lambda _, user: plain_users.get(user, ANONYMOUS),
        "SslAdminIntegrationTest$TestPrincipalBuilder": lambda _, name: by_certificate(
            name, lambda common_name: "User:client" if common_name == "client" else ANONYMOUS
        ),
        "SslEndToEndAuthorizationTest$TestPrincipalBuilder": lambda _, name: by_certificate(name, lambda _: name),
    }


# The requests that each authorizer denies. It allows all others. With None, the ACLs decide.
AUTHORIZERS: Mapping[str, Callable[[RequestContext], bool] | None] = {
    "AlterCredentialsTest$TestStandardAuthorizer": lambda ctx: (
        ctx.principal == UNAUTHORIZED and ctx.api_key == ApiKey.ALTER_USER_SCRAM_CREDENTIALS
    ),
    "RequestQuotaTest$KraftTestAuthorizer": lambda ctx: ctx.principal == UNAUTHORIZED,
    "SslAdminIntegrationTest$TestableStandardAuthorizer": None,
}
# This callback handler and the one for the brokers' own logins only hold passwords, so a JAAS setting replaces them.
PLAIN_HANDLER = "SaslPlainSslEndToEndAuthorizationTest$TestServerCallbackHandler"
PLAIN_JAAS = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="plain-admin" '
    'password="broker-password" user_plain-admin="broker-password" user_plain-user="user1-password" '
    'user_plain-user2="plain-user2-secret";'
)


def install(settings: Mapping[str, str], logs: Path) -> dict[str, str]:
    """Changes this process for the plug-ins that `settings` name. Returns the settings that must be overridden."""
    classes = {name: value.rpartition(".")[2] for name, value in settings.items() if ".class" in name}
    known = builders(logs / "principal.txt")
    if used := {name: known[value] for name, value in classes.items() if value in known}:
        build_principals(used)
    overrides = {
        name.replace("server.callback.handler.class", "jaas.config"): PLAIN_JAAS
        for name, value in classes.items()
        if value == PLAIN_HANDLER
    }
    if (authorizer := classes.get("authorizer.class.name")) in AUTHORIZERS:
        overrides["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        if denies := AUTHORIZERS[authorizer]:
            StandardAuthorizer.authorize = lambda _, ctx, *_resource, **_options: not denies(ctx)
    return overrides


def build_principals(by_setting: Mapping[str, Builder]) -> None:
    """Passes each principal through the builder of its listener, as soon as the node knows the client."""
    authenticated, open_session = Session.authenticated, Dispatcher.open_session

    def build(session: Session, principal: str) -> None:
        own = f"listener.name.{session.listener_name.lower()}.principal.builder.class"
        builder = by_setting.get(own) or by_setting.get("principal.builder.class")
        authenticated(session, builder(session.listener_name, principal) if builder else principal)

    def open_and_build(dispatcher: Dispatcher, listener: str, protocol: str, *addresses: tuple[str, int]) -> Session:
        session = open_session(dispatcher, listener, protocol, *addresses)
        if protocol == "PLAINTEXT":
            build(session, session.principal)
        return session

    Session.authenticated, Dispatcher.open_session = build, open_and_build
