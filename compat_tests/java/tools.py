"""Runs Kafka's command-line tools by class name, from the jars that tools/oracle fetches."""

import atexit
import base64
import subprocess
from functools import cache
from pathlib import Path
from typing import Self

from tools.oracle.jars import VERSION, brief, jars

OPTIONS = ("-Xmx256m", *brief(), "-Dorg.slf4j.simpleLogger.defaultLogLevel=error")
CONFIGS = ("kafka.admin" if VERSION == "4.3.1" else "org.apache.kafka.tools") + ".ConfigCommand"


def command(tool: str, *arguments: str) -> list[str]:
    return ["java", *OPTIONS, "-cp", f"{jars()}/*", tool, *arguments]


def run(tool: str, *arguments: str, stdin: str = "", seconds: int = 90, expect: int = 0) -> str:
    """Returns the tool's stdout and stderr. Asserts that the exit code is `expect`."""
    done = subprocess.run(
        command(tool, *arguments), input=stdin, capture_output=True, text=True, timeout=seconds, check=False
    )
    output = done.stdout + done.stderr
    assert done.returncode == expect, f"{tool} exited with {done.returncode}:\n{output[-4000:]}"
    return output


class ToolShell:
    """A context manager that runs many tool calls in one JVM."""

    def __init__(self) -> None:
        self._process = subprocess.Popen(
            ["java", *OPTIONS, "-cp", f"{jars()}/*", str(Path(__file__).with_name("Tools.java"))],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()

    def call(self, tool: str, *arguments: str, stdin: str = "") -> tuple[int, str]:
        """Returns the tool's exit code and its combined output."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        encoded = base64.b64encode(stdin.encode()).decode()
        print("\x1f".join((encoded, tool, *arguments)), file=self._process.stdin, flush=True)
        lines: list[str] = []
        for line in self._process.stdout:
            if line.startswith("\x1e"):
                return int(line[1:]), "".join(lines).removesuffix("\n")
            lines.append(line)
        raise AssertionError(f"{tool} has taken the JVM with it:\n{''.join(lines)[-4000:]}")

    def run(self, tool: str, *arguments: str, expect: int = 0) -> str:
        """Returns the tool's output. Asserts that the exit code is `expect`."""
        code, output = self.call(tool, *arguments)
        assert code == expect, f"{tool} {arguments} exited with {code}:\n{output[-4000:]}"
        return output


def run_in_shared_jvm(tool: str, *arguments: str, expect: int = 0) -> str:
    """Works like run(), but saves the start of a JVM. Do not use it for clients or in a network namespace."""
    try:
        return _shared_shell().run(tool, *arguments, expect=expect)
    except BaseException:
        _shared_shell.cache_clear()  # after a timeout, the next test would read this tool's output
        raise


@cache
def _shared_shell() -> ToolShell:
    shell = ToolShell()
    atexit.register(shell.__exit__)
    return shell
