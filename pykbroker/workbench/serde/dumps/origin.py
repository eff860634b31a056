"""What a load needs to know about a dump, apart from its records."""

from typing import NamedTuple


class Origin(NamedTuple):
    """The source of a dump of `consume --json`. `guids` has the GUID that each schema id had there."""

    cluster_id: str | None = None
    guids: tuple[tuple[int, str], ...] = ()


class Encoded(NamedTuple):
    """The result of encoding records with the project's schemas. `ids` has the schema ids that were written.

    `former_key_id` is the other id that the encoded keys had in their source, or 0 if the file does not say.
    `plain_roles` has KEY and VALUE if the tool may have decoded that part, and the project has no schema for it.
    """

    ids: tuple[int, ...] = ()
    former_key_id: int | None = None
    plain_roles: tuple[str, ...] = ()
