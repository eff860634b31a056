"""AlterClientQuotas with unusual entities and values."""

from math import inf, nan
from pathlib import Path
from typing import Any

import pytest

from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.alter_client_quotas import AlterClientQuotasRequest, EntityData, EntryData, OpData
from pykbroker.protocol.releases.release import release_of
from tests.broker.controller.wire import Wire
from tests.support.controller_nodes import ControllerNode


def request(value: float, *users: str | None) -> AlterClientQuotasRequest:
    entity = [EntityData("user", user) for user in users]
    return AlterClientQuotasRequest([EntryData(entity, [OpData("request_percentage", value)])])


@pytest.mark.parametrize(
    ("settings", "value", "code"),
    [
        ({}, nan, E.INVALID_REQUEST),
        ({}, inf, E.INVALID_REQUEST),
        ({"release": release_of("4.3")}, inf, E.NONE),
    ],
)
def test_values_that_are_not_finite(tmp_path: Path, settings: dict[str, Any], value: float, code: E) -> None:
    wire = Wire(ControllerNode(tmp_path, **settings).start())
    assert wire.ask(request(value, "alice"), 1).entries[0].error_code == code


@pytest.mark.parametrize("first", ["alice", None])
def test_the_last_name_of_a_repeated_entity_type_counts(tmp_path: Path, first: str | None) -> None:
    (entry,) = Wire(ControllerNode(tmp_path).start()).ask(request(50.0, first, "bob"), 1).entries
    assert (entry.error_code, entry.entity) == (E.NONE, [EntityData("user", "bob")])
