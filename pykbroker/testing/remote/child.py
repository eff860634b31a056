"""The program that process=True runs. It serves one lease after another, until its standard input closes.

Each line is JSON. A request with an id gets {id, result} or {id, failure}. The child also sends {log} during a lease.

{id, environ, directory, levels}  begins a lease
{id, query, arguments}            calls a function of queries.py
{id, options}                     starts the kit, and returns its listeners
{id, operation, arguments}        calls an operation, which {cancel} cancels
{levels}                          sets the log levels
{release}                         closes the kit. The response, {released}, is the last line of the lease
"""

import gc
import json
import logging
import os
import signal
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from typing import Any

from pykbroker.broker.log.descriptors import raise_limit
from pykbroker.testing import registry_url  # noqa: F401  # registers an operation
from pykbroker.testing.remote import forwarded_log
from pykbroker.testing.remote.call import Call
from pykbroker.testing.remote.queries import QUERIES
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin.catalog import entry_of, import_operations
from pykbroker.workbench.admin.failures import describe_fully
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.operation import INTERNAL_OPERATIONS, OPERATIONS


class _LeaseServer:
    def __init__(self, answers: int) -> None:
        self._answers = answers
        self._writing = threading.Lock()
        self._calls: dict[int, Call] = {}
        self._cleanup = ExitStack()
        self._workers = ThreadPoolExecutor(sys.maxsize)  # no limit, because a wait may depend on a later call
        self._link: ThreadLink

    def serve(self, first: dict[str, Any], messages: Iterator[dict[str, Any]]) -> None:
        with self._cleanup:
            self._respond(first["id"], self._enter, first)
            self._cleanup.enter_context(self._workers)
            for message in messages:
                if "release" in message:
                    break
                self._handle(message)
        self._send(released=True)

    def _enter(self, first: dict[str, Any]) -> None:
        _set_environment(first["environ"])
        self._cleanup.callback(os.chdir, os.sep)  # Windows cannot delete the working directory of a process
        os.chdir(first["directory"] or os.sep)
        forwarded_log.set_levels(first["levels"])
        sender = forwarded_log.Sender(lambda attributes: self._send(log=attributes))
        logging.root.addHandler(sender)
        self._cleanup.callback(logging.root.removeHandler, sender)

    def _handle(self, message: dict[str, Any]) -> None:
        if "operation" in message:
            self._begin(message["id"], message["operation"], message["arguments"])
        elif "options" in message:
            self._respond(message["id"], self._start, Options(**message["options"]))
        elif "query" in message:
            self._respond(message["id"], QUERIES[message["query"]], *message["arguments"])
        elif "levels" in message:
            forwarded_log.set_levels(message["levels"])
        elif call := self._calls.get(message["cancel"]):
            call.cancel()

    def _start(self, options: Options) -> dict[str, str]:
        self._link = ThreadLink(options)
        self._cleanup.callback(self._link.close)
        return self._link.listeners()

    def _begin(self, number: int, name: str, arguments: Any) -> None:
        try:
            entry = entry_of(OPERATIONS.get(name) or INTERNAL_OPERATIONS[name])
            self._calls[number] = Call(entry.function, entry.parameters.read(arguments, name))
        except (KeyError, ValueError) as error:
            self._fail(number, error)
        else:
            self._workers.submit(self._respond, number, self._link.call, self._calls[number].run)

    def _respond(self, number: int, work: Callable[..., Any], *arguments: Any) -> None:
        try:
            self._send(id=number, result=to_json(work(*arguments)))
        except Exception as error:
            self._fail(number, error)
        finally:
            self._calls.pop(number, None)

    def _fail(self, number: int, error: Exception) -> None:
        self._send(id=number, failure=describe_fully(error), traceback="".join(traceback.format_exception(error)))

    def _send(self, **message: Any) -> None:
        line = json.dumps(message).encode() + b"\n"
        # A write error means that the parent has exited. Standard input then closes too, which ends serve().
        with self._writing, suppress(OSError), open(self._answers, "wb", closefd=False) as pipe:
            pipe.write(line)


def _set_environment(environ: Mapping[str, str]) -> None:
    current = dict(os.environ)
    for name in current.keys() - environ.keys():
        del os.environ[name]
    os.environ.update(environ.items() - current.items())
    # Python caches what it has derived from TMPDIR and TZ.
    tempfile.tempdir = None
    if hasattr(time, "tzset"):
        time.tzset()


def _main() -> None:
    # The pipes are moved away from descriptors 0 and 1. On Windows a pending read of descriptor 0 can block the loading
    # of a DLL, and printed text must not reach the parent.
    calls, answers = os.dup(0), os.dup(1)
    with open(os.devnull, "r+b") as nothing:
        os.dup2(nothing.fileno(), 0)
        os.dup2(nothing.fileno(), 1)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # exits through the cleanup that deletes the data
    raise_limit()
    import_operations()
    gc.freeze()  # collections then skip the modules
    with open(calls, "rb") as lines:
        messages = (json.loads(line) for line in lines if line.endswith(b"\n"))
        for first in messages:
            _LeaseServer(answers).serve(first, messages)


if __name__ == "__main__":
    _main()
