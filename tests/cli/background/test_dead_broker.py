"""A broker that dies during a request of `apply` or `status` is not mistaken for another program."""

import pytest

from pykbroker.workbench.discovery.http_client import Client, RequestFailed
from tests.support.scripted_http import in_turn, reply, scripted

JSON = {"Content-Type": "application/json"}


@pytest.mark.parametrize(
    ("response", "message"),
    [
        (b"", "has closed the connection"),
        (reply({"differences": []}, headers=JSON)[:-3], "has closed the connection"),
        (reply(b"<html>"), "is not the --http-port"),
    ],
)
def test_a_closed_connection_differs_from_a_foreign_response(response, message):
    with scripted(in_turn(response)) as (url, _), pytest.raises(RequestFailed, match=message):
        Client(url, None).ask("/project/apply", {"project": "p"})
