"""Validates ACL creations and deletions and builds their records. Kafka: AclControlManager."""

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP, ControllerResult
from pykbroker.broker.metadata.features import allows_acl_host_ranges
from pykbroker.broker.metadata.image import CLUSTER_NAME, AclImage, MetadataImage
from pykbroker.broker.security.acl_filter import AclFilter
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.metadata.access_control_entry_record import AccessControlEntryRecord
from pykbroker.protocol.persisted.metadata.remove_access_control_entry_record import RemoveAccessControlEntryRecord

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

# Scanning this many stored ACLs takes as long as handling one ACL of a request. The ratio is used to estimate the cost
# of a request.
ACLS_PER_WORK_ITEM: Final = 100
# Limit on the ACLs listed in one DeleteAcls response. Needed because every filter in a request may match all ACLs.
_MAX_MATCHES: Final = 200_000
# The enum values UNKNOWN and ANY, which are not valid in a stored ACL.
_NO_VALUE = (0, 1)


def create_acls(image: MetadataImage, acls: Sequence[AclImage]) -> ControllerResult[list[KafkaError | None]]:
    """Creates ACLs. The response has an error for each ACL, or None if it was created or already exists.

    Raises KafkaError if the request has too many ACLs.
    """
    existing = set(image.acls.values())
    records: list[Message] = []
    results: list[KafkaError | None] = []
    for acl in acls:
        try:
            _check(acl, has_ranges=allows_acl_host_ranges(image.features.metadata_version))
        except KafkaError as error:
            drop_traceback(error)
            results.append(error)
            continue
        results.append(None)
        if acl not in existing:
            existing.add(acl)
            records.append(_record(acl))
    _check_count(records)
    return ControllerResult(records, results)


def delete_acls(image: MetadataImage, filters: Iterable[AclFilter]) -> ControllerResult[list[list[AclImage]]]:
    """Returns the ACLs that each filter removed. Raises KafkaError if there are too many."""
    index = _Index(image.acls)
    by_filter: dict[AclFilter, list[AclImage]] = {}
    results: list[list[AclImage]] = []
    ids: set[Uuid] = set()
    matches = 0
    for wanted in filters:
        if wanted not in by_filter:
            matching = [(acl_id, acl) for acl_id, acl in index.candidates(wanted) if wanted.matches(acl)]
            by_filter[wanted] = [acl for _, acl in matching]
            ids.update(acl_id for acl_id, _ in matching)
        results.append(by_filter[wanted])
        matches += len(results[-1])
        if matches > _MAX_MATCHES:
            message = f"The filters match more than {_MAX_MATCHES} ACLs, counted per filter. Send fewer filters."
            raise KafkaError(ErrorCode.POLICY_VIOLATION, message)
    records: list[Message] = [RemoveAccessControlEntryRecord(id=acl_id) for acl_id in sorted(ids)]
    _check_count(records)
    return ControllerResult(records, results)


class _Index:
    """Index of ACLs by name, principal and host. Avoids a full scan for each of many filters."""

    def __init__(self, acls: Mapping[Uuid, AclImage]) -> None:
        self._acls = acls
        self._by_part: dict[str, dict[str, list[tuple[Uuid, AclImage]]]] = {}

    def candidates(self, wanted: AclFilter) -> Iterable[tuple[Uuid, AclImage]]:
        """Returns a superset of the ACLs that match the filter."""
        if wanted.resource_name is not None and wanted.pattern_type != PatternType.MATCH:
            return self._with("resource_name", wanted.resource_name)
        if wanted.principal is not None:
            return self._with("principal", wanted.principal)
        if wanted.host is not None:
            return self._with("host", wanted.host)
        return self._acls.items()

    def _with(self, part: str, value: str) -> Sequence[tuple[Uuid, AclImage]]:
        if part not in self._by_part:
            index = self._by_part[part] = {}
            for entry in self._acls.items():
                index.setdefault(getattr(entry[1], part), []).append(entry)
        return self._by_part[part].get(value, ())


def _check_count(records: list[Message]) -> None:
    if len(records) > MAX_RECORDS_PER_USER_OP:
        raise KafkaError(
            ErrorCode.POLICY_VIOLATION, f"Cannot change more than {MAX_RECORDS_PER_USER_OP} acls in a single operation."
        )


def _check(acl: AclImage, *, has_ranges: bool) -> None:
    """Raises KafkaError if the ACL is invalid."""
    if acl.resource_type == ResourceType.CLUSTER and acl.resource_name != CLUSTER_NAME:
        raise _invalid(f"The only valid name for the CLUSTER resource is {CLUSTER_NAME}")
    if not acl.resource_name:
        raise _invalid("Invalid empty resource name")
    if acl.resource_type in _NO_VALUE:
        raise _invalid(f"Invalid resourceType {ResourceType(acl.resource_type).name}")
    if acl.pattern_type not in (PatternType.LITERAL, PatternType.PREFIXED):
        raise _invalid(f"Invalid patternType {PatternType(acl.pattern_type).name}")
    if acl.operation in _NO_VALUE:
        raise _invalid(f"Invalid operation {AclOperation(acl.operation).name}")
    if acl.permission_type in _NO_VALUE:
        raise _invalid(f"Invalid permissionType {AclPermissionType(acl.permission_type).name}")
    if ":" not in acl.principal:
        raise _invalid(
            f"Could not parse principal from `{acl.principal}` (no colon is present separating the principal type from "
            "the principal name)"
        )
    _check_host(acl.host, has_ranges=has_ranges)


def _check_host(host: str, *, has_ranges: bool) -> None:
    if not host:
        raise _invalid("Host should not be empty")
    if "/" not in host:
        return
    if not has_ranges:
        raise KafkaError(
            ErrorCode.UNSUPPORTED_VERSION, "The current metadata.version does not support address ranges in ACLs"
        )
    try:
        ipaddress.ip_network(host, strict=False)
    except ValueError:
        raise _invalid(f"Invalid host range {host}") from None


def _invalid(message: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_REQUEST, message)


def _record(acl: AclImage) -> AccessControlEntryRecord:
    return AccessControlEntryRecord(
        id=Uuid.random(),
        resource_type=acl.resource_type,
        resource_name=acl.resource_name,
        pattern_type=acl.pattern_type,
        principal=acl.principal,
        host=acl.host,
        operation=acl.operation,
        permission_type=acl.permission_type,
    )
