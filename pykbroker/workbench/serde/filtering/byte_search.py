"""Rules out from stored bytes, such as a whole batch, that any record has a given string or integer. Parses nothing.

It does not cover what a decoder makes up: enum symbols, defaults, and the text of times, decimals and base64.
"""

import re
from typing import Final

_INTEGER: Final = re.compile(r"0|-?[1-9][0-9]{0,19}")
_UUID: Final = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_HAS_SHORT_ESCAPE: Final = re.compile(r'["\\/\b\f\n\r\t]')
# JSON inside a string may escape the characters of an escape.
_IN_ESCAPES: Final = "\\u0123456789abcdefABCDEF"
_COMPRESSED_AVRO: Final = b"\x14avro.codec"  # in the header of a container file
_RARE_BYTES: Final = 4  # fewer bytes, not counting the padding of a number, occur in much binary data by chance


class ByteSearch:
    """Looks for every encoding of `text`. `number` and `uuid` are its other meanings, if it has them.

    With `is_for_lower_case`, it is given data after bytes.lower(), and finds the text in any case of ASCII.
    `other_form` is a further encoding to look for.
    """

    def __init__(self, text: str, *, is_for_lower_case: bool = False, other_form: bytes = b"") -> None:
        plain = max(_HAS_SHORT_ESCAPE.split(text), key=len)
        escaped = plain + plain.swapcase() * is_for_lower_case + _IN_ESCAPES
        units = {unit for char in escaped for unit in char.encode("utf-16-be").hex(" ", 2).split()}
        self._escape = re.compile(rf"\\u(?i:{'|'.join(sorted(units))})".encode())
        self.number = int(text) if _INTEGER.fullmatch(text) and -(2**63) <= int(text) < 2**64 else None
        self.uuid = bytes.fromhex(text.replace("-", "")) if _UUID.fullmatch(text) else None
        forms = [plain.encode(), *_binary_forms(self.number), *filter(None, [self.uuid, other_form])]
        forms = [form.lower() for form in forms] if is_for_lower_case else forms
        self._forms = tuple(dict.fromkeys([*forms, _COMPRESSED_AVRO]))
        self._rare_forms = [form for form in forms if len(form.strip(b"\0\xff")) >= _RARE_BYTES]

    def may_be_in(self, data: bytes) -> bool:
        """Returns False only if no key, header or field that is stored in `data` is the text, or has it as a word."""
        return any(map(data.__contains__, self._forms)) or (b"\\" in data and self._escape.search(data) is not None)

    def is_likely_in(self, data: bytes) -> bool:
        """Returns whether `data` has an encoding of the text that is too long to be there by chance."""
        return any(map(data.__contains__, self._rare_forms))


def _binary_forms(number: int | None) -> list[bytes]:
    if number is None:
        return []
    low = (number % 2**32).to_bytes(4)  # big-endian in Java's Long and Integer, little-endian in Protobuf's fixed types
    return [_varint((number << 1 ^ number >> 63) % 2**64), _varint(number % 2**64), low, low[::-1]]


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)
