"""Reads and writes the part of ASN.1 that certificates and key stores need: DER, and BER's indefinite lengths."""

from collections.abc import Iterator
from typing import Final, NamedTuple

BOOLEAN: Final = 0x01
INTEGER: Final = 0x02
OCTET_STRING: Final = 0x04
SEQUENCE: Final = 0x30
_OBJECT_IDENTIFIER: Final = 0x06
_CONSTRUCTED: Final = 0x20
_INDEFINITE: Final = 0x80
_MAX_OID_BYTES: Final = 128


class Element(NamedTuple):
    """One value. `encoded` includes its tag and length."""

    tag: int
    content: bytes
    encoded: bytes

    def children(self) -> list[Element]:
        """Returns the elements in the content. Raises ValueError."""
        return list(elements(self.content))

    def only_child(self) -> Element:
        """Returns the single element in the content. Raises ValueError."""
        (child,) = elements(self.content)
        return child

    def octets(self) -> bytes:
        """Returns the bytes of an octet string, which BER may split into pieces."""
        return b"".join(piece.content for piece in self.children()) if self.tag & _CONSTRUCTED else self.content


def elements(data: bytes) -> Iterator[Element]:
    """Yields the consecutive elements in `data`. Raises ValueError."""
    start = 0
    while start < len(data):
        position, length = _header(data, start)
        content_end = _end_of_contents(data, position) if length is None else position + length
        end = content_end + 2 if length is None else content_end
        if end > len(data):
            raise ValueError(f"the DER element at {start} is truncated")
        yield Element(data[start], data[position:content_end], data[start:end])
        start = end


def _header(data: bytes, start: int) -> tuple[int, int | None]:
    """Returns where the content starts, and its length unless that is indefinite."""
    if start + 2 > len(data):
        raise ValueError(f"the DER element at {start} is truncated")
    position, length = start + 2, data[start + 1]
    if length < _INDEFINITE:
        return position, length
    size = length - _INDEFINITE
    return position + size, int.from_bytes(data[position : position + size]) if size else None


def _end_of_contents(data: bytes, position: int) -> int:
    """Returns the position of the two zero bytes that end a content of indefinite length."""
    depth = 1
    while depth:
        if data[position : position + 2] == b"\0\0":
            depth, position = depth - 1, position + 2
            continue
        position, length = _header(data, position)
        if length is None:
            depth += 1
        else:
            position += length
    return position - 2


def sequence(data: bytes) -> list[Element]:
    """Returns the children of the sequence at the start of `data`. Raises ValueError."""
    first = next(elements(data), None)
    if first is None or first.tag != SEQUENCE:
        raise ValueError("expected a DER sequence")
    return first.children()


def object_identifier(content: bytes) -> str:
    """Returns the dotted form, such as `2.5.4.3`. Raises ValueError."""
    if not 0 < len(content) <= _MAX_OID_BYTES or content[-1] & 0x80:
        raise ValueError("invalid object identifier")
    numbers: list[int] = []
    number = 0
    for byte in content:
        number = number << 7 | byte & 0x7F
        if not byte & 0x80:
            numbers.append(number)
            number = 0
    first = min(numbers[0] // 40, 2)
    return ".".join(map(str, (first, numbers[0] - 40 * first, *numbers[1:])))


def algorithm(identifier: Element) -> tuple[str, Element]:
    """Returns the OID and the parameters of an AlgorithmIdentifier. Absent parameters are an empty element."""
    oid, *parameters = identifier.children()
    return object_identifier(oid.content), parameters[0] if parameters else Element(0, b"", b"")


def encode(tag: int, *parts: bytes) -> bytes:
    """Returns the DER element whose content is `parts`."""
    content = b"".join(parts)
    if len(content) < _INDEFINITE:
        return bytes((tag, len(content))) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8)
    return bytes((tag, _INDEFINITE + len(length))) + length + content


def encode_oid(dotted: str) -> bytes:
    """Returns the DER element of an object identifier."""
    first, second, *rest = map(int, dotted.split("."))
    content = bytearray()
    for number in (40 * first + second, *rest):
        for shift in range(max(number.bit_length() - 1, 0) // 7 * 7, -1, -7):
            content.append(number >> shift & 0x7F | (0x80 if shift else 0))
    return encode(_OBJECT_IDENTIFIER, bytes(content))
