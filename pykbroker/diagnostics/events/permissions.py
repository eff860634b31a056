"""What the authorizer refuses."""

from typing import NamedTuple


class Denied(NamedTuple):
    """`connection`: the client's host and port. `is_by_acl`: an ACL denies it, so that one more would not help."""

    connection: tuple[str, int]
    api_key: int
    operation: int
    resource_type: int
    name: str
    is_by_acl: bool
