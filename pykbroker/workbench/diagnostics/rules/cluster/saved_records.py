"""A log has lost data that may have been committed, and the broker has saved a copy. Reported while the file exists."""

from pykbroker.broker.log.directory.saved_copies import SavedCopy, partition_of
from pykbroker.broker.log.inspection.copy_content import Extent
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC, SCHEMAS_TOPIC
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.registry.errors import LOST_SCHEMAS_ADVICE
from pykbroker.workbench.registry.saved_copies import is_interrupted_write

_TIME_TO_CATCH_UP = 10.0  # seconds. A node that has caught up removes a redundant copy of its metadata.
_DELETE = "Delete the file when you no longer need it."
_MAY_REPEAT = "Check first that the topic lacks them, because a producer without an acknowledgement sends them again. "
_INTERRUPTED_WRITE = (
    "They are from a change of the registry that a crash has interrupted, unless you have forced an election or a "
    "broker has lost its disk. The registry goes on with higher ids. Register the schemas again if you need them, "
    "and delete the file after the registry's next change."
)


class SavedRecords(Rule):
    def sweep(self, view: View) -> Findings:
        for copy in view.saved_copies:
            tp = partition_of(copy.path)
            topic = None if tp is None or tp.topic == CLUSTER_METADATA_TOPIC else tp.topic
            if topic is None and not copy.reason:
                continue  # earlier releases saved their metadata at ordinary restarts
            text = (
                f"This broker has set data aside in {copy.path} ({words.size(copy.size)}). "
                f"{copy.reason or 'The file is damaged.'} `pykbroker dump-log --records FILE` prints the records. "
            )
            replica = None if tp is None else view.broker.replicas.find(*tp)
            is_behind = (
                replica is not None and replica.image.leader != -1 and view.broker.node_id not in replica.image.isr
            )
            if is_behind:
                text += "Wait until this replica is in sync, because it may fetch them again."
            else:
                log = None if replica is None else replica.log
                text += _advice(copy, topic, view.saved_extents.get(copy.path), log)
            yield Finding(copy.path, text, topic=topic, after=0.0 if topic else _TIME_TO_CATCH_UP, ends_cured=True)


def _advice(copy: SavedCopy, topic: str | None, extent: Extent | None, log: UnifiedLog | None) -> str:
    if topic == SCHEMAS_TOPIC and log is not None and not (extent and extent.last.is_in(log)):
        return _INTERRUPTED_WRITE if extent and is_interrupted_write(copy, log) else f"{LOST_SCHEMAS_ADVICE}."
    if extent is None or extent.first.epoch is None:  # no record can be read
        return _DELETE
    if log is not None and extent.last.is_in(log):
        return f"The log has these records again, so do not load them. {_DELETE}"
    if log is not None and extent.first.is_in(log):
        return f"The log has only the first of these records again, so loading the file would repeat those. {_DELETE}"
    if topic is None or topic.startswith("_"):
        return _DELETE
    return (
        f"`pykbroker load FILE` appends them to their partition. {_MAY_REPEAT if copy.is_unconfirmed else ''}"
        f"Load only one replica's copy, once. {_DELETE}"
    )
