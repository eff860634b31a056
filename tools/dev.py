"""The only entry a developer needs: python tools/dev.py check | test | generate | bench | compat | windows | pin.

`test` (and `compat`) work on a fresh machine with Python and pip alone: they make .venv and install what they need.
"""

import argparse
import os
import shutil
import sys
import tempfile
import xml.etree.ElementTree
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

if __package__ in (None, ""):  # run as a script: the folder above tools/ is where its modules are found
    sys.path[0] = str(Path(__file__).resolve().parent.parent)

from tools import debian, environment
from tools.environment import install, python
from tools.windows import wine

# Of compat_tests.
NEED_JAVA = (
    "java",
    "disk",
    "cluster",
    "mixed_cluster",
    "commands/test_beside_kafkas_tools.py",
    "test_transactions_handover.py",
    "test_consumer_groups_handover.py",
)
IN_CI = os.environ.get("CI", "").lower() not in ("", "0", "false")
OTHER_SYSTEMS = ("win32", "darwin")
# For the page and for completion; each is also the name of Debian's package.
PROGRAMS = ("chromium", "zsh", "fish")
FETCH_JARS = ("tools/oracle/kafka.py", "jars")

# So many failing tests may be run again.
FEW = 5
TWO = ("-n", "2")
# Each has a broker of its own for all its tests; those of a file stay together, since they share more.
TWO_BY_FILES = (*TWO, "--dist", "loadfile", "--no-loadscope-reorder")
ALONE = ("-n", "0")
# What shows whether a version of pykbroker's own dependencies will do: tasks, sockets, records and a broker in all
# codecs, and Avro.
OWN_DEPENDENCIES = ("tests/record", "tests/network", "tests/web/records/test_avro.py")
EVERY_CODEC = "compat_tests/confluent/test_confluent.py::test_every_codec_round_trips"
# The commands use private names of kafka-python, of which users get the newest.
PRIVATE_NAMES = (
    "compat_tests/commands/test_connecting.py",
    "compat_tests/commands/test_records.py",
    "-k",
    "not memory",
)
# What tests the modules that can be compiled.
COMPILED = ("tests/handlers", "tests/log", "tests/network", "tests/protocol", "tests/record", "tests/replica")


class Outcome(NamedTuple):
    """What became of pytest runs: how many tests passed and failed. In CI a skipped test is a failed one."""

    passed: int
    failed: int

    def __and__(self, other: "Outcome") -> "Outcome":
        return Outcome(self.passed + other.passed, self.failed + other.failed)

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed"


def pytest(*arguments: str, packages: Path | None = None, root: Path = environment.ROOT) -> Outcome:
    """Runs pytest and counts. A run that breaks off, or that runs nothing, is a failure too.

    A few that fail run once more, alone: stock clients have races of their own. Who passes then is named, not hidden.
    """
    code, passed, failed, skipped = run_pytest(*arguments, packages=packages, root=root)
    if (code and not failed + IN_CI * skipped) or passed + failed + skipped == 0:
        print(f"pytest broke off with exit code {code}", flush=True)
        return Outcome(passed, failed + 1)
    if 0 < failed <= FEW:
        second_code, _, failed_again, _ = run_pytest(
            "-rA",
            "--last-failed",
            "--last-failed-no-failures=none",
            *arguments,
            *ALONE,
            packages=packages,
            root=root,
        )
        if second_code == 0:
            print(f"NOTE: {failed} failed at first and passed when run again: see their names above", flush=True)
        if second_code in (0, 1):
            passed, failed = passed + failed - failed_again, failed_again
    return Outcome(passed, failed + IN_CI * skipped)


def run_pytest(*arguments: str, packages: Path | None, root: Path) -> tuple[int, int, int, int]:
    """(exit code, passed, failed, skipped) of one run."""
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder) / "report.xml"
        code = python("-m", "pytest", "-q", f"--junit-xml={report}", *arguments, packages=packages, root=root)
        return code, *(count(report) if report.exists() else (0, 0, 0))


def count(report: Path) -> tuple[int, int, int]:
    """(passed, failed, skipped) from a JUnit report."""
    passed = failed = left_out = 0
    for suite in xml.etree.ElementTree.parse(report).iter("testsuite"):
        tests, failures, errors, skipped = (
            int(suite.get(name, 0)) for name in ("tests", "failures", "errors", "skipped")
        )
        passed += tests - failures - errors - skipped
        failed += failures + errors
        left_out += skipped
    return passed, failed, left_out


def check(_: argparse.Namespace) -> int:
    """ruff, mypy --strict for each system, generated code. (Layers and sizes are tests: tests/test_layers.py.)"""
    install()
    steps = (
        ("-m", "ruff", "check", "."),
        ("-m", "mypy"),
        *(
            ("-m", "mypy", f"--platform={name}", f"--cache-dir=.mypy_cache/{name}", "pykbroker")
            for name in OTHER_SYSTEMS
        ),
        ("-m", "tools.generate", "--check"),
    )
    with ThreadPoolExecutor() as pool:
        runs = {" ".join(step[1:]): pool.submit(python, *step) for step in steps}
    failed = [name for name, run in runs.items() if run.result()]
    if failed:
        print(f"check failed: {', '.join(failed)}", flush=True)
    return int(bool(failed))


def generate(_: argparse.Namespace) -> int:
    """Writes the generated modules from protocol_specs/."""
    install()
    return python("-m", "tools.generate")


def test(arguments: argparse.Namespace) -> int:
    """check, then tests/, with other versions of what pykbroker needs too, then the stock clients in compat_tests/.

    The last line tells the tests passed and failed.
    """
    install()
    with ExitStack() as folders:
        # Each of these leaves a core idle. The tests wait for all of them, so that no test runs on a crowded machine.
        with ThreadPoolExecutor() as pool:
            build = pool.submit(folders.enter_context, environment.compiled()) if shutil.which("cc") else None
            bed = pool.submit(beds)
            pool.submit(python, *FETCH_JARS)  # stock_clients() asks again, and counts a failure
            unchecked = check(arguments)
        outcome = bed.result() & pytest("tests", *TWO) & lowest()
        outcome &= compiled(build.result()) if build else without_compiler()
    newest()
    return unchecked | conclude(outcome & stock_clients(arguments))


def lowest() -> Outcome:
    """With the lowest versions of pykbroker's dependencies that pyproject.toml allows."""
    if environment.has_lowest():
        return with_packages(environment.LOWEST)
    print(f"Left out: the dependencies' lowest versions, which take Python {environment.OLDEST_PYTHON}", flush=True)
    return Outcome(0, 0)


def compiled(copy: Path | None) -> Outcome:
    """With the hot modules as machine code: mypyc believes every type that they declare."""
    if copy is None:
        print("FAILED: the build of machine code: see pip's message before the tests", flush=True)
        return Outcome(0, 1)
    return pytest(*COMPILED, *TWO, root=copy)


def without_compiler() -> Outcome:
    print(f"{'FAILED' if IN_CI else 'NOTE'}: no C compiler (cc): machine code is not tested", flush=True)
    return Outcome(0, int(IN_CI))


def windows(_: argparse.Namespace) -> int:
    """Makes the test bed for Windows (Wine, 1 GB) and runs compat_tests/windows. From then on `test` runs them too."""
    install()
    bed = windows_bed(is_asked_for=True)
    return conclude(bed if bed.failed else pytest("compat_tests/windows", *ALONE))


def beds() -> Outcome:
    """One after the other, since both use apt-get. A test that lacks its program is skipped, which fails in CI."""
    missing = [name for name in PROGRAMS if not shutil.which(name)]
    if missing and not (IN_CI and debian.install(*missing)):
        print(f"NOTE: some tests need programs; on Debian: {' '.join((*debian.INSTALL, *missing))}", flush=True)
    return windows_bed()


def windows_bed(*, is_asked_for: bool = False) -> Outcome:
    """Makes or renews the bed where it is wanted. Without a bed, pytest says which tests it leaves out."""
    is_wanted = is_asked_for or IN_CI or wine.is_there()
    if is_wanted and python("-m", "tools.windows.make", *(["--install-wine"] if IN_CI else [])):
        print("FAILED: the tests on Windows cannot run: see the message above", flush=True)
        return Outcome(0, 1)
    return Outcome(0, 0)


def newest() -> None:
    """With the newest ones, as a user gets them today. They change from day to day, and what an unchanged clone says of
    itself must not: a failure is told, for somebody to look at, and not counted."""
    with environment.newest() as folder:
        if folder is None:
            print("NOTE: `pip install .` fails today: see pip's message above", flush=True)
        elif (with_packages(folder) & pytest(*PRIVATE_NAMES, *TWO, packages=folder)).failed:
            names = sorted(path.stem for path in folder.glob("*.dist-info"))
            print(f"NOTE: tests fail, see above, with today's newest versions: {', '.join(names)}", flush=True)


def with_packages(folder: Path) -> Outcome:
    return pytest(*OWN_DEPENDENCIES, *TWO, packages=folder) & pytest(EVERY_CODEC, *ALONE, packages=folder)


def pin(_: argparse.Namespace) -> int:
    """Writes tools/requirements.txt, after a change of pyproject.toml or for newer versions of what comes along."""
    return environment.pin()


def compat(arguments: argparse.Namespace) -> int:
    """compat_tests/ against pykbroker, or against --bootstrap HOST:PORT, or with --oracle against the real Kafka."""
    install()
    return conclude(beds() & stock_clients(arguments))


def conclude(outcome: Outcome) -> int:
    print(outcome, flush=True)
    return int(outcome.failed > 0 or outcome.passed == 0)


def stock_clients(arguments: argparse.Namespace) -> Outcome:
    """What needs Java, and Maven to fetch Kafka's jars, is left out where those lack, but not in CI."""
    options = list(TWO_BY_FILES)
    if getattr(arguments, "oracle", False):
        options.append("--oracle")
    elif getattr(arguments, "bootstrap", None):
        options = [f"--bootstrap={arguments.bootstrap}"]
    if python(*FETCH_JARS) == 0:
        return pytest("compat_tests", *options)
    print(f"{'FAILED' if IN_CI else 'NOTE'}: the tests with Java cannot run: see the message above", flush=True)
    left_out = (f"--ignore=compat_tests/{name}" for name in NEED_JAVA)
    return pytest("compat_tests", *options, *left_out) & Outcome(0, int(IN_CI))


def bench(arguments: argparse.Namespace) -> int:
    """The same client load against pykbroker and the real Kafka, alternating in one run."""
    install()
    return python("-m", "tools.bench", *arguments.rest)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="tools/dev.py", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    for function in (check, test, generate, pin, windows, compat):
        command = commands.add_parser(function.__name__, help=function.__doc__)
        command.set_defaults(function=function)
    command.add_argument("--bootstrap", help="HOST:PORT of a running broker, ours or Kafka's")
    command.add_argument("--oracle", action="store_true", help="start the real Kafka and test against it")
    command = commands.add_parser("bench", help=bench.__doc__, add_help=False)
    command.set_defaults(function=bench)
    arguments, rest = parser.parse_known_args()
    if rest and arguments.function is not bench:
        parser.error(f"unknown arguments: {' '.join(rest)}")
    arguments.rest = rest
    result: int = arguments.function(arguments)
    return result


if __name__ == "__main__":
    sys.exit(main())
