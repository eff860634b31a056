"""The registry client against imitations of registries that cut lists, limit the rate, or fail for a while."""

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from urllib.parse import urlsplit

import pytest

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.location import Location
from pykbroker.cli.schemas.rest import Client, Denied, Unreachable
from pykbroker.workbench.registry.errors import RegistryError
from tests.support.scripted_http import Request, in_turn, reply, scripted

Capture = pytest.CaptureFixture[str]
OK, DROPPED, DOWN = reply({}), b"", reply(b"<html>", 503)
GONE = reply({"error_code": 40401, "message": "not found"}, 404)


@contextmanager
def registry(
    respond: Callable[[Request], bytes], path: str = ""
) -> Iterator[tuple[Client, list[Request], list[float]]]:
    """Yields a client, its requests and its waits."""
    waits: list[float] = []
    with scripted(respond) as (url, seen):
        location = Location("http", "127.0.0.1", urlsplit(url).port, path, "Basic c2VjcmV0")
        with closing(Client(location, 30, sleep=waits.append)) as client:
            yield client, seen, waits


def listing(total: int, cut: int, *, pages: bool, hidden: range = range(0)) -> Callable[[Request], bytes]:
    def respond(request: Request) -> bytes:
        if request.path.endswith("/latest"):
            return reply({"version": total - 1})
        offset = int(request.fields.get("offset", 0)) if pages else 0
        return reply([number for number in range(total)[offset : offset + cut] if number not in hidden])

    return respond


@pytest.mark.parametrize(
    ("path", "total", "cut", "pages", "hidden"),
    [
        ("/subjects", 2500, 1000, True, range(0)),
        ("/subjects", 2000, 1000, True, range(0)),
        ("/subjects", 1000, 1000, True, range(0)),
        ("/subjects", 10, 3, True, range(0)),
        ("/subjects", 2500, 1000, True, range(5, 50)),  # Apicurio filters each page
        ("/subjects", 1234, 9999, False, range(0)),  # Karapace
        ("/subjects/a/versions", 250, 100, True, range(0)),
        ("/subjects/a/versions", 500, 9999, False, range(0)),
    ],
)
def test_a_list_is_read_to_its_end(
    path: str, total: int, cut: int, pages: bool, hidden: range, capsys: Capture
) -> None:
    with registry(listing(total, cut, pages=pages, hidden=hidden)) as (client, seen, _):
        assert client.call("GET", path, deleted=True) == [number for number in range(total) if number not in hidden]
    assert all(request.fields["deleted"] == "true" for request in seen if request.path == path)
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("base", "path", "cut"),
    [("", "/subjects", 1000), ("/apis/ccompat/v7", "/subjects", 990), ("", "/subjects/a/versions", 500)],
)
def test_a_cut_list_without_pages_is_reported(base: str, path: str, cut: int, capsys: Capture) -> None:
    with registry(listing(1200, cut, pages=False), base) as (client, _, _):
        assert len(client.call("GET", path)) == cut
    assert f"the list {path} may be incomplete" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("failure", "wait"),
    [
        (reply(b"slow down", 429, {"Retry-After": "7"}), 7),
        (reply(b"", 429, {"Retry-After": "Tue, 01 Jan 2030 00:00:09 GMT", "Date": "Tue, 01 Jan 2030 00:00:00 GMT"}), 9),
        (reply({"error_code": 42901, "message": "limit"}, 429, {"rateLimit-reset": "1"}), 1),
        (reply(b"", 429, {"Retry-After": "soon"}), 0.1),
        (reply({"error_code": 50003, "message": "no leader"}, 500), 0.1),
        (DOWN, 0.1),
        (DROPPED, 0.1),
        (reply({"cut": "short"})[:-4], 0.1),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n{", 0.1),
    ],
    ids=range(9),
)
@pytest.mark.parametrize("method", ["GET", "DELETE"])
def test_a_temporary_failure_is_retried(method: str, failure: bytes, wait: float, capsys: Capture) -> None:
    with registry(in_turn(OK, failure, reply({"mode": "IMPORT"}))) as (client, _, waits):
        client.call("GET", "/config")
        assert client.call(method, "/mode/a") == {"mode": "IMPORT"}
    assert waits == [wait]
    assert ("Waiting" in capsys.readouterr().err) == (wait > 2)


def test_retries_end_with_the_cause_and_later_reads_fail_sooner() -> None:
    with registry(in_turn(DOWN)) as (client, seen, waits):
        with pytest.raises(Failure, match=r"HTTP 503: Service Unavailable \(after 8 attempts\)"):
            client.call("GET", "/config")
        assert sum(waits) < 15
        with pytest.raises(Failure, match="after 2 attempts"):
            client.call("GET", "/config")
        assert len(seen) == 10
    with registry(in_turn(reply(b"", 429, {"Retry-After": "3600"}))) as (client, _, waits):
        with pytest.raises(Failure, match=r"HTTP 429.*a wait of 3,600 s"):
            client.call("GET", "/config")
        assert waits == []


def test_a_repeated_delete_may_find_nothing_but_never_deletes_more() -> None:
    with registry(in_turn(DOWN, GONE, reply(b"", 429), GONE, DOWN)) as (client, seen, _):
        assert client.call("DELETE", "/subjects/a") is None
        with pytest.raises(RegistryError):
            client.call("DELETE", "/subjects/a")
        with pytest.raises(Failure):
            client.call("DELETE", "/subjects/a/versions/latest")
        assert len(seen) == 5


@pytest.mark.parametrize(
    ("response", "kind"),
    [(reply({"message": "Forbidden"}, 403), Denied), (reply(b"<html>", 403), Denied), (DROPPED, Unreachable)],
    ids=range(3),
)
def test_a_final_failure_is_not_retried(response: bytes, kind: type[Failure]) -> None:
    with registry(in_turn(response)) as (client, seen, _), pytest.raises(kind):
        client.call("GET", "/config")
    assert len(seen) == 1


def test_the_registry_is_named_once_before_it_is_changed(capsys: Capture) -> None:
    printed: list[str] = []

    def respond(_: Request) -> bytes:
        printed.append(capsys.readouterr().err)
        return OK

    with registry(respond) as (client, _, _):
        for path in ("/subjects/versions", "/compatibility/subjects/a/versions", *["/subjects/a/versions"] * 2):
            client.call("POST", path, {})
    assert [text.rpartition(":")[0] for text in printed] == [
        "",
        "",
        "Using the schema registry at http://127.0.0.1",
        "",
    ]
