"""The user's choices for a load."""

from typing import NamedTuple


class LoadOptions(NamedTuple):
    """Each field is named like the option of `pykbroker load` that it stands for."""

    now: bool = False
    no_schemas: bool = False
    keep_ids: bool = False
    by_key: bool = False
    partitioner: str | None = None

    @classmethod
    def of(cls, given: object) -> LoadOptions:
        """Takes the attributes of the same names from parsed arguments or a project's declaration."""
        return cls(*(getattr(given, name) for name in cls._fields))
