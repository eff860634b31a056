"""Checks that records can be decoded.

Internal topics and control batches are always checked. Other records are checked only on request.
"""

from pykbroker.broker.log.inspection.batches import FoundBatch
from pykbroker.broker.log.inspection.decoding import DECODED_TOPICS, decode_control, decoder_of, error_message
from pykbroker.broker.log.inspection.report import Report
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.record.reader import iterate_records


class RecordCheck:
    """Checks that a topic's records can be decoded. `is_deep` enables this for non-internal topics too."""

    def __init__(self, topic: str, report: Report, *, is_deep: bool) -> None:
        self._decode = decoder_of(DECODED_TOPICS.get(topic, "none"))
        self._reads_all = is_deep or topic in DECODED_TOPICS
        self._report = report

    def take(self, path: str, batch: FoundBatch) -> None:
        is_control = batch.header is not None and batch.header.is_control
        if not (self._reads_all or is_control):
            return
        decode = decode_control if is_control else self._decode
        offset = batch.base_offset
        try:
            for record in iterate_records(batch.data()):
                offset = record.offset
                self._check_place(path, batch, offset)
                decode(record)
        except (KafkaError, MalformedFrame) as error:
            self._report.defect("record", path, error_message(error), position=batch.position, offset=offset)

    def _check_place(self, path: str, batch: FoundBatch, offset: int) -> None:
        if batch.header is not None and not batch.base_offset <= offset <= batch.last_offset:
            message = f"a record of offset {offset} in a batch of {batch.base_offset} to {batch.last_offset}"
            self._report.defect("record", path, message, position=batch.position, offset=offset)
