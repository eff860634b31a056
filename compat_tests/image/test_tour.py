"""The image passes the tour. compat_tests/install runs it on the other artifacts."""

import pytest

from compat_tests.tour import containers, stages

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.browser, pytest.mark.timeout(1200)]


def test_the_image_passes_the_tour(engine):
    with containers.of_image(engine) as new_node:
        stages.tour(new_node, "records")
