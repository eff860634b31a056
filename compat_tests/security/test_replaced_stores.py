"""Replacing a key store with kafka-configs while the broker runs.

New connections get the new certificate, old ones stay open, and an unusable store is rejected.
"""

import socket
import ssl
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from compat_tests.java.tools import CONFIGS, ToolShell
from compat_tests.mixed_cluster.mixed import await_cluster
from compat_tests.security.server import PLAIN_MODULE, SECRET, Secured
from tests.support.certificates import authority, name, sign

API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 7, 0)


class Client:
    """A connection to the listener MAPPED."""

    def __init__(self, secured: Secured) -> None:
        host, port = secured.addresses["MAPPED"].split(":")
        context = ssl.create_default_context(cafile=str(secured.folder / "ca.pem"))
        self._socket = context.wrap_socket(socket.create_connection((host, int(port)), 60), server_hostname=host)

    @property
    def serial_number(self) -> int:
        """The serial number of the broker's certificate."""
        return int(str((self._socket.getpeercert() or {})["serialNumber"]), 16)

    def is_answered(self) -> bool:
        self._socket.sendall(API_VERSIONS)
        with self._socket.makefile("rb") as answers:
            size, correlation_id = struct.unpack(">ii", answers.read(8))
            return correlation_id == 7 and len(answers.read(size - 4)) == size - 4

    def close(self) -> None:
        self._socket.close()


class Keys:
    """Writes and configures the key stores of the listener MAPPED."""

    def __init__(self, secured: Secured, tools: ToolShell) -> None:
        self.secured = secured
        self._tools = tools
        self._login = secured.folder / "admin.properties"
        jaas = f'{PLAIN_MODULE} username="admin" password="{SECRET}";'
        settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": jaas}
        self._login.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def write(self, file: str, common_name: str = "localhost") -> int:
        """Writes a new key and certificate, and returns the serial number."""
        signed = sign(name(common_name), authority())
        (self.secured.folder / file).write_text(signed.key_pem + signed.pem)
        return signed.certificate.serial_number

    def set(self, file: Path | str, expect: int = 0) -> str:
        where = ("--bootstrap-server", self.secured.addresses["LOGIN"], "--command-config", str(self._login))
        change = f"listener.name.mapped.ssl.keystore.location={self.secured.folder / file}"
        entity = ("--entity-type", "brokers", "--entity-name", "1")
        return self._tools.run(CONFIGS, *where, *entity, "--alter", "--add-config", change, expect=expect)

    def are_seen(self, serial_number: int) -> bool:
        """Returns whether new connections get this certificate. Six reach every network thread of a Kafka listener."""
        return all(self._is_seen(serial_number) for _ in range(6))

    def _is_seen(self, serial_number: int) -> bool:
        client = Client(self.secured)
        try:
            return client.serial_number == serial_number and client.is_answered()
        finally:
            client.close()


@pytest.fixture
def keys(secured: Secured) -> Iterator[Keys]:
    with ToolShell() as tools:
        yield Keys(secured, tools)


@pytest.mark.java
def test_key_store_is_replaced_at_run_time(secured: Secured, keys: Keys) -> None:
    old = Client(secured)
    first = old.serial_number
    second = keys.write("next.pem")
    keys.set("next.pem")
    await_cluster(lambda: keys.are_seen(second))
    third = keys.write("next.pem")
    assert keys.are_seen(second)
    keys.set("next.pem")  # setting the same value reloads the file
    await_cluster(lambda: keys.are_seen(third))

    keys.write("renamed.pem", "another")
    (secured.folder / "damaged.pem").write_text("nothing")
    for file in ("missing.pem", "damaged.pem", "renamed.pem"):
        output = keys.set(file, expect=1)
        assert "InvalidRequestException" in output
        assert "Validation of dynamic config update of SSLFactory failed" in output
        assert keys.are_seen(third)
    assert old.is_answered()
    assert old.serial_number == first
    old.close()
