"""Runs one step of the release workflow. `begin` and `finish` publish, and the others only check."""

import argparse
import subprocess
import sys
from pathlib import Path

from pykbroker import __version__
from tools.publish import ReleaseError, files, versions
from tools.publish.steps import Publisher


def run(*command: str | Path) -> str:
    print("+", *command, flush=True)
    result = subprocess.run(command, stdout=subprocess.PIPE, encoding="utf-8")
    if result.returncode:
        raise ReleaseError(f"{result.stdout}\n{command[0]} failed. Fix the cause above, and re-run this job.")
    return result.stdout


def parser() -> argparse.ArgumentParser:
    result = argparse.ArgumentParser(prog="python -m tools.publish", description=__doc__)
    steps = result.add_subparsers(dest="step", required=True)
    tag = steps.add_parser("check-tag", help="check that TAG matches the version, and that the repository is named")
    tag.add_argument("tag", metavar="TAG")
    built = steps.add_parser("check-files", help="check that exactly the release's files exist")
    built.add_argument("--dist", type=Path, required=True, help="read the built files from this folder")
    begin = steps.add_parser("begin", help="check the approval and the commit, and reserve the version for it")
    finish = steps.add_parser("finish", help="push the image, and publish the release on GitHub")
    for step in (begin, finish):
        step.add_argument("--repository", required=True, metavar="OWNER/NAME", help="publish in this repository")
    finish.add_argument("--images", type=Path, required=True, help="read ARCHITECTURE.tar from this folder")
    finish.add_argument("--registry", required=True, metavar="HOST", help="push the image to this registry")
    return result


def main() -> None:
    arguments = parser().parse_args()
    try:
        if arguments.step == "check-tag":
            versions.check_tag(arguments.tag, __version__)
            versions.check_address(Path("pyproject.toml").read_text("utf-8"))
        elif arguments.step == "check-files":
            files.check(sorted(path.name for path in arguments.dist.glob("*")), __version__)
        elif arguments.step == "begin":
            Publisher(arguments.repository, __version__, run).begin(run("git", "rev-parse", "HEAD").strip())
        else:
            Publisher(arguments.repository, __version__, run).finish(arguments.registry, arguments.images)
    except ReleaseError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
