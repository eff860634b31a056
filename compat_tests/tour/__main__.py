"""Runs the tour on one artifact. The release workflow calls this for the files that it is about to publish."""

import argparse
import os
import tempfile
from contextlib import ExitStack
from pathlib import Path

from compat_tests.tour import nodes, stages

FIRST_PORT = 18100  # fixed, because the reservation of ports for concurrent tests needs Unix


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m compat_tests.tour", description=__doc__)
    artifact = parser.add_mutually_exclusive_group(required=True)
    artifact.add_argument("--package", type=Path, metavar="FILE", help="install this wheel or sdist")
    artifact.add_argument("--image", metavar="NAME", help="run this image on the engine in DOCKER_HOST")
    parser.add_argument("--build", default="records", help="expect this build (default: records)")
    arguments = parser.parse_args()
    if arguments.image and not os.environ.get("DOCKER_HOST"):
        parser.error("--image needs the variable DOCKER_HOST")
    with ExitStack() as stack:
        if arguments.image:
            # These modules need Linux.
            from compat_tests.tour import containers
            from tools.image.trial import engine

            named = stack.enter_context(engine.named(os.environ["DOCKER_HOST"], arguments.image))
            containers.tour(named, arguments.build)
        else:
            folder = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
            ports = range(FIRST_PORT, FIRST_PORT + nodes.PORT_COUNT)
            new_node = nodes.of_package(Path(folder).resolve(), arguments.package.resolve(), ports)
            stages.tour(new_node, arguments.build)
    print("The tour has passed.")


if __name__ == "__main__":
    main()
