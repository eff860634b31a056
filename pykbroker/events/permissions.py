"""The event for an operation that the authorizer denied."""

from typing import NamedTuple


class Denied(NamedTuple):
    """A denied operation. `connection` is the client's host and port. `is_by_acl` is true if a DENY ACL matched."""

    connection: tuple[str, int]
    api_key: int
    operation: int
    resource_type: int
    name: str
    is_by_acl: bool
