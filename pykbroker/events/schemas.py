"""Events of the schema registry."""

from typing import NamedTuple


class SchemaHazard(NamedTuple):
    """The registry has accepted a change that alters the meaning of data. `text` describes the change."""

    subject: str
    previous_version: int
    version: int
    text: str
