"""Reads the HTTP proxy for a server from HTTPS_PROXY, HTTP_PROXY and NO_PROXY, which may also be in lower case."""

import os
from base64 import b64encode
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

# The client setting through which --use-proxy reaches the client of a token server. No file can spell it.
USE_PROXY = "https.use-proxy"


class Proxy(NamedTuple):
    """`variable` is the name of the environment variable that has the proxy's `url`."""

    variable: str
    url: str

    def __repr__(self) -> str:
        """Leaves out the URL, because it may contain a password."""
        return f"the proxy of {self.variable}"

    def endpoint(self) -> tuple[str, int, dict[str, str]]:
        """Returns the host, the port and the headers that authenticate the client. Raises OSError."""
        with suppress(ValueError):  # an invalid port or address gets the message below
            url = urlsplit(self.url if "://" in self.url else f"http://{self.url}")
            if url.scheme == "http" and url.hostname and url.hostname.isprintable() and " " not in url.hostname:
                login = f"{unquote(url.username or '')}:{unquote(url.password or '')}".encode(errors="replace")
                headers = {"Proxy-Authorization": f"Basic {b64encode(login).decode()}"} if url.username else {}
                return url.hostname, url.port or 80, headers
        raise OSError(
            f"{self.variable} is not a URL such as http://HOST:3128; other kinds of proxy are not supported. "
            "In a password, write %23 for # and %2F for /"
        )


def proxy_for(scheme: str, host: str, port: int | None) -> Proxy | None:
    """Returns the proxy that the environment names for a server, unless NO_PROXY excludes the server."""
    variable, url = _variable(f"{scheme}_proxy")
    port = port or (443 if scheme == "https" else 80)
    exceptions = _variable("no_proxy")[1].replace(",", " ").lower().split()
    if not url or any(_excludes(entry, host.strip("[]").lower(), port) for entry in exceptions):
        return None
    return Proxy(variable, url)


def explain_route(proxy: Proxy | None, *, is_used: bool) -> str:
    """Returns the sentence to append to the message of a failed connection, or "" if the environment has no proxy."""
    if proxy is None:
        return ""
    if is_used:
        return (
            f". The connection goes through {proxy}. If that needs a password, write http://USER:PASSWORD@HOST:PORT. "
            "NO_PROXY lists the hosts that bypass it"
        )
    return f". {proxy.variable} is set, but is ignored without --use-proxy, which the kafka-* scripts do not have"


def _variable(name: str) -> tuple[str, str]:
    """Returns the spelling that is set, and its value. As in curl, lower case takes precedence."""
    lower, upper = (os.environ.get(spelling, "").strip() for spelling in (name, name.upper()))
    return (name.upper(), upper) if lower in ("", upper) else (name, lower)


def _excludes(entry: str, host: str, port: int) -> bool:
    """Returns whether an entry of NO_PROXY matches: `*`, a network, or a domain with an optional port."""
    with suppress(ValueError):  # one of the two is a name
        return ip_address(host) in ip_network(entry.strip("[]"), strict=False)
    domain = entry.removesuffix(f":{port}").lstrip("*.").strip("[]")
    return entry == "*" or host == domain or host.endswith(f".{domain}")
