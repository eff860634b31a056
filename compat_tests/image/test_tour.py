"""The image passes the tour. compat_tests/install runs it on the other artifacts."""

from dataclasses import replace

import pytest

from compat_tests.image.containers import unique_name
from compat_tests.tour import containers

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.browser, pytest.mark.timeout(1200)]


def test_the_image_passes_the_tour(engine):
    containers.tour(engine, "records")


@pytest.mark.full
@pytest.mark.parametrize(("role", "package"), [("zookeeper", "zookeeper"), ("schema-registry", "schema_registry")])
def test_the_tour_fails_if_a_role_ends_at_its_start(engine, other, role, package):
    program = f"import pykbroker.image.{package}.server as server; open(server.__file__, 'w').write('exit(1)')"
    other.user = "root"
    other.start("python", "-c", program)
    assert other.wait() == 0, other.log
    config = engine.client.images.get(engine.image).attrs["Config"]
    broken = other.docker.commit(unique_name(), changes=[f"USER {config['User']}"], conf={"Cmd": config["Cmd"]})
    other.close()
    try:
        with pytest.raises(AssertionError, match=f"The role {role} has ended at its start"):
            containers.tour(replace(engine, image=broken.id), "records")
    finally:
        broken.remove()
