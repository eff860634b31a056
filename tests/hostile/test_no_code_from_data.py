"""No data from the network or the disk is ever executed as code.

Kafka had such defects: CVE-2023-25194, CVE-2025-27817, CVE-2025-27818 and CVE-2025-27819.
"""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

PACKAGE = Path(__file__).resolve().parents[2] / "pykbroker"
MODULES = {"pickle", "marshal", "shelve", "yaml", "dill", "urllib", "http", "requests", "xml"}
CALLS = {"eval", "exec", "compile", "__import__"}
FORBIDDEN = MODULES | CALLS
# Fetches an identity provider's keys. The URL comes from the node's own settings and must be allowed by KAFKA_OPTS.
ALLOWED = {"broker/security/sasl/key_set.py": {"urllib", "http"}}
# The commands' HTTP client, which connects to an address that the user gives or to the user's own broker.
ALLOWED |= {"workbench/discovery/http_client.py": {"http"}}
# The image's readiness checks, which request the address on their command line.
ALLOWED |= {"image/scripts/readiness.py": {"urllib", "http"}}
# Serves ZooKeeper's health checks in the image, and requests nothing.
ALLOWED |= {"image/zookeeper/health.py": {"http"}}
# A spool reads back only what this process has written to an anonymous file. A record's data stays bytes.
ALLOWED |= {"workbench/serde/dumps/ordering.py": {"marshal"}, "workbench/serde/temporary/spool.py": {"marshal"}}
# A broker and its query's child process exchange their own objects through private pipes. A record's data stays bytes.
ALLOWED |= {f"workbench/admin/sql/{name}.py": {"pickle"} for name in ("child", "process")}
# These names only parse and format text.
HARMLESS = ("urllib.parse.", "urllib.request.url2pathname", "http.HTTPStatus", "http.client.responses")


@pytest.mark.slow
def test_the_package_uses_no_code_loading_or_url_fetching_modules() -> None:
    """In Kafka, configs could load code (CVE-2023-25194, 2025-27818, 2025-27819) and read files and URLs
    (CVE-2024-31141, CVE-2025-27817).
    """
    found = [f"{path.name}: {what}" for path in sorted(PACKAGE.rglob("*.py")) for what in dangers(path)]
    assert not found


def dangers(path: Path) -> Iterator[str]:
    forbidden = FORBIDDEN - ALLOWED.get(path.relative_to(PACKAGE).as_posix(), set())
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        modules: set[str] = set()
        if isinstance(node, ast.Import):
            modules = {alias.name.split(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            names = (f"{node.module}.{alias.name}" for alias in node.names)
            modules = {name.split(".")[0] for name in names if not name.startswith(HARMLESS)}
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
            modules = {node.func.id} & CALLS
        yield from modules & forbidden
