"""Writes ready-made client configuration files for `serve --tls` and `--user`, next to the certificate.

The broker rewrites them at each start, and removes them at a start without these options. It leaves edited files alone,
and detects them by the checksums in client-files.sha256 (in the format of `sha256sum -c`).
"""

import json
import os
import re
from hashlib import sha256
from typing import Final

from pykbroker.broker.config.properties import escape
from pykbroker.broker.log.directory.log_dir import CLIENT_FILES
from pykbroker.broker.node.secured import Secured
from pykbroker.broker.security.private_file import write
from pykbroker.broker.security.sasl.jaas import as_jaas
from pykbroker.isolation.kit import get_logger
from pykbroker.system.terminal import for_shell

LOG = get_logger("pykbroker.broker")
JAVA: Final = "client.properties"
KAFKA_PYTHON: Final = "kafka-python.json"
CONFLUENT: Final = "confluent-kafka.json"
LIBRDKAFKA: Final = "librdkafka.conf"
_MAX_KCAT_LINE_BYTES: Final = 510


def write_client_files(secured: Secured, addresses: str) -> list[str]:
    """Writes the client configuration files and returns example commands. `addresses` is bootstrap.servers."""
    try:
        changed = write_all(secured, addresses)
    except OSError as error:
        LOG.error("%s: cannot write the client configuration files: %s", secured.directory, error.strerror)
        return []
    if changed:
        message = "%s: %s: edited by hand, so not overwritten; delete a file to regenerate it"
        LOG.warning(message, secured.directory, ", ".join(changed))
    for warning in limitations(secured, addresses):
        LOG.warning("%s", warning)
    LOG.info("Wrote the client configuration files to %s", secured.directory)
    return to_paste(secured, addresses)


def write_all(secured: Secured, addresses: str) -> list[str]:
    """Writes the files for the first user, with `addresses` as bootstrap.servers. Raises OSError.

    Returns the names of the files that were skipped because they have been edited.
    """
    for_librdkafka = librdkafka(secured, addresses)
    texts = {
        JAVA: "".join(f"{name}={escape(value)}\n" for name, value in _java(secured, addresses).items()),
        KAFKA_PYTHON: json.dumps(kafka_python(secured, addresses), indent=2) + "\n",
    }
    own, sums, changed = _unchanged_files(secured.directory), "", []
    if _suits_librdkafka(secured):
        texts[CONFLUENT] = json.dumps(for_librdkafka, indent=2) + "\n"
    if _suits_kcat(secured, addresses):
        texts[LIBRDKAFKA] = "".join(f"{name}={value}\n" for name, value in for_librdkafka.items())
    for name in own:
        if name not in texts:
            os.unlink(os.path.join(secured.directory, name))
    for name, text in texts.items():
        content = text.encode()
        if name not in own and _content(secured.directory, name) not in (None, content):
            changed.append(name)
            continue
        write(os.path.join(secured.directory, name), content)
        sums += f"{sha256(content).hexdigest()}  {name}\n"
    write(os.path.join(secured.directory, CLIENT_FILES), sums.encode())
    return changed


def _suits_librdkafka(secured: Secured) -> bool:
    """Returns whether librdkafka would send the credentials unchanged. It removes spaces at the start of a value."""
    return not any(value.startswith(" ") for value in _login(secured) or ())


def _suits_kcat(secured: Secured, addresses: str) -> bool:
    """Returns whether kcat would read the credentials correctly from its config file, which has no quoting."""
    return not any(
        value != value.strip(" ")
        or "\\:" in value
        or "\\=" in value
        or len(f"{name}={value}".encode()) > _MAX_KCAT_LINE_BYTES
        for name, value in librdkafka(secured, addresses).items()
        if name.startswith("sasl.")
    )


def limitations(secured: Secured, addresses: str) -> list[str]:
    """Returns a warning for each client that cannot use the first user's name or password in the usual way."""
    warnings = []
    if not _suits_librdkafka(secured):
        warnings.append(
            f"{CONFLUENT} and {LIBRDKAFKA} were not written, because librdkafka removes the space at the start of the "
            "user name or password. For confluent-kafka and kcat, choose one without it."
        )
    elif not _suits_kcat(secured, addresses):
        warnings.append(
            f"{LIBRDKAFKA} was not written, because kcat misreads a user name or password that contains \\: or \\=, "
            f"ends with a space or is very long. Choose another, or give kcat the settings of {CONFLUENT} with -X."
        )
    if not secured.has_tls and kafka_python(secured, addresses).get("sasl_mechanism") == "PLAIN":
        warnings.append(
            f"{KAFKA_PYTHON} uses PLAIN, which sends the password unencrypted, because kafka-python cannot use SCRAM "
            "with a comma or an equals sign in the user name. Choose another name, or add --tls."
        )
    return warnings


def remove_own(directory: str) -> list[str]:
    """Deletes the client files that have not been edited, and returns their names. Raises OSError."""
    own = _unchanged_files(directory)
    for name in (*own, CLIENT_FILES):
        os.unlink(os.path.join(directory, name))
    return own


def _unchanged_files(directory: str) -> list[str]:
    """Returns the names of the files that are unchanged since the broker wrote them. Raises OSError."""
    result = []
    for line in (_content(directory, CLIENT_FILES) or b"").decode("ascii", "replace").splitlines():
        written, _, name = line.partition("  ")
        if name in (JAVA, KAFKA_PYTHON, CONFLUENT, LIBRDKAFKA):
            content = _content(directory, name)
            if content is not None and sha256(content).hexdigest() == written:
                result.append(name)
    return result


def _content(directory: str, name: str) -> bytes | None:
    """Returns the file's content, or None if it does not exist. Raises OSError."""
    try:
        with open(os.path.join(directory, name), "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None


def to_paste(secured: Secured, addresses: str) -> list[str]:
    """Returns an example command for each client. The commands contain no passwords."""

    def path(name: str) -> str:
        return os.path.join(secured.directory, name)

    def python(library: str, producer: str, name: str) -> str:
        return f"import json, {library}; p = {library}.{producer}json.load(open({json.dumps(path(name))})))"

    first = next(iter(secured.users), None)
    needs = " and ".join(filter(None, ["TLS" if secured.has_tls else "", first and f"a login, here that of {first}"]))
    bootstrap, java = addresses.partition(",")[0], for_shell(path(JAVA))
    kcat = [f"kcat             kcat -F {for_shell(path(LIBRDKAFKA))} -L"] if _suits_kcat(secured, addresses) else []
    confluent = [f"confluent-kafka  {python('confluent_kafka', 'Producer(', CONFLUENT)}"]
    return [
        f"clients need {needs}; to paste:",
        f"kafka-python     {python('kafka', 'KafkaProducer(**', KAFKA_PYTHON)}",
        *(confluent if _suits_librdkafka(secured) else []),
        *kcat,
        f"Java             kafka-topics.sh --bootstrap-server {bootstrap} --command-config {java} --list",
    ]


def _login(secured: Secured, user: str | None = None) -> tuple[str, str, str] | None:
    """Returns (SASL mechanism, user, password), or None if there are no users. Chooses SCRAM if TLS is off."""
    name = next(iter(secured.users), None) if user is None else user
    return None if name is None else ("PLAIN" if secured.has_tls else "SCRAM-SHA-256", name, secured.users[name])


def _authority(secured: Secured) -> str | None:
    if not secured.has_tls:
        return None
    from pykbroker.broker.security.tls.own_authority import AUTHORITY

    return os.path.join(secured.directory, AUTHORITY)


def _java(secured: Secured, addresses: str) -> dict[str, str]:
    result = {"bootstrap.servers": addresses, "security.protocol": secured.protocol}
    if authority := _authority(secured):
        result |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority}
    if login := _login(secured):
        mechanism, name, password = login
        result["sasl.mechanism"] = mechanism
        result["sasl.jaas.config"] = as_jaas(mechanism, {"username": name, "password": password})
    return result


def kafka_python(secured: Secured, addresses: str, user: str | None = None) -> dict[str, str]:
    """Returns the kafka-python settings for `user` (default: the first user)."""
    result = {"bootstrap_servers": addresses, "security_protocol": secured.protocol}
    if authority := _authority(secured):
        result["ssl_cafile"] = authority
    if login := _login(secured, user):
        result |= zip(("sasl_mechanism", "sasl_plain_username", "sasl_plain_password"), login, strict=True)
        if re.search("[,=]", login[1]):  # kafka-python does not escape these characters as SCRAM requires
            result["sasl_mechanism"] = "PLAIN"
    return result


def librdkafka(secured: Secured, addresses: str, user: str | None = None) -> dict[str, str]:
    """Returns the librdkafka settings for `user` (default: the first user)."""
    result = {"bootstrap.servers": addresses, "security.protocol": secured.protocol}
    if authority := _authority(secured):
        result["ssl.ca.location"] = authority
    if login := _login(secured, user):
        result |= zip(("sasl.mechanism", "sasl.username", "sasl.password"), login, strict=True)
    return result
