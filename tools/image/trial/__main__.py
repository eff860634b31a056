"""Build the container image, and run compose files on a private Docker engine with only the image names changed.

A file works if every broker, health check and init step succeeds, and a record passes through each of its clusters.
Services other than Kafka, ZooKeeper and the schema registry are left out. The containers have no route out, and mount
only copies of the files in the compose file's folder.
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tools.environment import ROOT
from tools.image.trial import build, clusters, engine, programs, project
from tools.image.trial.compose_file import ComposeError

PATTERNS = ROOT / "compat_tests" / "image" / "compose"


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/dev.py image", description=__doc__)
    files = f"a compose file (default: those in {PATTERNS.relative_to(ROOT)})"
    parser.add_argument("files", nargs="*", type=Path, metavar="FILE", help=files)
    parser.add_argument("--prepare", action="store_true", help="only download the engine and build the image")
    parser.add_argument("--shell", action="store_true", help="open a shell on the engine, with the image `pykbroker`")
    parser.add_argument("--timeout", type=float, default=100, metavar="SECONDS", help="for each file (default: 100)")
    arguments = parser.parse_args()
    paths = arguments.files or sorted(PATTERNS.glob("*.yaml"))
    if missing := [str(path) for path in paths if not path.is_file()]:
        parser.error(f"no such file: {', '.join(missing)}")
    if lack := programs.lack():
        sys.exit(f"This command cannot run: {lack}")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        programs.download()
        if arguments.prepare:
            with build.archive():
                return 0
        with engine.private() as docker:
            if arguments.shell:
                terminal = {"TERM": os.environ.get("TERM", "dumb")}
                return subprocess.call([*docker.prefix, "bash"], env=docker.variables | terminal)
            working = sum(_check(path, docker, arguments.timeout) for path in paths)
    except subprocess.CalledProcessError as error:
        sys.exit(f"Preparing the engine and the image failed: see the output of {error.cmd[0]} above")
    except engine.EngineError as error:
        sys.exit(str(error))
    print(f"{working} of {len(paths)} files work")
    return int(working < len(paths))


def _check(path: Path, docker: engine.Engine, timeout: float) -> bool:
    name = path.relative_to(ROOT) if path.is_relative_to(ROOT) else path
    scratch = Path(tempfile.mkdtemp(prefix="pykbroker-compose-"))
    try:
        with project.running(path, docker, scratch, timeout) as services:
            print(f"ok      {name}: {clusters.use(services)}", flush=True)
    except (project.Failure, ComposeError) as error:
        print(f"FAILED  {name}: {error}\n    The logs are in {scratch}", flush=True)
        return False
    shutil.rmtree(scratch)
    return True


if __name__ == "__main__":
    sys.exit(main())
