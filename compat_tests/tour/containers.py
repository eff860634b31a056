"""Runs the brokers and commands of the image."""

from functools import partial

from compat_tests.image.containers import HOSTS, Container, own_network
from compat_tests.tour import roles, stages
from compat_tests.tour.nodes import TOKEN, Node
from tools.image.trial.engine import Engine


class ContainerNode(Node):
    has_scripts = True
    data_directory = "/var/lib/kafka/data"

    def __init__(self, engine: Engine, network, number: int) -> None:
        self._engine = engine
        self._container = Container(engine, network, HOSTS[max(number - 1, 0)])
        host = self._container.address
        if not number:  # as in the manual's `docker run`
            self._container.ports = {9092: 9092, 9080: 9080}
            host = "127.0.0.1"
        self.bootstrap, self.controller, self.url = f"{host}:9092", f"{host}:9093", f"http://{host}:9080"

    def command(self, words: list[str]) -> dict:
        docker = ["docker", "exec", "--interactive", "--workdir=/home/appuser", self._container.docker.id]
        return {"args": [*self._engine.prefix, *docker, *words], "env": self._engine.variables}

    def start(self, **variables: str) -> None:
        if self._container.docker:
            self._container.docker.start()
        else:
            self._container.start(PYKBROKER_HTTP_TOKEN=TOKEN, **variables)

    def stop(self) -> None:
        assert self._container.stop() == 0

    def close(self) -> None:
        self._container.close()

    @property
    def log(self) -> str:
        return self._container.log


def tour(engine: Engine, build: str) -> None:
    with own_network(engine) as network:
        roles.run_each(engine, network)
        stages.tour(partial(ContainerNode, engine, network), build)
