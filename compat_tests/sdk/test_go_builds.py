"""Go's linters and coverage give the same results before and after `pykbroker sdk go`."""

import re
from pathlib import Path

import pytest

from compat_tests.sdk.project import TIMEOUT_SECONDS, Project

pytestmark = [pytest.mark.own_broker, pytest.mark.go, pytest.mark.timeout(TIMEOUT_SECONDS)]

# Built from source, because it rejects a module for a newer Go than the one that built it.
GOLANGCI_LINT = "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0"
PRICE = "package shop\n\nfunc price(count int) int {\n\tif count > 10 {\n\t\treturn 2\n\t}\n\treturn 3\n}\n"
PRICE_TEST = 'package shop\n\nimport "testing"\n\nfunc TestPrice(t *testing.T) { price(1) }\n'
ALL_LINTERS = """version: "2"
linters: {default: all}
formatters: {enable: [gci, gofumpt, goimports, golines]}
issues: {max-issues-per-linter: 0, max-same-issues: 0}
"""


@pytest.fixture
def shop(project: Project) -> Project:
    project.write("go.mod", "module example.com/shop\n\ngo 1.27\n")
    project.write("price.go", PRICE)
    project.write("price_test.go", PRICE_TEST)
    return project


def test_the_printed_folder_keeps_the_coverage(shop: Project) -> None:
    def coverage() -> str:
        shop.run("go", "test", "-vet=off", "-coverprofile=profile", "./...")
        return shop.run("go", "tool", "cover", "-func=profile")

    before = coverage()
    [command] = re.findall(r"^  (pykbroker .*)", shop.run("pykbroker", "sdk", "go"), re.MULTILINE)
    gofmt = Path(shop.run("go", "env", "GOROOT").strip(), "bin", "gofmt")
    assert shop.run(gofmt, "-l", ".") == ""

    (shop.folder / "internal").rename(shop.folder.parent / "removed")
    [path] = re.findall(r'import (".+")', shop.run(*command.split()))
    shop.write("kit_test.go", f"package shop\n\nimport {path}\n\nvar _ = pykbroker.Start\n")
    assert coverage() == before


@pytest.mark.full
def test_the_linters_and_formatters_skip_the_copy(shop: Project, tmp_path: Path) -> None:
    def results() -> tuple[str, str]:
        shop.run("go", "vet", "./...")
        linter = "go", "run", GOLANGCI_LINT
        findings = shop.run(*linter, "run", "--allow-parallel-runners", expect=1)
        # Its warnings about deprecated linters come in any order.
        return re.sub(r"(?m)^level=warning .*\n", "", findings), shop.run(*linter, "fmt", "--diff")

    shop.environment["GOLANGCI_LINT_CACHE"] = str(tmp_path / "cache")
    shop.write(".golangci.yml", ALL_LINTERS)
    before = results()
    assert "price.go" in before[0]
    shop.run("pykbroker", "sdk", "go")
    assert results() == before
