"""A log has lost data that may have been committed, and the broker has saved a copy. Reported while the file exists."""

from pykbroker.diagnostics.rule import Finding, Findings, Rule
from pykbroker.diagnostics.view import View
from pykbroker.log.directory.saved_copies import partition_of
from pykbroker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.text import words

_TIME_TO_CATCH_UP = 10.0  # seconds. A node that has caught up removes a redundant copy of its metadata.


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
            if topic is not None and not topic.startswith("_"):
                text += "`pykbroker load FILE` appends them to their partition. Load only one replica's copy. "
            text += "Delete the file when you no longer need it."
            yield Finding(copy.path, text, topic=topic, after=0.0 if topic else _TIME_TO_CATCH_UP)
