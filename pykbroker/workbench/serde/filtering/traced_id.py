"""The readings of an id: as a word in a text, as a number, as a time, and as binary data."""

import binascii
import re
from contextlib import suppress
from decimal import Decimal
from typing import Final
from uuid import UUID

from pykbroker.workbench.serde.filtering.literal import time_of, uuid_of

NUMBER_SIZES: Final = (4, 8)  # Java's Integer and Long
_NUMBER: Final = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?")  # 007 and 12e4 are codes
_LETTER: Final = re.compile(r"[^\W\d_]")
_PUNCTUATION: Final = re.compile(r"(?:(?<!\s)\s++)?([\[\]{},:])\s*+")


class TracedId:
    """An id without its outer spaces. Raises ValueError.

    `integer` is `number`, if that fits 64 bits. `binaries` are the keys, headers and fields of bytes that are the id.
    `base64` has the bytes of a field that is shown as the id.
    """

    def __init__(self, text: str) -> None:
        if not (isinstance(text, str) and text.strip()):
            raise ValueError(f"the id must be a string that is not empty, but is {text!r}")
        self.text = text = text.strip()
        self.is_digits = text.isascii() and text.isdigit()
        self.number = number = Decimal(text) if _NUMBER.fullmatch(text) else None
        is_integer = number is not None and -(2**63) <= number < 2**64 and number == int(number)
        self.integer = int(number or 0) if is_integer else None
        self.time, self.uuid = time_of(text), uuid_of(text)
        self.binaries = {self.uuid, UUID(bytes=self.uuid).bytes_le} if self.uuid else set()  # Java's and .NET's order
        for size in NUMBER_SIZES:
            if self.integer is not None and -(256**size) <= 2 * self.integer < 256**size:
                self.binaries.add(self.integer.to_bytes(size, signed=True))
        self.base64 = None
        with suppress(ValueError):  # most ids are not base64
            self.base64 = binascii.a2b_base64(text, strict_mode=True)
        self.is_json = '"' in text  # it may be a piece of JSON, such as "id": 4
        self._whole, self._word = re.compile(re.escape(text), re.IGNORECASE), _word_pattern(text)
        self._word_in_json = _word_pattern(_PUNCTUATION.sub(r"\1", text))

    def equals(self, text: str) -> bool:
        return self._whole.fullmatch(text.strip()) is not None

    def is_word_in(self, text: str) -> bool:
        if not self._word.search(text):
            return False
        # Otherwise 2026 would be in every date, and 4 in 4.5.
        return not self.is_digits or self.equals(text) or bool(_LETTER.search(text) and not time_of(text.strip()))

    def is_piece_of_json(self, text: str) -> bool:
        """Returns whether the id is a word in JSON, whatever the spaces around its punctuation."""
        return self._word_in_json.search(_PUNCTUATION.sub(r"\1", text)) is not None


def _word_pattern(text: str) -> re.Pattern[str]:
    # A browser shows any white space as one space.
    words = r"\s+".join(map(re.escape, text.split()))
    return re.compile(rf"(?<![A-Za-z0-9])(?i:{words})(?![A-Za-z0-9])")
