"""The broker of the `pykbroker run` that has started this process. It is every command's default.

KAFKA_BOOTSTRAP_SERVERS is not used for this, because outside a run it may name a production cluster.
"""

import os
import re

from pykbroker.workbench.discovery.running import RunningBroker

RUN_VARIABLE = "PYKBROKER_RUN"  # the URL of the HTTP port, a space, and the bootstrap servers


def run_broker() -> RunningBroker | None:
    """Returns the broker of the innermost run, or None outside a run. The run's HTTP port needs no token."""
    match = re.fullmatch(r"(http://\S+) (\S+:[0-9]+)", os.environ.get(RUN_VARIABLE, ""))
    return RunningBroker(match[1], "", match[2].split(","), match[1]) if match else None
