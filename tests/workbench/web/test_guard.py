"""Which requests pass the checks of token, Host and Origin."""

import pytest

from pykbroker.workbench.web import guard
from pykbroker.workbench.web.messages import JSON, HttpError, Request


@pytest.mark.parametrize(
    ("token", "sent", "request_line", "status"),
    [
        ("tea", "tea", "POST /api/clear", 200),
        ("tea", "tea", "GET /api/about", 200),
        ("tea", None, "GET /page/lib/api.js", 200),
        ("tea", None, "GET //page/app.js", 200),
        ("tea", None, "POST /page/app.js", 403),
        ("tea", None, "GET /page/../api/about.js", 403),
        ("tea", None, "GET /health", 403),
        ("tea", None, "OPTIONS /api/clear", 403),
        ("tea", None, "POST /api/clear", 403),
        ("tea", "coffee", "POST /api/clear", 403),
        (None, None, "GET /page/app.js", 403),
        (None, None, "POST /api/clear", 403),
        (None, "tea", "POST /api/clear", 403),
        (None, "", "GET /api/about", 403),
    ],
)
def test_an_origin_that_differs_from_host_needs_the_token(token, sent, request_line, status):
    headers = {"host": "127.0.0.1:9080", "origin": "https://proxy.example", "content-type": JSON}
    if sent is not None:
        headers["authorization"] = f"Bearer {sent}"
    request = Request(*request_line.split(), "", headers)
    if status == 200:
        guard.check(token, request)
        return
    with pytest.raises(HttpError) as raised:
        guard.check(token, request)
    assert raised.value.response.status == status


def request_for(host):
    return Request("GET", "/api/about", "", {"host": host})


@pytest.mark.parametrize("port", ["", ":8081"])
@pytest.mark.parametrize(
    "host", ["LocalHost", "0.0.0.0", "192.0.2.1", "[::]", "[::1]", "host.docker.internal", "host.containers.internal"]
)
def test_a_host_that_no_website_can_own_needs_no_token(host, port):
    assert guard.check(None, request_for(host + port)) is None


@pytest.mark.parametrize(
    "host", ["", "kafka", "127.0.0.1.example", "host.docker.internal.example", "my-host.docker.internal", "localhost.x"]
)
def test_any_other_host_is_rejected_with_the_remedy(host):
    with pytest.raises(guard.UnknownHost, match="--http-token"):
        guard.check(None, request_for(f"{host}:8081"))
