"""Turns the JSON that the tools' Avro libraries print into a value for Schema.encode().

They differ from Avro's JSON encoding, and from each other. A union's branch may have its full name, its short name,
its logical type or no name. A logical type may be raw or converted.
"""

import re
from base64 import b64decode
from decimal import Decimal
from fractions import Fraction
from typing import Any, NamedTuple

from pykbroker.text.json_text import Number
from pykbroker.workbench.schemas.avro.logical import family
from pykbroker.workbench.schemas.avro.model import Collection, Named, Node, RecordSchema, Union, describe
from pykbroker.workbench.schemas.avro.paths import within
from pykbroker.workbench.schemas.avro.scalars import Form, mismatch, scalar_encoder, show
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.serde.dumps.long_numbers import QUOTED

_FRACTION = re.compile(r"-?[0-9]{1,100}(?:/[1-9][0-9]{0,99})?")


class Dialect(NamedTuple):
    """A tool's conventions for Avro as JSON, which cannot be detected from the JSON itself."""

    omits_nulls: bool = False
    quotes_long_numbers: bool = False
    has_go_types: bool = False  # bytes are base64, a fixed is a list of numbers, and a decimal is a fraction

    def value(self, node: Node, shown: Any) -> Any:
        """Returns the value, with the name of each union's branch. Raises DataError, RecursionError."""
        if isinstance(node, Union):
            branch, inner = _named_branch(node, shown) or (self._only_branch(node, shown), shown)
            return branch.label, self.value(branch, inner)
        if isinstance(node, RecordSchema) and isinstance(shown, dict):
            if self.omits_nulls:
                shown = {name: None for name, field in node.fields.items() if _is_nullable(field.type)} | shown
            # The encoder reports a member that is no field.
            fields = (field for field in node.fields.values() if field.name in shown)
            return shown | {field.name: self._part(field.name, field.type, shown[field.name]) for field in fields}
        if isinstance(node, Collection) and isinstance(shown, dict):
            return {key: self._part(key, node.item, item) for key, item in shown.items()}
        if isinstance(node, Collection) and isinstance(shown, list):
            return [self._part(index, node.item, item) for index, item in enumerate(shown)]
        return self._scalar(node, shown)

    def _part(self, step: str | int, node: Node, shown: Any) -> Any:
        try:
            return self.value(node, shown)
        except DataError as error:
            raise within(step, error) from None

    def _scalar(self, node: Node, shown: Any) -> Any:
        is_number = node.kind in ("long", "float", "double") or family(node) == "decimal"
        if not isinstance(shown, str | list):
            return shown
        if isinstance(shown, str) and self.quotes_long_numbers and is_number and QUOTED.fullmatch(shown):
            return int(shown) if shown.lstrip("-").isdigit() else Number(shown)
        if isinstance(shown, str) and family(node) == "date":
            return shown.removesuffix("T00:00:00Z")
        if node.kind not in ("bytes", "fixed") or family(node) == "uuid":
            return shown
        try:
            if self.has_go_types:
                return _of_go(node, shown)
            return shown.encode("latin-1") if isinstance(shown, str) else shown
        except (TypeError, ValueError):
            raise mismatch(node, shown) from None

    def _only_branch(self, union: Union, shown: Any) -> Node:
        """Returns the branch of a value that does not name it."""
        branches = [branch for branch in union.branches if (branch.kind == "null") == (shown is None)]
        if len(branches) > 1:
            branches = [branch for branch in branches if self._may_fit(branch, shown)]
        if len(branches) != 1:
            raise DataError(
                f"{show(shown)} fits {'several branches' if branches else 'no branch'} of {describe(union)}"
            )
        return branches[0]

    def _may_fit(self, node: Node, shown: Any) -> bool:
        """Looks only at the top level of the value, so that nested unions take linear time."""
        if isinstance(node, RecordSchema):
            return isinstance(shown, dict) and shown.keys() == node.fields.keys()
        if isinstance(node, Collection):
            return isinstance(shown, dict if node.kind == "map" else list)
        try:
            scalar_encoder(node, Form.VALUE)(self._scalar(node, shown))
        except DataError:
            return False
        return True


def _named_branch(union: Union, shown: Any) -> tuple[Node, Any] | None:
    if not (isinstance(shown, dict) and len(shown) == 1):
        return None
    ((label, inner),) = shown.items()
    if label in union.positions:
        branches = [union.branches[union.positions[label]]]
    else:
        branches = [branch for branch in union.branches if label in _other_labels(branch)]
    # Without a name for the branch, a record may have a field of its own name, and a map may have the key "map".
    if len(branches) != 1 or (branches[0].kind in ("record", "map") and not isinstance(inner, dict)):
        return None
    return branches[0], inner


def _other_labels(branch: Node) -> list[str]:
    labels = [branch.name] if isinstance(branch, Named) else []
    return [*labels, f"{branch.kind}.{branch.logical.name}"] if branch.logical else labels


def _is_nullable(node: Node) -> bool:
    return isinstance(node, Union) and "null" in node.positions


def _of_go(node: Node, shown: Any) -> bytes | Decimal:
    """Returns a value of bytes or fixed. Raises TypeError, ValueError."""
    if not (node.logical and family(node) == "decimal"):
        return bytes(shown) if node.kind == "fixed" else b64decode(shown, validate=True)
    if not _FRACTION.fullmatch(shown) or (unscaled := Fraction(shown) * 10**node.logical.scale).denominator != 1:
        raise ValueError(shown)
    return Decimal(f"{unscaled}e-{node.logical.scale}")
