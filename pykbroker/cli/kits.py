"""pykbroker kits: serves the HTTP API to one test process, and ends with that process."""

import os
import sys
from contextlib import suppress

from pykbroker.cli.common.parser import Parser
from pykbroker.cli.serve import options as serve_options
from pykbroker.system.exit_codes import BROKEN, MISUSED

DESCRIPTION = """Serves test kits over HTTP on a free loopback port, until standard input closes."""
EPILOG = """\
The Java, Go and Node packages start this command themselves. It prints one line, which ends with its URL.
It deletes all data when it ends. KAFKA_* and PYKBROKER_HTTP_* variables do not configure it."""


def parser() -> Parser:
    result = Parser("pykbroker kits", DESCRIPTION, EPILOG)
    serve_options.add_project_options(result)
    serve_options.add_log_level_option(result, "error")
    return result


def main(arguments: list[str]) -> int:
    options = parser().parse_args(arguments)
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.log.descriptors import raise_limit
    from pykbroker.broker.node.shared_server import StartError
    from pykbroker.broker.observability import line_writer, log_setup
    from pykbroker.cli.run.once import Setup, serving
    from pykbroker.workbench.admin.local.options import Options
    from pykbroker.workbench.kit_server.kit_projects import KitProjects

    log_setup.configure(options.log_level)
    line_writer.unblock()  # the test process may never read standard error
    raise_limit()
    projects = KitProjects(options.project)
    try:
        path = projects.find()
        for line in projects.ignored:
            line_writer.say(line, sys.stderr)
        if path:
            from pykbroker.workbench.admin.local.project import kit_project

            line_writer.say("\n".join(kit_project(path).notices), sys.stderr)
    except ConfigError as error:
        line_writer.say(f"pykbroker kits: {error}", sys.stderr)
        # A package would blame an exit on the program's version, and its tests may ignore a file that was only found.
        if options.project is not True:
            return MISUSED
    try:
        with serving(Setup(Options(), projects=projects)) as (_, addresses, _):
            line_writer.say(f"pykbroker http: {addresses.http}", sys.stdout)
            _wait_for_end_of_input()
    except (ConfigError, StartError) as error:
        line_writer.say(f"pykbroker kits: {error}", sys.stderr)
        return BROKEN
    return 0


def _wait_for_end_of_input() -> None:
    with suppress(OSError):  # Node's pipes are sockets, which a killed parent may reset
        while sys.stdin is not None and os.read(sys.stdin.fileno(), 4096):
            pass
