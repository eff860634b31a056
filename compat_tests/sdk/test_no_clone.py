"""Follows the manual in a new project of each language, with only the wheel. A colleague then runs the same tests."""

import os
import re
import shutil
from pathlib import Path
from xml.etree import ElementTree

import pytest

from compat_tests import conda_forge
from compat_tests.franz_go.programs import SOURCE as FRANZ_GO
from compat_tests.install.installing import PINNED, install
from compat_tests.manual.page import MANUAL, Block, blocks
from compat_tests.node.programs import install_packages
from compat_tests.sdk import test_java, test_node
from compat_tests.sdk.project import TIMEOUT_SECONDS, Project
from pykbroker.cli.sdk import SPRING_FACTORIES
from tools import dist
from tools.environment import ROOT
from tools.oracle.jars import SMALL, jars

pytestmark = [
    pytest.mark.own_broker,
    pytest.mark.root,
    pytest.mark.program("git", "unshare"),
    pytest.mark.timeout(TIMEOUT_SECONDS),
]

# Covers the repository with an empty folder, in a mount namespace that ends with the command.
HIDE_CLONE = ("unshare", "--mount", "--propagation=private", "sh", "-ec", 'mount -t tmpfs none "$0"; exec "$@"', ROOT)
PYTHON_PACKAGES = ("pytest", "kafka-python")
POMS = {"plain": test_java.SOURCE / "plain.xml", "boot": test_java.SOURCE / test_java.BOOT_3.pom}
IGNORED = "lib/ vendor/ build/ target/ node_modules/ .gradle/ __pycache__/ *.tgz *.jar *.js *.d.ts"
JAVA_TESTS = [("boot", "OrdersTest"), ("boot", "shop.ShippingTest"), ("plain", "OrdersTest")]
PARENT_POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>all</artifactId><version>1</version><packaging>pom</packaging>
  <modules><module>plain</module><module>boot</module></modules>
</project>"""
MAVEN_SETTINGS = """<settings><mirrors>
  <mirror><id>downloads</id><mirrorOf>*</mirrorOf><url>{url}</url></mirror>
</mirrors></settings>"""
GRADLE_BUILD = """plugins { id 'java' }
dependencies { testImplementation fileTree(System.getenv("JARS_$project.name")) }
test { useJUnitPlatform() }
"""
JEST_TEST = """const kafka = require("pykbroker").useKafka({ topics: ["orders"] });
test("has a kit", async () => expect(JSON.stringify(await kafka.topics())).toContain("orders"), 120_000);
"""


@pytest.fixture(scope="module")
def venv(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """An environment with the wheel. The source that it was built from no longer exists."""
    built, folder = tmp_path_factory.mktemp("dist"), tmp_path_factory.mktemp("installed")
    install(folder, *PINNED, dist.build_pure_wheel(dist.build_sdist(built), built), *PYTHON_PACKAGES)
    shutil.rmtree(built)
    return folder / "venv"


def without_clone(home: Path, venv: Path) -> Project:
    """Returns an empty project whose commands find the installed wheel, and cannot read this repository."""
    home.mkdir()
    project = Project(home)
    shutil.rmtree(project.clone)
    project.wrapper = HIDE_CLONE
    assert project.run("ls", "-A", ROOT) == ""
    inherited = project.environment.items()
    project.environment = {
        name: value for name, value in inherited if not name.startswith(("PYTHON", "PYTEST", "GIT_"))
    }
    project.environment |= {"PATH": f"{venv / 'bin'}:{os.environ['PATH']}", "GIT_CONFIG_GLOBAL": os.devnull}
    location = project.run("python", "-c", "import pykbroker; print(pykbroker.__file__)")
    assert Path(location.strip()).is_relative_to(venv)
    return project


@pytest.fixture
def author(tmp_path: Path, venv: Path) -> Project:
    project = without_clone(tmp_path / "author", venv)
    project.run("git", "init", "-q")
    project.write(".gitignore", IGNORED.replace(" ", "\n"))
    return project


@pytest.fixture
def colleague(tmp_path: Path, venv: Path) -> Project:
    return without_clone(tmp_path / "colleague", venv)


def hand_over(author: Project, colleague: Project) -> None:
    """Commits the project, clones it with the line endings of Windows, and deletes the original."""
    author.run("git", "add", ".")
    author.run("git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-q", "-m", "Test")
    colleague.run("git", "clone", "-q", "-c", "core.autocrlf=true", author.folder, ".")
    shutil.rmtree(author.folder)


def page(name: str) -> list[Block]:
    return list(blocks(MANUAL / f"{name}.md"))


def position(steps: list[Block], start: str) -> int:
    return next(index for index, step in enumerate(steps) if step.content.startswith(start))


@pytest.mark.full
def test_a_python_project_needs_no_clone(author: Project, colleague: Project) -> None:
    steps = page("testing")
    assert "1 passed" in author.follow(steps[position(steps, "# test_") : position(steps, "pytest") + 1])
    hand_over(author, colleague)
    assert "1 passed" in colleague.run("pytest")


@pytest.mark.full
@pytest.mark.go
def test_a_go_project_needs_no_clone(author: Project, colleague: Project) -> None:
    for name in ("go.mod", "go.sum"):  # they pin franz-go
        shutil.copy(FRANZ_GO / name, author.folder)
    author.run("go", "mod", "edit", "-module", "example.com/shop")
    author.follow(page("go"))
    hand_over(author, colleague)
    output = colleague.run("go", "test", "-v", "-count=1", "./...")
    assert re.findall(r"--- PASS: (\w+)", output) == ["TestRetriesAFailedWrite", "TestStoresJSON"]
    assert "is up to date" in colleague.run("pykbroker", "sdk", "go")


@pytest.mark.full
@pytest.mark.node
def test_a_node_project_needs_no_clone(author: Project, colleague: Project, tmp_path: Path) -> None:
    install_packages(tmp_path, test_node.SOURCE)  # both projects find the runners and KafkaJS in this parent folder
    author.write("package.json", "{}")
    author.follow(page("javascript"))
    hand_over(author, colleague)
    colleague.run("npm", "ci", "--offline", "--no-audit")
    assert "Test Files  1 passed (1)" in colleague.run("npx", "vitest", "run", "--no-color")
    assert "is up to date" in colleague.run("pykbroker", "sdk", "node")
    # Jest passes the copy through Babel, because it is outside node_modules.
    colleague.write("jest.test.js", JEST_TEST)
    colleague.run("npx", "jest", f"--cacheDirectory={tmp_path / 'jest'}", "jest.test.js")


def follow_in_modules(project: Project) -> str:
    """Follows the Java page up to Spring in the module `plain`, and up to the build in `boot`. Returns the output."""
    steps, root, output = page("java"), project.folder, ""
    for module, end in (("plain", "pykbroker sdk java --spring"), ("boot", "mvn")):
        project.folder = root / module
        output += project.follow(steps[: position(steps, end)])
    project.folder = root
    return output


def reported_tests(project: Project) -> list[tuple[str, str]]:
    """Returns the module and the class of each test that Maven or Gradle has run."""
    return sorted(
        (report.relative_to(project.folder).parts[0], case.attrib["classname"])
        for report in project.folder.rglob("TEST-*.xml")
        for case in ElementTree.parse(report).iter("testcase")
    )


def use_empty_repositories(project: Project) -> None:
    """Gives Maven and Gradle a new home. The machine's downloads, without our jar, stand for Maven Central."""
    home = project.folder.parent
    (central := home / "central").mkdir()
    for group in Path.home().glob(".m2/repository/*"):
        if group.name != "pykbroker":
            (central / group.name).symlink_to(group)
    (home / ".m2").mkdir()
    (home / ".m2" / "settings.xml").write_text(MAVEN_SETTINGS.format(url=central.as_uri()), "utf-8")
    project.environment |= {
        "JAVA_TOOL_OPTIONS": " ".join([*SMALL, f'-Duser.home="{home}"']),
        "GRADLE_USER_HOME": str(home / ".gradle"),
        "MAVEN_ARGS": "",  # --offline would also block the mirror
    }


@pytest.mark.full
@pytest.mark.java
def test_a_maven_project_needs_no_clone(author: Project, colleague: Project) -> None:
    author.write("pom.xml", PARENT_POM)
    for module, pom in POMS.items():
        author.write(f"{module}/pom.xml", pom.read_text("utf-8"))
    author.write("boot/src/main/resources/META-INF/spring.factories", "shop.Plugin=shop.Own\n")
    use_empty_repositories(author)
    follow_in_modules(author)
    steps = page("java")
    author.follow(steps[position(steps, "mvn") :])
    assert reported_tests(author) == JAVA_TESTS

    hand_over(author, colleague)
    use_empty_repositories(colleague)
    assert re.search("Downloaded from downloads: .*junit-jupiter-api", colleague.run("mvn", "-B", "test"))
    assert reported_tests(colleague) == JAVA_TESTS
    assert "is up to date" in colleague.run("pykbroker", "sdk", "java", cwd=colleague.folder / "boot")


@pytest.mark.full
@pytest.mark.java
@pytest.mark.program("micromamba")
def test_a_gradle_project_needs_no_clone(author: Project, colleague: Project) -> None:
    def run_tests(project: Project) -> None:
        use_empty_repositories(project)
        for module, libraries in (("plain", test_java.JUNIT), ("boot", test_java.BOOT_3)):
            project.environment[f"JARS_{module}"] = str(jars(libraries.kafka_version, test_java.SOURCE / libraries.pom))
        project.run(conda_forge.gradle(), "--offline", "--no-daemon", "test")
        assert reported_tests(project) == JAVA_TESTS

    author.write("settings.gradle", "include 'plain', 'boot'")
    author.write("plain/build.gradle", GRADLE_BUILD)
    author.write("boot/build.gradle", GRADLE_BUILD)
    own_factories = "shop.Plugin=shop.Own\n"
    author.write(f"boot/{SPRING_FACTORIES}", own_factories)
    [line] = re.findall(r"spring.factories:\n +(.+)", follow_in_modules(author))
    author.write(f"boot/{SPRING_FACTORIES}", own_factories + line)
    run_tests(author)
    hand_over(author, colleague)
    run_tests(colleague)
