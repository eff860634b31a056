"""Chooses the encoders of values and keys, for all front ends.

A part is encoded with the schema that the user names, or else with the project's schema, or else with its type.
"""

from typing import TYPE_CHECKING, NamedTuple, Protocol, TypeAlias

from pykbroker.text import words
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.serde.data_types import DataType, TopicTypes, WriteRules
from pykbroker.workbench.serde.options import FrontEnd, ReadOptions

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder

Encoders: TypeAlias = "tuple[Encoder | None, Encoder | None]"  # for the values and for the keys


class OptionError(ValueError):
    """The user's options do not fit each other, or the schema."""


class Choice(NamedTuple):
    """The user's options for the values or for the keys. `schema` is a subject or an id.

    With `skips_declared`, the project's schema is not the default. With `is_raw`, no type applies either.
    """

    schema: str | int | None = None
    message: str | None = None
    skips_declared: bool = False
    is_raw: bool = False


_DECLARED = Choice()


class SchemaSource(Protocol):
    """Looks up the schemas for one topic. The methods raise ValueError, or the front end's own error."""

    def registered(self, schema: str | int) -> Encoder:
        """Returns the encoder of a subject's latest schema, or of the schema with an id."""

    def typed(self, *, values: bool, keys: bool) -> Encoders:
        """Returns the encoders of the types of the requested parts."""


def type_encoders(types: TopicTypes, *, values: bool, keys: bool) -> Encoders:
    """Returns the encoders of the requested parts. It may import modules. Raises SchemaError."""
    return _of_type(types.value if values else None), _of_type(types.key if keys else None)


def _of_type(declared: DataType | None) -> Encoder | None:
    if declared is None:
        return None
    from pykbroker.workbench.serde.schema_records import Encoder

    return Encoder.of_type(declared)


def encoders_for_rows(
    source: SchemaSource, rules: WriteRules, values: Choice, keys: Choice, options: ReadOptions, *, has_keys: bool
) -> Encoders:
    """Returns the encoders for a file that `produce` reads. Raises OptionError, and the errors of `source`."""
    name = options.name
    if not has_keys:
        if keys.schema is not None:
            raise OptionError(f"{name('key_schema')} needs {name('key')}: name the field or column that has the key")
        keys = keys._replace(is_raw=True)
    chosen = _chosen(source, rules, values, keys, options.front_end)
    for encoder, option in zip(chosen, ("message", "key_message"), strict=True):
        try:
            if encoder and not encoder.codec:
                encoder.schema.require_message(encoder.message, name(option))
        except ValueError as error:
            raise OptionError(f"{words.name(encoder.subject if encoder else '')}: {error}") from None
    try:
        if not any(chosen):
            options.reject_cell_options()
    except ValueError as error:
        raise OptionError(str(error)) from None
    if options.columns and not chosen[0]:
        raise OptionError(f"{name('columns')} needs {name('schema')}: without one, cells stay text")
    return chosen


def encoders_for_records(
    source: SchemaSource, rules: WriteRules, front_end: FrontEnd, values: Choice = _DECLARED, keys: Choice = _DECLARED
) -> Encoders:
    """Returns the encoders for the decoded values of a dump, or for records that were written by hand."""
    chosen = _chosen(source, rules, values, keys, front_end)
    for encoder, prefix in zip(chosen, ("", "key_"), strict=True):
        if encoder and not encoder.codec:
            option = f"`{prefix}message` of an upload, or with `{prefix}schema` of a project's `records`,"
            encoder.schema.require_message(encoder.message, option)
    return chosen


def subject_for(value: object, named: str | None, declared: str | None) -> str | None:
    """Returns the subject that encodes a key or value of the kit's produce(), if any.

    The project's subject does not apply to text and bytes, because tests send bad records on purpose.
    """
    if named is not None:
        return None if value is None else named
    return None if isinstance(value, str | bytes | bytearray | memoryview | None) else declared


def encode_given(encoder: Encoder, value: object, role: str) -> bytes:
    """Encodes a key or value of the kit's produce(). `role` is "key" or "value", for the message. Raises DataError."""
    try:
        return encoder.encode(value)
    except DataError as error:
        if not encoder.is_default:
            raise
        problem = words.ended(f"the {role} does not fit the project's schema {words.name(encoder.subject)}: {error}")
        raise DataError(f"{problem} To write it without the schema, pass text or bytes") from None


def _chosen(source: SchemaSource, rules: WriteRules, values: Choice, keys: Choice, front_end: FrontEnd) -> Encoders:
    for_values = _registered(source, values, Choice(rules.schema, rules.message), front_end, "")
    for_keys = _registered(source, keys, Choice(rules.key_schema, rules.key_message), front_end, "key_")
    needs_values, needs_keys = not (for_values or values.is_raw), not (for_keys or keys.is_raw)
    typed = source.typed(values=needs_values, keys=needs_keys) if needs_values or needs_keys else (None, None)
    return for_values or typed[0], for_keys or typed[1]


def _registered(
    source: SchemaSource, choice: Choice, declared: Choice, front_end: FrontEnd, prefix: str
) -> Encoder | None:
    option, is_default = front_end.name(f"{prefix}message"), choice.schema is None
    schema = (None if choice.skips_declared or choice.is_raw else declared.schema) if is_default else choice.schema
    if schema is None:
        if choice.message is not None:
            raise OptionError(f"{option} needs {front_end.name(f'{prefix}schema')}")
        return None
    from pykbroker.workbench.schemas.base import PROTOBUF

    encoder = source.registered(schema)
    if choice.message is not None and encoder.schema.TYPE != PROTOBUF:
        raise OptionError(f"{option} is for Protobuf, and {words.name(encoder.subject)} is {encoder.schema.TYPE}")
    message = choice.message or (declared.message if schema == declared.schema else None)
    return encoder._replace(message=message, is_default=is_default)
