"""Runs the blocks of every page from first to last, in an empty home directory."""

import errno
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from compat_tests.manual.checks import CHECKS, contributing
from compat_tests.manual.not_run import NOT_RUN, NotRun
from compat_tests.manual.page import CI, PAGES, README, Block, blocks, does_something, has_effect
from compat_tests.manual.person import KAFKA_TOOLS, Person
from compat_tests.manual.scenes import SCENES
from compat_tests.manual.varying import VARYING
from tests.support.brokers import READY, ROOT
from tools.oracle.cluster import HOST

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(3600)]
# Programs that pages use and that a machine may lack.
PROGRAMS = ("curl", "kcat")


@contextmanager
def consecutive_ports(count: int) -> Iterator[int]:
    """Reserves `count` free ports and yields the first. Other tests see the reservation by the open port after them.

    They are below the range from which systems give ports to outgoing connections. One of those could otherwise take
    the port of a broker that a page has stopped for a moment."""
    for first in range(14_000, 15_000, 10):
        with ExitStack() as reservation:
            try:
                reservation.enter_context(socket.create_server((HOST, first + count)))
                for port in range(first, first + count):
                    socket.create_server((HOST, port)).close()
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
                continue
            yield first
            return
    raise AssertionError(f"no {count} ports in a row are free")


def clone(folder: Path) -> None:
    """Copies the files that a clone of the repository would have."""
    names = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, capture_output=True, text=True, check=True
    )
    for name in names.stdout.splitlines():
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name)


def steps_of(page: Path) -> list[Block]:
    return [block for block in blocks(page) if not any(entry.matches(page.stem, block) for entry in NOT_RUN)]


def uses(page: Path, *programs: str) -> bool:
    typed = "\n".join(step.content for step in steps_of(page) if step.kind in ("sh", "console"))
    return not set(programs).isdisjoint(typed.split())


def with_marks(page: Path) -> object:
    marks = [pytest.mark.program(name) for name in PROGRAMS if uses(page, name)]
    if uses(page, *KAFKA_TOOLS):
        marks.append(pytest.mark.java)
    if page == README:
        marks.append(pytest.mark.program("zsh"))
    return pytest.param(page, marks=marks, id=page.stem)


def follow(page: Path, home: Path, *, uses_zsh: bool = False) -> None:
    steps, check = steps_of(page), CHECKS.get(page.stem)
    assert check or any(map(does_something, steps)), f"{page.name} has nothing to run: add a check to checks.py"
    for number, step in enumerate(steps, 1):
        assert has_effect(step, steps[number:]), f"this block has no effect, so nothing tests it:\n{step.content}"
    with consecutive_ports(8) as port, Person(home, port, uses_zsh=uses_zsh) as person:
        if uses(page, *KAFKA_TOOLS):
            person.install_kafka()
        if any(re.search(r" install '?\.", step.content) for step in steps):
            clone(home)
        take_steps(person, page, steps)
        if check:
            check(page.read_text("utf-8"), person)


def take_steps(person: Person, page: Path, steps: list[Block]) -> None:
    for step in steps:
        with ExitStack() as stack:
            for (name, start), scene in SCENES.items():
                if name == page.stem and step.content.startswith(start):
                    stack.enter_context(scene(person))
            person.follow(step, VARYING.get(page.stem, {}))


@pytest.mark.parametrize("page", [with_marks(page) for page in PAGES if page != CI])
def test_the_instructions_of_a_page_work(page: Path, tmp_path: Path) -> None:
    follow(page, tmp_path, uses_zsh=page == README)


def test_the_recipes_for_contributors_work(tmp_path: Path) -> None:
    text = (ROOT / "tools" / "README.md").read_text("utf-8").partition("\n## Contributing\n")[2].partition("\n## ")[0]
    (page := tmp_path / "contributing.md").write_text(text, "utf-8")
    follow(page, tmp_path)
    contributing(text)


def blocks_of(name: str) -> list[Block]:
    [page] = [page for page in PAGES if page.stem == name]
    return list(blocks(page))


@pytest.mark.parametrize(
    ("shell", "script"),
    [
        pytest.param("bash", "{}\ncomplete -p pykbroker", id="bash"),
        pytest.param(
            "zsh",
            "autoload compinit; compinit -u -D\n{}\nprint ${{(k)_comps[pykbroker]}}",
            marks=pytest.mark.program("zsh"),
            id="zsh",
        ),
        pytest.param("fish", "{}\ncomplete -c pykbroker", marks=pytest.mark.program("fish"), id="fish"),
    ],
)
def test_a_completion_line_registers_the_command(shell: str, script: str, tmp_path: Path) -> None:
    lines = [line for block in blocks_of("commands") for line in block.content.splitlines()]
    [line] = [line for line in lines if f"completion {shell}" in line]
    with consecutive_ports(8) as port, Person(tmp_path, port) as person:
        person.run([shell, "-c", script.format(line)])
    assert re.fullmatch(r"(complete .*)?pykbroker( .*)?", person.printed.strip())


def test_the_compose_service_is_that_of_the_tested_example() -> None:
    [service] = [block for block in blocks_of("containers") if block.content.lstrip().startswith("kafka:")]
    settings = service.content[service.content.index("    ports:") :]
    assert settings in (ROOT / "tools" / "image" / "compose.yaml").read_text("utf-8")


@pytest.mark.parametrize("entry", NOT_RUN, ids=lambda entry: f"{entry.page}: {entry.reason}")
def test_a_block_that_is_not_run_exists_and_so_does_its_test(entry: NotRun) -> None:
    assert sum(entry.matches(entry.page, block) for block in blocks_of(entry.page)) == 1
    file, _, function = entry.covered_by.partition("::")
    assert re.search(rf"^def {function}\(", (ROOT / file).read_text("utf-8"), re.MULTILINE)


def test_each_scene_check_and_varying_text_belongs_to_a_page() -> None:
    assert [key for key in SCENES if sum(block.content.startswith(key[1]) for block in blocks_of(key[0])) != 1] == []
    assert set(CHECKS) <= {page.stem for page in PAGES}
    for page, texts in VARYING.items():
        assert [text for text in texts if not any(text in block.content for block in blocks_of(page))] == []


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("Only prose.\n", "nothing to run"),
        ("```sh\npython3 tools/dev.py test\n```\n", "nothing to run"),
        ("```sh\ntrue\n```\n```ruby\nputs 1\n```\n", "kind 'ruby' cannot be run"),
        ("```sh\ntrue\n```\n```\nno kind\n```\n", "kind '' cannot be run"),
        ("```console\necho no prompt\n```\n", "must begin with"),
        ("```console\n$ false\n```\n", "ended with 1"),
        ("```console\n$ echo 3 records\n4 records\n```\n", "the page shows"),
        ("```console\n$ echo 3 kB\n3 MB\n```\n", "the page shows"),
        ("```console\n$ echo one; echo two\none\n```\n", "the page shows"),
        ("```console\n$ echo one two\none …\n```\n", "the page shows"),
        ("```sh\necho one two\n```\n```text\none …\n```\n", "the page shows"),
        ("```sh\npykbroker\npykbroker topics\n```\n", "keeps the terminal"),
        ("```sh\nfalse | true\n```\n", "ended with 1"),
        ("```sh\nfalse\ntrue\n```\n", "ended with 1"),
        ("```sh\nfalse; true\n```\n", "parts that failed"),
        ("```console\n$ false; true\n```\n", "parts that failed"),
        ("```sh\necho $(false)\n```\n", "parts that failed"),
        ("```sh\nexport ID=$(false)\n```\n", "parts that failed"),
        ("```sh\nfalse &\n```\n", "in the background"),
        ("```sh\nfalse; pykbroker --ephemeral\n```\n", "ended:"),
        ("```sh\necho '{}' | pykbroker wire encode\n```\n", "does not show these errors"),
        ("```console\n$ echo 'It failed' >&2\n```\n", "does not show these errors"),
        ("```sh\nsh -c 'echo sh: no such topic >&2'\n```\n", "does not show these errors"),
        ("```sh\necho one error; echo two\n```\n```text\ntwo\n```\n", "does not show these errors"),
        ("```sh\necho one error\necho two errors\n```\n```text\ntwo errors\n```\n", "does not show these errors"),
        ("```python\nimport threading\nthreading.Thread(target=[].pop).start()\n```\n", "does not show these errors"),
        ("```sh\ntrue\n```\n```python\ndef test_it(): assert False\n```\n", "has no effect"),
        ("```python\n# test_it.py\nassert False\n```\n```sh\ntrue\n```\n", "has no effect"),
        ("```sh\ntrue\n```\n```toml\n# pykbroker.toml\n[\n```\n", "has no effect"),
        ("```sh\ntrue\n```\n```sh\n# false\n```\n", "has no effect"),
        ("```sh\ntrue\n```\n```text\n```\n", "has no effect"),
        ("```sh\ntrue\n```\n~~~sh\nfalse\n~~~\n", "not read as a block"),
        ("```sh\ntrue\n```\n```sh\nfalse\n", "not read as a block"),
    ],
    ids=[
        "prose",
        "only the tests",
        "unknown kind",
        "no kind",
        "no prompt",
        "exit code",
        "number",
        "unit",
        "more output",
        "wildcard in a transcript",
        "wildcard in text",
        "command after a server",
        "failure in a pipe",
        "failure in a block",
        "failure in a line",
        "failure in a line on a terminal",
        "failure in a substitution",
        "failure in an export",
        "failure in the background",
        "failure before a server",
        "error on stdout",
        "error on stderr",
        "diagnostic on stderr",
        "error left out of the output",
        "error of an earlier command",
        "error in a thread",
        "function that is not called",
        "file that is not used",
        "project file that is not used",
        "only a comment",
        "no output to compare",
        "other fence",
        "open fence",
    ],
)
def test_a_wrong_page_fails(text: str, complaint: str, tmp_path: Path) -> None:
    (page := tmp_path / "wrong.md").write_text(text)
    with pytest.raises(AssertionError, match=complaint):
        follow(page, tmp_path)


@pytest.mark.program("zsh")
@pytest.mark.parametrize(
    ("commands", "complaint"),
    [
        ("test a = a  # compares", "too many arguments"),
        ("# a comment\ntrue", "command not found: #"),
        ("echo package[extra]", "no matches found"),
        ("false; true", "ended with 1"),
        ("pykbroker --ephemeral  # serves", "ended:"),
    ],
)
def test_a_page_fails_if_zsh_does(commands: str, complaint: str, tmp_path: Path) -> None:
    (page := tmp_path / "wrong.md").write_text(f"```sh\n{commands}\n```\n")
    with pytest.raises(AssertionError, match=complaint):
        follow(page, tmp_path, uses_zsh=True)


@pytest.mark.parametrize(
    "text",
    ["```sh\necho one error\n```\n```text\none error\n```\n", "```console\n$ echo one error\none error\n```\n"],
    ids=["text", "transcript"],
)
def test_a_page_may_show_an_error(text: str, tmp_path: Path) -> None:
    (page := tmp_path / "right.md").write_text(text)
    follow(page, tmp_path)


@pytest.mark.parametrize(
    ("script", "complaint"),
    [
        ("trap 'exit 3' INT", "a server ended with 3"),
        ("trap 'exit 0' INT; echo '2026-03-01 14:00:00.000 ERROR log: disk full'", "does not show these errors"),
    ],
    ids=["exit code", "log"],
)
def test_a_server_is_checked_when_another_replaces_it(script: str, complaint: str, tmp_path: Path) -> None:
    (server := tmp_path / "pykbroker").write_text(f"#!/bin/sh\n{script}\necho '{READY}'\nwhile :; do sleep 1; done\n")
    server.chmod(0o755)
    (page := tmp_path / "wrong.md").write_text("```sh\n./pykbroker\n```\n```sh\npykbroker --ephemeral\n```\n")
    with pytest.raises(AssertionError, match=complaint):
        follow(page, tmp_path)
