"""Formats a certificate's subject as Java does, and maps it to a principal with ssl.principal.mapping.rules."""

import os
import re
from functools import cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pykbroker.broker.security.tls.der import elements, object_identifier

if TYPE_CHECKING:
    import regex

_KEYWORDS: Final = {
    "2.5.4.3": "CN",
    "2.5.4.6": "C",
    "2.5.4.7": "L",
    "2.5.4.8": "ST",
    "2.5.4.9": "STREET",
    "2.5.4.10": "O",
    "2.5.4.11": "OU",
    "0.9.2342.19200300.100.1.1": "UID",
    "0.9.2342.19200300.100.1.25": "DC",
}
# The encodings of strings that RFC 2253 shows as text.
_TEXTS: Final = {0x0C: "utf-8", 0x13: "ascii", 0x14: "latin-1", 0x16: "ascii", 0x1C: "utf-32-be", 0x1E: "utf-16-be"}
_RULE: Final = r"DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?)"


def rfc2253(name: bytes) -> str:
    """Formats a DER-encoded Name, last RDN first, such as `CN=bob,O=Works` (X500Principal.getName)."""
    (sequence,) = elements(name)
    parts = []
    for relative in elements(sequence.content):
        pairs = []
        for pair in elements(relative.content):
            kind, value = elements(pair.content)
            pairs.append(_attribute(object_identifier(kind.content), value.tag, value.content, value.encoded))
        parts.append("+".join(pairs))
    return ",".join(reversed(parts))


def _attribute(oid: str, tag: int, content: bytes, encoded: bytes) -> str:
    keyword, encoding = _KEYWORDS.get(oid), _TEXTS.get(tag)
    if keyword is None or encoding is None:
        return f"{keyword or oid}=#{encoded.hex()}"
    return f"{keyword}={_escaped(content.decode(encoding, 'replace'))}"


def _escaped(text: str) -> str:
    inner = re.sub(r'([,=+<>#;"\\])', r"\\\1", text).replace("\0", "\\00")
    leading = len(inner) - len(inner.lstrip(" "))
    trailing = len(inner) - len(inner.rstrip(" ")) if leading < len(inner) else 0
    return "\\ " * leading + inner[leading : len(inner) - trailing] + "\\ " * trailing


class Rule(NamedTuple):
    """A mapping rule, RULE:pattern/replacement/[LU]. A `pattern` of None is DEFAULT, which keeps the name unchanged."""

    pattern: regex.Pattern[str] | re.Pattern[str] | None = None
    replacement: str = ""
    letter_case: str = ""
    timeout: float | None = None  # of one search, in seconds of CPU time (on Windows, of wall time)

    def apply(self, name: str) -> str | None:
        """Returns the mapped name, or None if the pattern does not match all of `name`.

        Raises ValueError or TimeoutError. The searches keep the GIL, so that other threads do not use up their time.
        """
        if self.pattern is None:
            return name
        has_timeout = not isinstance(self.pattern, re.Pattern)
        limits: dict[str, Any] = {"concurrent": False, "timeout": self.timeout} if has_timeout else {}
        if self.pattern.fullmatch(name, **limits) is None:
            return None
        # Replace all matches, including an empty match at the end, as Kafka does with Java's replaceAll().
        result, copied, position = "", 0, 0
        while position <= len(name) and (match := self.pattern.search(name, position, **limits)):
            result += name[copied : match.start()] + _fill(self.replacement, match)
            copied, position = match.end(), match.end() + (not match[0])
        result += name[copied:]
        return result.lower() if self.letter_case == "L" else result.upper() if self.letter_case == "U" else result


@cache
def parse_rules(text: str) -> tuple[Rule, ...]:
    """Parses ssl.principal.mapping.rules. Raises ValueError for a malformed rule."""
    rules = []
    rest = text.strip().lstrip(", ") or "DEFAULT"
    while rest:
        match = re.match(rf"\s*(?:{_RULE})\s*(?:,[\s,]*|$)", rest)
        if match is None:
            raise ValueError(f"{rest} is neither DEFAULT nor RULE:pattern/replacement/[LU]")
        if match[1] is None:
            rules.append(Rule())
        else:
            timeout = _timeout()
            try:
                rules.append(Rule(_compile(match[1]), match[2], match[3], timeout))
            except ValueError as error:
                raise ValueError(f"cannot use the regular expression {match[1]}: {error}") from None
        rest = rest[match.end() :]
    return tuple(rules)


def _timeout() -> float | None:
    """Returns None by default, because Kafka has no limit."""
    if not (text := os.environ.get("PYKBROKER_PRINCIPAL_RULE_SECONDS", "").strip()):
        return None
    if not re.fullmatch(r"[0-9]{1,6}(\.[0-9]+)?", text) or not float(text):
        raise ValueError(f"PYKBROKER_PRINCIPAL_RULE_SECONDS must be a positive number such as 2 or 0.5, not {text!r}")
    return float(text)


def _compile(pattern: str) -> regex.Pattern[str] | re.Pattern[str]:
    from pykbroker.text.regex.java import TooLarge, compile_java, compile_large

    try:
        return compile_java(pattern)
    except TooLarge:
        return compile_large(pattern)


def principal_of(name: str, rules: str) -> str:
    """Returns the `User:…` principal from the first matching rule. Raises ValueError if none matches in time."""
    for number, rule in enumerate(parse_rules(rules), 1):
        try:
            if (mapped := rule.apply(name)) is not None:
                return f"User:{mapped}"
        except TimeoutError:
            raise ValueError(
                f"rule {number} of ssl.principal.mapping.rules timed out on {name}: simplify its repetitions"
            ) from None
    raise ValueError(f"no rule of ssl.principal.mapping.rules applies to {name}")


def _fill(replacement: str, match: regex.Match[str] | re.Match[str]) -> str:
    """Expands Java's replacement text: `$1`, `${name}` and backslash escapes. Raises ValueError where Java throws."""

    def expand(placeholder: re.Match[str]) -> str:
        escaped, digits, name = placeholder.groups()
        if escaped:
            return escaped
        if name in match.re.groupindex:
            return match[name] or ""
        number = digits or ""
        while number and int(number) > match.re.groups:
            number = number[:-1]
        if number:
            return (match[int(number)] or "") + digits[len(number) :]
        if digits and match.re.groups:
            return placeholder[0]  # Kafka keeps a reference to a nonexistent group as literal text
        raise ValueError(
            f"ssl.principal.mapping.rules: {placeholder[0]} in {replacement} does not refer to a capture group; "
            "write a literal dollar sign as \\$"
        )

    return re.sub(r"\\(.)|\$(?:([0-9]+)|\{(\w*)\})?", expand, replacement)
