"""A Java build with linters passes again after the lines that `pykbroker sdk java` prints."""

import pytest

from compat_tests import conda_forge
from compat_tests.sdk.project import TIMEOUT_SECONDS, Project, printed_line
from compat_tests.sdk.test_java import JUNIT, SOURCE, Libraries
from tools.oracle.jars import SMALL, jars

pytestmark = [pytest.mark.own_broker, pytest.mark.java, pytest.mark.full, pytest.mark.timeout(TIMEOUT_SECONDS)]

CHECKED_POM = SOURCE / "checked" / "pom.xml"
MAVEN_GOALS = "spotless:check", "checkstyle:check", "jacoco:prepare-agent", "test", "jacoco:report"
GRADLE_PLUGINS = Libraries("gradle-plugins.xml", JUNIT.kafka_version)
PRICE_TEST = "src/test/java/shop/PriceTest.java"


@pytest.fixture
def checked(project: Project) -> Project:
    project.copy(CHECKED_POM.parent)
    project.environment["JAVA_TOOL_OPTIONS"] = " ".join(SMALL)
    return project


def insert_before(project: Project, name: str, place: str, text: str) -> None:
    content = (project.folder / name).read_text("utf-8")
    assert content.count(place) == 1
    project.write(name, content.replace(place, f"{text}\n{place}"))


def test_maven_passes_with_the_printed_lines_and_has_the_same_coverage(checked: Project) -> None:
    (checked.folder / "build.gradle").unlink()
    report = checked.folder / "target" / "site" / "jacoco" / "jacoco.csv"
    checked.run("mvn", "-B", *MAVEN_GOALS)
    coverage = report.read_text("utf-8")
    report.unlink()

    output = checked.run("pykbroker", "sdk", "java")
    insert_before(checked, PRICE_TEST, "class PriceTest", "@pykbroker.junit.Pykbroker")
    for purpose, place, goal, error in (
        ("for Spotless", "</java>", "spotless:check", "had format violations"),
        ("for Checkstyle", "<configLocation>", "checkstyle:check", "Checkstyle violations"),
        ("for a target below Java 25", "</properties>", "test-compile", "not supported in -source 21"),
    ):
        assert error in checked.run("mvn", "-B", goal, expect=1)
        insert_before(checked, "pom.xml", place, printed_line(output, purpose))
    checked.write("src/main/java/module-info.java", "module shop { requires java.net.http; }\n")
    checked.run("mvn", "-B", *MAVEN_GOALS)
    assert report.read_text("utf-8") == coverage
    assert checked.started_pids()[1:], "the test has used no kit"


@pytest.mark.program("micromamba")
def test_gradle_passes_with_the_printed_lines_and_shows_the_report(checked: Project) -> None:
    (checked.folder / "pom.xml").unlink()
    checked.environment["GRADLE_USER_HOME"] = str(checked.folder.parent / "gradle")
    for name, libraries in (("PLUGIN_JARS", GRADLE_PLUGINS), ("TEST_JARS", JUNIT)):
        checked.environment[name] = str(jars(libraries.kafka_version, SOURCE / libraries.pom))
    gradle = conda_forge.gradle(), "--offline", "--no-daemon", "--continue", "check"

    def add(*purposes: str) -> None:
        lines = [printed_line(output, purpose) for purpose in purposes]
        checked.write("build.gradle", "\n".join([(checked.folder / "build.gradle").read_text("utf-8"), *lines]))

    def failed_tasks(console: str) -> set[str]:
        return {line.split()[2] for line in console.splitlines() if line.startswith("> Task") and "FAILED" in line}

    output = checked.run("pykbroker", "sdk", "java")
    insert_before(checked, PRICE_TEST, "class PriceTest", "@pykbroker.junit.Pykbroker")
    insert_before(checked, PRICE_TEST, "        Price.of", "        assert false;")
    add("for a target below Java 25")
    console = checked.run(*gradle, expect=1)
    assert failed_tasks(console) == {":test", ":spotlessJavaCheck", ":checkstyleTest"}
    assert "pykbroker's report" not in console

    add("for Spotless", "for Checkstyle", "to see the report")
    console = checked.run(*gradle, expect=1)
    assert failed_tasks(console) == {":test"}
    assert "pykbroker's report for shop.PriceTest#runs" in console
