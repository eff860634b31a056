"""Who may import whom (the map in pykbroker/README.md), who may import trio, how large files and folders are."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

PACKAGE = Path(__file__).resolve().parent.parent / "pykbroker"
GENERATED = {"protocol/messages", "protocol/persisted", "protocol/embedded"}
GENERATED_FILES = {
    "protocol/apis.py",
    "protocol/error_codes.py",
    "protocol/enums.py",
    "config/broker_config.py",
    "config/definitions.py",
    "config/topic_config.py",
}
MAX_LINES = 600
MAX_FILES = 25
# One file an API: found by its name, however many there are.
ONE_AN_API = {"handlers/broker", "handlers/controller"}

LAYERS = {
    0: {"errors", "ids", "clock", "verify", "system", "text", "diagnostics/events", "capture/redaction"},
    1: {"protocol", "record"},
    2: {"metadata", "log", "config", "security", "serde"},
    3: {"raft", "controller", "replica", "coordinator", "quota", "telemetry"},
    4: {"network", "controller_link", "share"},
    5: {"handlers", "controller/apis", "dispatch", "request", "services", "channel", "pending"}
    | {"observability", "capture", "state", "diagnostics"},
    6: {"node", "admin", "web", "cli", "supervisor", "testing", "demo", "__main__", "__init__"},
}
# `controller/apis` stands above the folder that it lies in.
LAYER_OF = {package: layer for layer, packages in LAYERS.items() for package in packages}
# Besides the layers strictly below: what one package may import of its own layer or above.
ALSO = {
    "diagnostics/events": {"clock", "ids"},
    "protocol": {"protocol"},
    "record": {"record", "protocol"},
    "config": {"metadata"},
    "capture/redaction": {"config", "protocol"},
    "security": {"metadata", "config", "request"},
    "raft": {"log", "pending"},
    "controller": {"raft", "request", "pending"},
    "replica": {"coordinator", "request", "services", "pending"},
    "coordinator": {"request", "pending"},
    "network": {"request", "dispatch", "observability", "pending"},
    "controller_link": {"request", "services", "channel", "handlers", "pending"},
    "share": {"request", "pending"},
    "telemetry": {"coordinator"},
}
# Packages in which some modules import each other; no other may join them.
HAVE_CIRCLES = {"cli", "coordinator", "share"}
TRIO_PLACES = ("network/", "node/", "web/", "cli/", "testing/", "admin/")
TRIO_FILES = {"pending.py"}


def sources() -> list[Path]:
    return sorted(PACKAGE.rglob("*.py"))


def name_of(path: Path) -> str:
    return path.relative_to(PACKAGE).as_posix()


def is_generated(name: str) -> bool:
    return name in GENERATED_FILES or any(name.startswith(folder) for folder in GENERATED)


def package_of(name: str) -> str:
    """The entry of LAYERS to which a module of ours belongs: `log/segment.py` to log."""
    own = name.removesuffix(".py")
    inner = "/".join(own.split("/")[:2])
    return inner if inner in LAYER_OF else own.split("/")[0]


@cache
def imports(path: Path) -> list[tuple[str, bool]]:
    """Every module imported anywhere in the file, with whether the import is for the type checker alone."""
    return list(_imports(path))


def _imports(path: Path) -> Iterator[tuple[str, bool]]:
    tree = ast.parse(path.read_text(encoding="utf-8"))
    for_types = {
        id(inner)
        for node in ast.walk(tree)
        if isinstance(node, ast.If) and "TYPE_CHECKING" in ast.unparse(node.test)
        for inner in ast.walk(node)
    }
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield alias.name, id(node) in for_types
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{name_of(path)}: relative import"
            yield node.module or "", id(node) in for_types


@pytest.mark.slow
def test_imports_follow_the_layers() -> None:
    found = []
    for path in sources():
        own = package_of(name_of(path))
        allowed = {own} | ALSO.get(own, set())
        allowed |= {package for package, layer in LAYER_OF.items() if layer < LAYER_OF[own]}
        if LAYER_OF[own] >= 5:
            allowed |= {package for package, layer in LAYER_OF.items() if layer <= LAYER_OF[own]}
        for module, for_types in imports(path):
            parts = module.split(".")
            if parts[0] != "pykbroker" or for_types or len(parts) == 1:
                continue
            if package_of("/".join(parts[1:])) not in allowed:
                found.append(f"{name_of(path)} imports {module}: not allowed for {own}")
    assert not found


def test_modules_of_a_package_import_one_way() -> None:
    """For the type checker too: of two that need each other's names, one has a name that belongs elsewhere."""
    circles = []
    for package in {path.parent for path in PACKAGE.glob("*/__init__.py")}:
        if package.name in HAVE_CIRCLES:
            continue
        modules = {path: f"pykbroker.{name_of(path)[:-3].replace('/', '.')}" for path in package.rglob("*.py")}
        graph = {module: {imported for imported, _ in imports(path)} for path, module in modules.items()}
        try:
            TopologicalSorter(graph).prepare()
        except CycleError as error:
            circles.append(" ← ".join(error.args[1]))
    assert not circles


def test_trio_is_visible_in_the_file_names() -> None:
    """Only *_loop.py and the I/O packages may import it."""
    found = []
    for path in sources():
        name = name_of(path)
        if name.startswith(TRIO_PLACES) or name in TRIO_FILES or name.endswith("_loop.py"):
            continue
        if any(module.split(".")[0] == "trio" and not for_types for module, for_types in imports(path)):
            found.append(name)
    assert not found


def test_handlers_never_import_handlers() -> None:
    for path in (PACKAGE / "handlers").rglob("*.py"):
        for module, _ in imports(path):
            parts = module.split(".")
            assert not (parts[:2] == ["pykbroker", "handlers"] and len(parts) == 4), f"{name_of(path)} imports {module}"


def test_nothing_below_imports_the_nodes_or_the_test_kit() -> None:
    for path in sources():
        if LAYER_OF[package_of(name_of(path))] == 6:
            continue
        for module, for_types in imports(path):
            assert for_types or not module.startswith(("pykbroker.node", "pykbroker.testing")), name_of(path)


def test_no_hand_written_file_is_large() -> None:
    """What are the two things in a file that is?"""
    lines = {name_of(path): path.read_text(encoding="utf-8").count("\n") for path in sources()}
    assert not {name: count for name, count in lines.items() if count > MAX_LINES and not is_generated(name)}


def test_a_folder_is_taken_in_at_one_look() -> None:
    files: dict[str, int] = {}
    for path in sources():
        folder = name_of(path.parent)
        if path.name != "__init__.py" and folder not in ONE_AN_API and not is_generated(folder):
            files[folder] = files.get(folder, 0) + 1
    assert not {folder: count for folder, count in files.items() if count > MAX_FILES}


def test_only_the_system_package_knows_platforms() -> None:
    """Other modules may name one for the type checker."""
    question = re.compile(r"sys\.platform(?!.*type checker)")
    asking = [name_of(path) for path in sources() if question.search(path.read_text("utf-8"))]
    assert not [name for name in asking if not name.startswith("system/")]
