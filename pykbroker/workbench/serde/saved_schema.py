"""A schema with its place in a registry, as saved topics and cloned projects store it."""

from typing import Any, NamedTuple, Self

KEY, VALUE = "key", "value"
Place = tuple[str, int]  # a subject and a version
_CONTRACT_FIELDS = ("metadata", "ruleSet")


class SavedSchema(NamedTuple):
    """A version of a subject. `references` are (name, subject, version), and `contract` has its metadata and rules.

    `compatibility` is the subject's level. `used_by` has KEY and VALUE if the saved keys and values have this schema.
    `is_earlier` marks a version that no record has, and that is saved only to complete the history of a subject.
    """

    subject: str
    version: int
    id: int
    guid: str | None
    schema_type: str
    text: str
    references: tuple[tuple[str, str, int], ...] = ()
    contract: tuple[tuple[str, Any], ...] = ()
    is_deleted: bool = False
    compatibility: str | None = None
    used_by: tuple[str, ...] = ()
    is_earlier: bool = False

    @property
    def place(self) -> Place:
        return self.subject, self.version

    def request(self) -> dict[str, Any]:
        """Returns the body of a REST request. It is equal for equal schemas, wherever they are registered."""
        references = [{"name": name, "subject": to, "version": number} for name, to, number in self.references]
        return {"schemaType": self.schema_type, "schema": self.text, "references": references, **dict(self.contract)}

    def to_json(self) -> dict[str, Any]:
        """Returns the fields, with the names that they have in the REST API."""
        optional = {
            "guid": self.guid,
            "deleted": self.is_deleted,
            "compatibility": self.compatibility,
            "used_by": list(self.used_by),
            "earlier": self.is_earlier,
        }
        present = {name: value for name, value in optional.items() if value}
        return {"subject": self.subject, "version": self.version, "id": self.id, **present, **self.request()}

    @classmethod
    def from_json(cls, fields: Any) -> Self:
        """Reads the result of to_json(), or a registry's response. Raises ValueError."""
        return cls(
            _field(fields, "subject", str),
            _field(fields, "version", int),
            _field(fields, "id", int),
            _field(fields, "guid", str, "") or None,
            _field(fields, "schemaType", str, "AVRO"),
            _field(fields, "schema", str),
            tuple(
                (_field(entry, "name", str), _field(entry, "subject", str), _field(entry, "version", int))
                for entry in _field(fields, "references", list, [])
            ),
            tuple((name, fields[name]) for name in _CONTRACT_FIELDS if fields.get(name) is not None),
            _field(fields, "deleted", bool, False),
            _field(fields, "compatibility", str, "") or None,
            tuple(role for role in (KEY, VALUE) if role in _field(fields, "used_by", list, [])),
            _field(fields, "earlier", bool, False),
        )


def _field(fields: Any, name: str, kind: type, default: Any = None) -> Any:
    value = fields.get(name) if isinstance(fields, dict) else None
    value = default if value is None else value
    if type(value) is not kind or (isinstance(value, int) and not -1 <= value < 2**31):
        raise ValueError(f"a schema has no valid {name!r}")
    return value
