"""The filter of DescribeAcls and DeleteAcls requests. Kafka: AclBindingFilter."""

from typing import TYPE_CHECKING, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import AclImage
    from pykbroker.protocol.messages.delete_acls import DeleteAclsFilter
    from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest

_WILDCARD = "*"


class AclFilter(NamedTuple):
    """Selects ACLs. None and ANY match everything. Pattern type MATCH selects all ACLs that apply to the name."""

    resource_type: int
    resource_name: str | None
    pattern_type: int
    principal: str | None
    host: str | None
    operation: int
    permission_type: int

    @classmethod
    def of(cls, request: DescribeAclsRequest | DeleteAclsFilter) -> AclFilter:
        return cls(
            request.resource_type_filter,
            request.resource_name_filter,
            request.pattern_type_filter,
            request.principal_filter,
            request.host_filter,
            request.operation,
            request.permission_type,
        )

    def matches(self, acl: AclImage) -> bool:
        return (
            self.resource_type in (ResourceType.ANY, acl.resource_type)
            and self._matches_name(acl)
            and self.principal in (None, acl.principal)
            and self.host in (None, acl.host)
            and self.operation in (AclOperation.ANY, acl.operation)
            and self.permission_type in (AclPermissionType.ANY, acl.permission_type)
        )

    def _matches_name(self, acl: AclImage) -> bool:
        name = self.resource_name
        if self.pattern_type in (PatternType.ANY, acl.pattern_type):
            return name in (None, acl.resource_name)
        if self.pattern_type != PatternType.MATCH:
            return False
        if name is None:
            return True
        if acl.pattern_type == PatternType.PREFIXED:
            return name.startswith(acl.resource_name)
        return acl.resource_name in (name, _WILDCARD)

    def why_invalid(self) -> KafkaError | None:
        """Returns INVALID_REQUEST if a field has an unknown enum value, and None otherwise."""
        for value, kind, label in (
            (self.resource_type, ResourceType, "patternFilter"),
            (self.pattern_type, PatternType, "patternFilter"),
            (self.operation, AclOperation, "entryFilter"),
            (self.permission_type, AclPermissionType, "entryFilter"),
        ):
            if not 0 < value < len(kind):
                return KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown {label}.")
        return None
