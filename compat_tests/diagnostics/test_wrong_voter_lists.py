"""`why` names mistakes in controller.quorum.voters with which a cluster still starts."""

import pytest

from compat_tests.cluster.quorum import VOTERS, await_log
from compat_tests.diagnostics.voters import voters_with_pages
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


def await_problem(port, text):
    eventually(lambda: " ".join(port.get("why")["cluster"]), lambda problems: text in problems)


def test_a_voter_whose_address_belongs_to_another_node_is_named(tmp_path):
    def voters(quorum, _):
        return ",".join(f"{number}@{quorum.controllers[min(number, 2)]}" for number in VOTERS)

    # Node 3 must not win the election, because the others could not fetch from it.
    with voters_with_pages(tmp_path, voters, last=3) as (quorum, ports):
        for port in ports.values():
            await_problem(port, f"The node at {quorum.controllers[2]} is not voter 3.")
        await_log(quorum.ours[1], "A request for voter 3 has reached node 2")


def test_a_voter_list_that_differs_from_the_leaders_is_named(tmp_path):
    def voters(quorum, number):
        return quorum.static(*(VOTERS if number == 3 else (1, 2)))["controller.quorum.voters"]

    with voters_with_pages(tmp_path, voters, last=3) as (quorum, ports):
        await_problem(ports[3], "has the voters 1, 2, but this node has 1, 2, 3.")
        await_log(quorum.ours[2], "The cluster can split in two")


def test_a_voter_that_is_listed_with_its_broker_port_is_named(tmp_path):
    def voters(quorum, _):
        addresses = {**quorum.controllers, 3: quorum.clients[3]}
        return ",".join(f"{number}@{addresses[number]}" for number in VOTERS)

    with voters_with_pages(tmp_path, voters, last=3) as (quorum, ports):
        await_problem(ports[1], f"{quorum.clients[3]}, the address of voter 3, is not a controller listener.")
