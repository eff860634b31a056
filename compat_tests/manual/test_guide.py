"""A reader who has only the wheel and the guide reaches a passing test and a working compose file.

test_pages.py runs the guide's other blocks against the checkout.
"""

import re
import shlex
import shutil
import sys
from pathlib import Path

import pytest

from compat_tests.downloads import download_image_wheels
from compat_tests.manual.page import GUIDE, blocks, commands
from compat_tests.manual.person import SECONDS, Person
from compat_tests.manual.test_pages import consecutive_ports, take_steps
from tools import dist
from tools.image.trial import build
from tools.image.trial import engine as engines
from tools.image.trial.engine import Engine
from tools.testrun.offline import IMAGE_WHEELS

pytestmark = [pytest.mark.own_broker, pytest.mark.full, pytest.mark.timeout(3600)]
# The private engine cannot download anything. This stands in for Python's image: ours without pykbroker and its
# shell, and with a pip that finds the dependencies in a folder.
BASE = """\
FROM {image}
USER root
RUN ln -sf dash /bin/sh && rm -r /opt/pykbroker /opt/kafka && /usr/local/bin/python3 -m venv /opt/python
ENV PATH=/opt/python/bin:/usr/bin:/bin BASH_ENV= PIP_NO_INDEX=1 PIP_FIND_LINKS=/wheels
COPY . /wheels
"""


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("dist")
    return dist.build_pure_wheel(dist.build_sdist(folder), folder)


def test_the_guide_works_with_only_the_wheel(wheel: Path, tmp_path: Path) -> None:
    install, *steps = (block for block in blocks(GUIDE) if not block.content.startswith("docker "))
    install = install._replace(content=install.content.replace("SOURCE", shlex.quote(str(wheel))))
    with consecutive_ports(8) as port, Person(tmp_path, port) as person:
        del person.environment["PYTHONPATH"]
        take_steps(person, GUIDE, [install])
        person.run(["bash", "-c", "type -p python pykbroker pytest"])
        assert {Path(path).parent for path in person.printed.splitlines()} == {tmp_path / ".venv" / "bin"}
        take_steps(person, GUIDE, steps)


@pytest.mark.docker
def test_the_compose_file_works_with_only_the_wheel(wheel: Path, tmp_path: Path) -> None:
    (shop := tmp_path / "shop").mkdir()
    shutil.copy(wheel, shop)
    for block in blocks(GUIDE):
        if block.kind == "file":
            (shop / block.name).write_text(block.content, "utf-8")
    [block] = [block for block in blocks(GUIDE) if block.content.startswith("docker compose")]
    up, order, read, why, down = commands(block.content)
    with engines.private() as engine:  # never another engine, where the stand-in would replace Python's image
        make_base_image(engine, tmp_path / "base")

        def type_in(command: str) -> str:
            programs = f"PATH={Path(sys.executable).parent}:{engine.variables['PATH']}"
            done = engine.run("env", f"--chdir={shop}", programs, "bash", "-c", command, timeout=SECONDS)
            assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
            return done.stdout

        type_in(up)
        type_in(order)
        bills = type_in(read)
        assert re.findall(r'"item": "(\w+)"', bills) == ["tea", "cup", "pot"]
        assert re.search(r"^orders\t3\b", type_in("pykbroker topics -b localhost:9092"), re.MULTILINE)
        assert "wrote 3 records to orders" in type_in(why)
        type_in(down)
        type_in(up)
        assert type_in("pykbroker consume bills -b localhost:9092 -e") == bills

        type_in("docker compose stop billing")  # it waits for new orders, and must not need SIGKILL
        assert "Exited (143)" in type_in("docker compose ps --all billing")
        (shop / ".venv").mkdir()
        type_in("(head -2 Dockerfile; echo COPY . /sent; echo RUN test ! -e /sent/.venv) | docker build --file - .")

        # Many editors replace the file, and a running container still has the old one.
        (shop / "edited").write_text((shop / "pykbroker.toml").read_text("utf-8") + "[topics.returns]\n", "utf-8")
        (shop / "edited").replace(shop / "pykbroker.toml")
        type_in(quoted("docker compose restart"))
        type_in("docker compose up --wait --no-recreate kafka")
        assert re.search(r"^returns\t1\b", type_in("pykbroker topics -b localhost:9092"), re.MULTILINE)

        assert "9080" not in type_in("docker compose ps")
        (shop / "compose.yaml").write_text(with_the_page((shop / "compose.yaml").read_text("utf-8")), "utf-8")
        type_in(quoted("docker compose up"))
        status = "curl --silent --output /dev/null --write-out '%{http_code}'"
        assert type_in(f"{status} '{quoted('http://localhost:9080/#')}'") == "200"
        assert type_in(f"{status} http://localhost:9080/api/events") == "401"
        assert type_in(f"{status} --oauth2-bearer TOKEN http://localhost:9080/api/events") == "200"
        type_in(why)


def quoted(start: str) -> str:
    """Returns the guide's only inline code that begins with `start`."""
    [code] = re.findall(f"`({re.escape(start)}[^`]*)`", GUIDE.read_text("utf-8"))
    return code


def with_the_page(compose: str) -> str:
    """Returns the compose file with the guide's additions for the web page."""
    return (
        compose.replace("command: pykbroker", f"command: pykbroker {quoted('--http-host')}")
        .replace("ports:", f"ports:\n      - {quoted('127.0.0.1:9080')}")
        .replace("environment:", f"environment:\n      {quoted('PYKBROKER_HTTP_TOKEN')}")
    )


def make_base_image(engine: Engine, folder: Path) -> None:
    """Builds the stand-in under the name of our image's base, which the guide must use too."""
    name = re.search(r"^FROM (python:\S+)", build.DOCKERFILE.read_text("utf-8"), re.MULTILINE)[1]
    download_image_wheels()
    shutil.copytree(IMAGE_WHEELS, folder)
    (folder / "Dockerfile").write_text(BASE.format(image=engine.image), "utf-8")
    done = engine.run("docker", "build", "--tag", name, folder)
    assert done.returncode == 0, done.stdout + done.stderr
