"""max.connections.per.ip.overrides, with addresses and names."""

import pytest

from pykbroker.broker.network.ip_overrides import by_address, has_names
from pykbroker.broker.network.listener import BindError


def test_host_name_expands_to_all_its_addresses() -> None:
    assert by_address("localhost:3,10.0.0.1:4") == {"127.0.0.1": 3, "::1": 3, "10.0.0.1": 4}


def test_ipv6_addresses_are_normalised() -> None:
    assert by_address("[0:0::1]:3, ::2:4") == {"::1": 3, "::2": 4}


@pytest.mark.parametrize(("text", "answer"), [("127.0.0.1:1,::1:2,[::2]:3", False), ("", False), ("localhost:1", True)])
def test_has_names_detects_entries_that_need_dns(text: str, answer: bool) -> None:
    assert has_names(text) == answer


def test_unresolvable_name_is_an_error() -> None:
    with pytest.raises(BindError) as caught:
        by_address("no-such-host.invalid:5")
    assert str(caught.value).startswith(
        "max.connections.per.ip.overrides=no-such-host.invalid:5: cannot resolve no-such-host.invalid: "
    )
