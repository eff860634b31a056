"""The API versions that a broker advertises when its controller is a separate process."""

from pykbroker.broker.handlers.api_versions_view import intersect_forwardable_apis, is_software_name
from pykbroker.protocol.apis import ApiKey

CREATE, FETCH = int(ApiKey.CREATE_TOPICS), int(ApiKey.FETCH)
ROWS = [(FETCH, 4, 18), (CREATE, 2, 7)]


def test_all_versions_are_advertised_with_an_embedded_controller() -> None:
    assert intersect_forwardable_apis(ROWS, None) == ROWS


def test_forwarded_apis_are_limited_to_the_controllers_versions() -> None:
    assert intersect_forwardable_apis(ROWS, {CREATE: (3, 6), FETCH: (17, 17)}) == [(FETCH, 4, 18), (CREATE, 3, 6)]
    assert intersect_forwardable_apis(ROWS, {CREATE: (0, 9)}) == ROWS


def test_forwarded_apis_that_the_controller_lacks_are_omitted() -> None:
    assert intersect_forwardable_apis(ROWS, {}) == [(FETCH, 4, 18)]
    assert intersect_forwardable_apis(ROWS, {CREATE: (8, 9)}) == [(FETCH, 4, 18)]


def test_software_names_are_validated() -> None:
    assert is_software_name("apache-kafka-java")
    assert not is_software_name("-java")
    assert not is_software_name("")
