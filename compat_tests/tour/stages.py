"""The order of the tour."""

from contextlib import ExitStack, closing

from compat_tests.tour import commands, rolling_restart, routes, state, views
from compat_tests.tour.nodes import NewNode
from tests.support.waiting import eventually


def tour(new_node: NewNode, build: str) -> None:
    one_broker(new_node, build)
    three_brokers(new_node)


def one_broker(new_node: NewNode, build: str) -> None:
    with closing(new_node(0)) as node:
        node.start()
        node.wait_until_ready()
        eventually(lambda: 'build "' in node.log)  # this line follows the ready line
        assert f'build "{build}"' in node.log
        state.create(node)
        routes.get_all(node)
        views.open_all(node)
        commands.run_all(node)
        node.stop()


def three_brokers(new_node: NewNode) -> None:
    with ExitStack() as stack:
        nodes = [stack.enter_context(closing(new_node(number))) for number in (1, 2, 3)]
        rolling_restart.start_cluster(nodes)
        state.create(nodes[0])
        rolling_restart.restart_each(nodes)
        routes.get_all_of_separate_node(nodes[0])
        eventually(
            lambda: nodes[0].run(f"pykbroker why --url {nodes[0].url}"), lambda out: "No rule has a diagnosis" in out
        )
