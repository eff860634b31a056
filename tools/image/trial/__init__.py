"""Builds the image and runs compose files on it, without a Docker daemon: `python3 tools/dev.py image`.

build.py         builds the Dockerfile with buildah
compose_file.py  reads the Kafka, ZooKeeper and schema registry services of a compose file
project.py       starts these services and checks that they work
container.py     starts and stops one container
sandbox.py       the process that creates or enters a container's namespaces
ports.py         forwards published ports
probe.py         the client, which runs in a container
"""
