from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP, ControllerResult


def test_result_unpacks_to_records_and_response():
    records, response = ControllerResult([], "answer")
    assert (records, response) == ([], "answer")


def test_record_limit_per_operation_matches_kafka():
    assert MAX_RECORDS_PER_USER_OP == 10_000
