"""Finds the changes that Confluent's rules allow, but that lose or distort data."""

from collections.abc import Iterator
from itertools import islice

from pykbroker.workbench.schemas.protobuf import checks, options, wire
from pykbroker.workbench.schemas.protobuf.compatibility import MAX_PROBLEMS, Comparison, is_same_family
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, File, Message


def find(new: File, old: File) -> list[str]:
    """Returns a sentence for each such change from `old` to `new`."""
    return list(islice(_warnings(new, old), MAX_PROBLEMS))


def _warnings(new: File, old: File) -> Iterator[str]:
    enums: dict[tuple[Enum, Enum], None] = {}
    for message, previous in Comparison(new, old).pairs:
        yield from _numbers(message, previous)
        for number, field in message.by_number.items():
            if earlier := previous.by_number.get(number):
                name = f"{message.local_name}.{field.name}"
                yield from _labels(name, field, earlier)
                pairs = [(field, earlier)]
                if field.entry and earlier.entry:
                    pairs = list(zip(field.entry.by_number.values(), earlier.entry.by_number.values(), strict=True))
                for after, before in pairs:
                    yield from _types(name, after, before)
                    if isinstance(after.target, Enum) and isinstance(before.target, Enum):
                        enums[after.target, before.target] = None
    for enum, earlier_enum in enums:
        yield from _enum_values(enum, earlier_enum)


def _numbers(message: Message, previous: Message) -> Iterator[str]:
    numbers = {field.name: field.number for field in previous.fields}
    names = {field.name for field in message.fields}
    reserved = checks.reserved_numbers(previous)
    for field in message.fields:
        subject, earlier = f"The field {message.local_name}.{field.name}", previous.by_number.get(field.number)
        if numbers.get(field.name, field.number) != field.number:
            effect = (
                f"the old values of {earlier.name} are read as {field.name}" if earlier else "its old values are lost"
            )
            yield f"{subject} moved from number {numbers[field.name]} to {field.number}, so {effect}."
        elif earlier and earlier.name != field.name:
            is_renamed = earlier.name not in names and earlier.describe_type() == field.describe_type()
            yield (
                f"{subject} has the number {field.number}, which {earlier.name} had, so the old values of "
                f"{earlier.name} are read as {field.name}." + (" That is harmless if it was only renamed." * is_renamed)
            )
        elif field.number in reserved:
            yield f"{subject} reuses the reserved number {field.number}, so it can get the values of a removed field."


def _labels(name: str, field: Field, earlier: Field) -> Iterator[str]:
    if field.is_required and not earlier.is_required:
        yield f"The field {name} became required, so old records without it cannot be read."
    if earlier.is_repeated and not field.is_repeated:
        effect = "are merged" if isinstance(field.target, Message) else "are lost except for the last"
        yield f"The field {name} is no longer repeated, so its old items {'are lost' if earlier.is_packed else effect}."
    elif field.is_packed and not earlier.is_repeated:
        yield f"The field {name} became a packed list, which readers with the previous schema ignore."
    elif _default(field) != _default(earlier):
        yield f"The default of {name} changed, so old records without the field are read with another value."


def _default(field: Field) -> str:
    """Returns the default in a form that does not depend on its spelling. All zero values are the same."""
    return repr((options.scalar(field, field.default) if field.default else None) or None)


def _types(name: str, field: Field, earlier: Field) -> Iterator[str]:
    if isinstance(field.target, Message) or isinstance(earlier.target, Message) or not is_same_family(field, earlier):
        return
    new, old = wire.scalar_type(field), wire.scalar_type(earlier)
    change = f"The field {name} changed from {earlier.describe_type()} to {field.describe_type()}"
    new_range, old_range = wire.INTEGER_RANGES.get(new, range(2)), wire.INTEGER_RANGES.get(old, range(2))
    if (old, new) == ("bytes", "string"):
        yield f"{change}, so old records whose value is not UTF-8 cannot be read."
    elif old_range.start < new_range.start or old_range.stop > new_range.stop:
        yield f"{change}, so old values outside {new_range.start} to {new_range.stop - 1} are read as other values."
    elif isinstance(field.target, Enum) and field.target.is_closed and not earlier.target:
        yield f"{change}, a closed enum, so old values that it does not list are lost."


def _enum_values(enum: Enum, previous: Enum) -> Iterator[str]:
    for name, number in previous.numbers.items():
        subject = f"The enum value {previous.name}.{name}"
        if enum.numbers.get(name, number) != number:
            now = enum.names.get(number, "an unknown value")
            yield f"{subject} moved from number {number} to {enum.numbers[name]}, so its old records are read as {now}."
        elif enum.is_closed and number not in enum.names:
            yield f"{subject} was removed from a closed enum, so its old records are read without the field."
