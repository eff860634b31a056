"""kafka-delete-records. As in Kafka, a partition's error is in its line, and does not change the exit code."""

from pykbroker.cli.scripts.command import Script, connect
from pykbroker.cli.scripts.formats.json_file import read_partitions
from pykbroker.cli.scripts.java_errors import describe_error, exception_name
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client import ClientError, admin

# The response has no message, and these codes have one cause here.
_CAUSES = {
    ErrorCode.OFFSET_OUT_OF_RANGE: "the offset must be from 0 to the end offset, or -1",
    ErrorCode.POLICY_VIOLATION: "the topic's cleanup.policy does not include delete",
}


def main(script: Script) -> None:
    script.add_connection()
    script.add_argument(
        "--offset-json-file",
        required=True,
        metavar="FILE",
        help='delete the records before these offsets: {"partitions":[{"topic":"t","partition":0,"offset":5}]}',
    )
    options = script.parse()
    entries = read_partitions(options.offset_json_file, "offset")
    with connect(options) as client:
        results = admin.delete_records(client, {partition: entry["offset"] for partition, entry in entries.items()})
    print("Executing records delete operation\nRecords delete operation completed:")
    for partition, result in results.items():
        outcome = f"low_watermark: {result}" if isinstance(result, int) else f"error: {_describe(result)}"
        print(f"partition: {partition}\t{outcome}")


def _describe(error: ClientError) -> str:
    return f"{exception_name(error.code)}: {_CAUSES[error.code]}" if error.code in _CAUSES else describe_error(error)
