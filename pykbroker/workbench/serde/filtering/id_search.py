"""Rules out from stored bytes, such as a whole batch, that any record has an id. Parses nothing.

A decoder also shows what is not stored, such as an enum's symbol, or is stored in a way that only the schema knows,
such as a decimal. IdSearch.add_schemas() covers that.
"""

import re
import struct
from collections.abc import Collection, Iterable
from typing import Final

from pykbroker.workbench.schemas.protobuf.well_known_texts import TEXTS as BUILT_IN_IMPORTS
from pykbroker.workbench.serde.filtering.byte_search import ByteSearch
from pykbroker.workbench.serde.filtering.literal import duration_of
from pykbroker.workbench.serde.filtering.traced_id import TracedId
from pykbroker.workbench.serde.framing import Headers
from pykbroker.workbench.serde.record import name_bytes

_ANY_DATA: Final = b""  # the sign that all data has
_CONSTANTS: Final = ("true", "false", "null", "nan", "infinity", "-infinity")
_NAME: Final = re.compile(r"\w+", re.ASCII)
_SCALE: Final = re.compile(r'"scale"\s*:\s*"?([0-9]+)')
_MAX_SCALE: Final = 1200  # the decoder converts no decimal with a larger one
_SPELT_DIFFERENTLY: Final = re.compile(r"[\s\\/\b]")
_JSON_SYNTAX: Final = re.compile(r'\\(?:u....|.)?|[\s/\b"\[\]{},:]')
_SMALLEST_WITH_EXPONENT: Final = 10**7  # Java writes this double as 1.0E7
_SHORT_PIECE: Final = 4  # characters


class IdSearch:
    """Looks for every encoding of an id. `signs` are the further bytes that the schemas require.

    If `needs_schemas`, call add_schemas() first, or pass the `signs` of a search that has them.
    """

    def __init__(self, traced: TracedId, signs: Collection[bytes] = ()) -> None:
        text, number = traced.text, traced.number
        if number is not None:  # 12.50 is also stored as 12.5
            text = text.rstrip("0").rstrip(".") if "." in text else text
        piece = max((_JSON_SYNTAX if traced.is_json else _SPELT_DIFFERENTLY).split(text), key=len)
        in_ascii = max(re.split(r"[^\0-\x7f]", piece), key=len)
        piece = in_ascii if len(in_ascii) >= _SHORT_PIECE else piece
        self._has_case = piece.lower() != piece.upper()
        self._text = ByteSearch(piece, is_for_lower_case=self._has_case)
        self._other_letters = None if piece.isascii() else re.compile(b"".join(map(_spellings, piece)))
        # Both byte orders of a UUID have the same second half.
        self._forms = [*filter(None, [traced.uuid and traced.uuid[8:], traced.base64])]
        if number is not None and abs(number) >= _SMALLEST_WITH_EXPONENT:
            digits = "".join(map(str, number.as_tuple().digits))
            self._forms.append(f"{digits[0]}.{digits[1:].rstrip('0') or 0}".encode())
        self._whole = ByteSearch(traced.text)
        self._id, self.signs = traced, (_ANY_DATA,) if _needs_decoding(traced) else tuple(signs)
        self.needs_schemas = not self.signs and (traced.integer is not None or bool(_NAME.fullmatch(text)))
        is_small = traced.is_digits and (number or 0) < _SMALLEST_WITH_EXPONENT
        self._digits = re.compile(rf"{text}(?<![A-Za-z0-9]{text})(?![A-Za-z0-9])".encode()) if is_small else None

    def add_schemas(self, texts: Iterable[str] | None) -> None:
        """Takes all schemas that the data may have. None means that they are unknown."""
        self.signs = (_ANY_DATA,) if texts is None else _signs_of(self._id, texts)

    def may_be_in(self, data: bytes) -> bool:
        """Returns False only if no key, value or header that is stored in `data` has the id."""
        return self._has_bytes(data) or any(map(data.__contains__, self.signs))

    def may_be_in_record(self, key: bytes | None, value: bytes | None, headers: Headers) -> bool:
        parts = [key, value, *(part for name, content in headers for part in (name_bytes(name), content))]
        return any(self.may_be_in_part(part) for part in parts if part is not None)

    def may_be_in_part(self, data: bytes) -> bool:
        """Works like may_be_in(), for one key, value or header."""
        if not (data.startswith(b'{"') and data.endswith(b"}")):
            return self.may_be_in(data)
        if self._digits and b"\\" not in data:  # most JSON has the bytes of a small number somewhere
            return self._digits.search(data) is not None
        return self._has_bytes(data)  # JSON stores all that it shows

    def _has_bytes(self, data: bytes) -> bool:
        """Returns whether `data` has an encoding of the id that needs no schema."""
        if self._text.may_be_in(data.lower() if self._has_case else data) or any(map(data.__contains__, self._forms)):
            return True
        return self._other_letters is not None and self._other_letters.search(data) is not None

    def may_be_hidden_in(self, data: bytes, *, is_strict: bool = False) -> bool:
        """Returns whether undecodable data has an encoding of the whole id. If `is_strict`, a short one is chance.

        Only a UUID counts in another letter case, because a short word is often a part of another.
        """
        test = self._whole.is_likely_in if is_strict else self._whole.may_be_in
        if self._id.uuid is None:
            return test(data)
        return any(map(data.__contains__, self._id.binaries)) or self._id.text.lower().encode() in data.lower()


def _signs_of(traced: TracedId, schemas: Iterable[str]) -> tuple[bytes, ...]:
    """Returns further bytes, of which data has one if it shows the id only because of one of these schemas' texts."""
    texts = "\n".join(schemas)
    texts = "\n".join([texts, *(text for path, text in BUILT_IN_IMPORTS.items() if path in texts)]).lower()
    if traced.is_digits:  # no name starts with a digit
        is_name = re.search(rf"_{traced.text}(?![a-z0-9])", texts) is not None
    else:  # Protobuf's JSON names have no underscores
        is_name = bool(_NAME.fullmatch(traced.text)) and traced.text.lower().replace("_", "") in texts.replace("_", "")
    number = traced.integer
    if is_name or (number is not None and "type.decimal" in texts):  # each of these decimals has its own scale
        return (_ANY_DATA,)
    if number is None:
        return ()
    signs = {struct.pack(layout, number) for name, layout in (("float", "<f"), ("double", "<d")) if name in texts}
    for scale in {"0", *_SCALE.findall(texts)} if "decimal" in texts else ():
        unscaled = number * 10 ** int(min(float(scale), _MAX_SCALE))
        signs.add(unscaled.to_bytes(max(unscaled, ~unscaled).bit_length() // 8 + 1, signed=True))
    return tuple(sorted(signs))


def _needs_decoding(traced: TracedId) -> bool:
    """Returns whether a decoder can show the id for data that has none of its encodings, with almost any schema."""
    is_fraction = traced.number is not None and traced.integer is None and not traced.uuid
    is_time = traced.time is not None or (traced.text.endswith("s") and duration_of(traced.text) is not None)
    return is_fraction or is_time or traced.is_json or traced.integer == 0 or traced.text.lower() in _CONSTANTS


def _spellings(char: str) -> bytes:
    """Returns a pattern for a character in any case, in UTF-8, or in Latin-1 as in Avro's bytes."""
    cases = {char, char.lower(), char.upper(), char.upper().lower()}
    forms = {case.encode(encoding, "ignore") for case in cases for encoding in ("utf-8", "latin-1")}
    return b"(?:%b)" % b"|".join(map(re.escape, sorted(forms - {b""})))
