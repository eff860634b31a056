"""Entry point of the broker that `pykbroker up` starts.

It reads its options as JSON from standard input, because other users can read a process's arguments.
"""

import json
import os
import sys
from typing import TYPE_CHECKING

from pykbroker.cli.background import code_copy, last_stop
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.background.last_stop import FailedStart
from pykbroker.cli.background.remembered import Remembered
from pykbroker.cli.serve import main as serve
from pykbroker.system import terminal
from pykbroker.system.exit_codes import INTERRUPTED, exit_with

if TYPE_CHECKING:
    from pykbroker.broker.network.listener import BindError


def _serve() -> int:
    code_copy.hold()
    request = json.load(sys.stdin)
    remembered = Remembered(*request["remembered"])
    options = serve.parser().parse_args([*remembered.arguments, *request["once"]])

    def publish_failure(reason: str, taken: BindError | None) -> None:
        port, cause = (None, None) if taken is None else (taken.port, taken.cause)
        failure = FailedStart(os.getpid(), reason, os.fstat(sys.stderr.fileno()).st_size, port, cause)
        last_stop.publish_failure(Folder(request["project"], request["checkout"]), failure)

    return serve.serve(options, remembered, publish_failure)


def _main() -> int:
    terminal.choose_encodings()
    try:
        return _serve()
    except KeyboardInterrupt:  # SIGINT came before the broker's signal handlers
        return INTERRUPTED


if __name__ == "__main__":
    exit_with(_main)
