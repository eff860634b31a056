"""Java's system properties (`-Dname=value`), from the variables that Kafka's scripts and the JVM read.

Quotes around a value are removed in the JVM's own three variables. In the others they are part of the value, as with
Kafka's scripts, unless the value is a path or has a space. JAVA_DEBUG_OPTS counts only if KAFKA_DEBUG is set.
"""

import os
import re
from collections.abc import Iterator, Mapping
from typing import Final

from pykbroker.broker.config.errors import ConfigError
from pykbroker.isolation.kit import get_logger
from pykbroker.system import paths

LOG = get_logger("pykbroker.config")
JAAS_FILE: Final = "java.security.auth.login.config"
# The variables that hold JVM options, in the order in which Kafka's JVM gets them. Later variables take precedence.
VARIABLES: Final = (
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "JAVA_DEBUG_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
)
_JVM_VARIABLES: Final = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
_QUOTED: Final = r"""(["'])(.*?)\1"""
_JVM_WORD: Final = r"""(?:[^\s"']+|"[^"]*"|'[^']*')+|(["'])"""
# Matches one option, split as Kafka's scripts split it. Unlike the scripts, it also accepts whitespace inside quotes.
_SCRIPT_WORD: Final = r"""(?x)
    (["'])(-D.*?)\1(?!\S)
    | (-D[^\s=]+=)(["'])((?:(?!\4)\S)*\s(?:(?!\4).)*)\4(?!\S)
    | (?:\\\ (?!-)|\S)+
"""
_FILE_QUOTED: Final = r"""(["'])((?:\\\r?\n|\\.|(?!\1)[^\\\r\n])*)\1?"""
_FILE_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "f": "\f"}


def system_properties(environ: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Returns the properties that Kafka's JVM would get from `environ`. Raises ConfigError."""
    properties = {}
    for variable in VARIABLES:
        if variable == "JAVA_DEBUG_OPTS" and not environ.get("KAFKA_DEBUG"):
            continue
        try:
            options = list(_options(variable, environ.get(variable, "")))
        except ValueError as error:
            raise ConfigError(f"{variable} cannot be read: {error}") from None
        for option in options:
            if option.startswith("-D"):
                name, _, value = option[2:].partition("=")
                properties[name] = value
    return properties


def location(properties: Mapping[str, str], name: str) -> str | None:
    """Returns a property that holds a path or URLs, without the quotes that Kafka's scripts would leave around it."""
    value = properties.get(name)
    quoted = re.fullmatch(_QUOTED, value or "")
    return quoted[2] if quoted else value


def default_trust_store() -> dict[str, str]:
    """Returns -Djavax.net.ssl.trustStore as `ssl.truststore.*` settings; empty if it is unset. Raises ConfigError."""
    name, properties = "javax.net.ssl.trustStore", system_properties()
    path = location(properties, name)
    if not path:
        return {}
    if not os.path.isfile(path):
        LOG.warning("-D%s=%s is not a file, so the system's CAs are trusted, as in Java", name, path)
        return {}
    settings = {"location": path, "type": properties.get(f"{name}Type"), "password": properties.get(f"{name}Password")}
    return {f"ssl.truststore.{key}": value for key, value in settings.items() if value}


def expand(text: str, properties: Mapping[str, str]) -> str:
    """Replaces each `${name}`, as Java does in a JAAS file. Raises ValueError if a property is not defined."""

    def value_of(match: re.Match[str]) -> str:
        name = match[1]
        if name is None:  # Like Java, leave ${{…}} and an unclosed ${ unchanged.
            return match[0]
        value = properties[name] if name in properties else _predefined(name)
        if value is None:
            raise ValueError(f"the system property {name!r} is not defined: add -D{name}=VALUE to KAFKA_OPTS")
        return value

    return re.sub(r"(?s)\$\{\{.*?(?:\}\}|\Z)|\$\{([^}]*)\}|\$\{.*", value_of, text)


def _predefined(name: str) -> str | None:
    """Returns a property that the JVM defines itself."""
    import getpass
    import tempfile

    sources = {"user.dir": os.getcwd, "user.name": getpass.getuser, "java.io.tmpdir": tempfile.gettempdir}
    if name in sources:
        try:
            return sources[name]()
        except (OSError, KeyError):  # The working directory was deleted, or the user id has no name.
            return None
    return {
        "/": os.sep,
        "file.separator": os.sep,
        "line.separator": os.linesep,
        "path.separator": os.pathsep,
        "user.home": os.path.expanduser("~"),
    }.get(name)


def _options(variable: str, text: str) -> Iterator[str]:
    """Yields the JVM options in a variable, including those in option files that it refers to. Raises ValueError."""
    # On Windows, Kafka's batch files pass quotes on to the JVM, so the JVM's quoting rules apply to all variables.
    for word in _jvm_words(text) if variable in _JVM_VARIABLES or paths.HAS_DRIVES else _script_words(text):
        if word.startswith("@"):
            yield from _argument_file_words(_read(word[1:]))
        elif word.startswith("-XX:VMOptionsFile="):
            yield from _jvm_words(_read(word.partition("=")[2]))
        else:
            yield word


def _jvm_words(text: str) -> Iterator[str]:
    """Splits at whitespace outside of quotes. A backslash is an ordinary character. Raises ValueError."""
    for match in re.finditer(_JVM_WORD, text):
        if match[1]:
            raise ValueError("a quote is not closed")
        yield re.sub(_QUOTED, r"\2", match[0], flags=re.DOTALL)


def _script_words(text: str) -> Iterator[str]:
    for match in re.finditer(_SCRIPT_WORD, text):
        yield match[2] or (match[3] + match[5] if match[3] else match[0].replace("\\ ", " "))


def _argument_file_words(text: str) -> Iterator[str]:
    """Splits the text of a Java @argument file into words. Handles comments, and escapes inside quotes."""

    def unquote(match: re.Match[str]) -> str:
        return re.sub(r"\\(?:\r?\n\s*|(.))", lambda escape: _FILE_ESCAPES.get(escape[1], escape[1] or ""), match[2])

    for word in re.finditer(rf"""#[^\r\n]*|(?:[^\s"'#]+|{_FILE_QUOTED})+""", text):
        if not word[0].startswith("#"):
            yield re.sub(_FILE_QUOTED, unquote, word[0])


def _read(path: str) -> str:
    """Returns the text of a file with JVM options. Raises ValueError if it cannot be read."""
    from pykbroker.text.files import read_text

    try:
        return read_text(path)
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None
