"""Exceptions that pass between processes."""

import json

import pytest

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.failures import describe, describe_fully, revive


@pytest.mark.parametrize("message", [None, "orders: it is too large"])
def test_a_kafka_error_keeps_its_code_and_its_message(message):
    error = KafkaError(ErrorCode.MESSAGE_TOO_LARGE, message)
    revived = revive(json.loads(json.dumps(describe_fully(error))))
    assert (type(revived), revived.code, revived.message) == (KafkaError, error.code, message)


def test_the_form_for_the_http_api_has_only_the_released_keys():
    described = describe(KafkaError(ErrorCode.MESSAGE_TOO_LARGE, "too large"))
    assert described == {"error": "KafkaError", "message": "MESSAGE_TOO_LARGE: too large", "code": 10}
