"""Decodes Protobuf into the values of schemas/typed.py."""

from decimal import Decimal
from typing import Any, Final

from pykbroker.workbench.schemas.floats import nearest_float
from pykbroker.workbench.schemas.protobuf.decoder import Converter, Decoder
from pykbroker.workbench.schemas.protobuf.special_types import json_key, to_json
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message
from pykbroker.workbench.schemas.protobuf.wire import Budget
from pykbroker.workbench.schemas.typed import Binary, Branch, ExactNumber, Fields, Float32, Symbol, Time, TimeKind

_TIME_KINDS: Final = {"Timestamp": TimeKind.INSTANT, "Duration": TimeKind.DURATION}


class TypedDecoder(Decoder):
    PRESENTS_ALL_MESSAGES = True

    def _converter(self, field: Field) -> Converter:
        convert, target = super()._converter(field), field.target
        if isinstance(target, Enum):
            return lambda payload: _symbol(target, convert(payload))
        if field.type_name == "float":
            return lambda payload: Float32(to_json(value := convert(payload)), nearest_float(value))
        return convert

    def _present(self, message: Message, form: str, fields: dict[str, Any], budget: Budget, depth: int) -> Any:
        value = super()._present(message, form, fields, budget, depth)
        if value is fields:
            return _with_implied_names(message, Fields(_typed(fields)))
        if form in _TIME_KINDS:
            return Time(to_json(value), _TIME_KINDS[form], fields["seconds"] * 10**9 + fields["nanos"])
        return _typed(value)


def _symbol(enum: Enum, value: Any) -> Symbol | None:
    return None if value is None else Symbol(value, enum.numbers.get(value, value), enum.numbers, is_numbered=True)


def _typed(value: Any) -> Any:
    """Converts bytes, decimals and map keys, which the special forms still need in their plain types."""
    if type(value) is dict:
        return {json_key(key): _typed(member) for key, member in value.items()}
    if isinstance(value, list):
        return [_typed(item) for item in value]
    if isinstance(value, bytes):
        return Binary(to_json(value), value)
    return ExactNumber(to_json(value), value) if isinstance(value, Decimal) else value


def _with_implied_names(message: Message, fields: Fields) -> Fields:
    fields.implied = {name: fields.get(field.key) for name, field in message.by_name.items() if name not in fields}
    for oneof in message.oneofs:
        chosen = [Branch((field.name,), fields[field.key]) for field in oneof.fields if field.key in fields]
        fields.implied[oneof.name] = chosen[0] if chosen else None
    return fields
