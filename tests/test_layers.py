"""Who may import whom (the map in pykbroker/README.md), who may import trio, how large files and folders are."""

import ast
import re
from collections.abc import Iterator, Mapping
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

MAX_LOOSE_MODULES = 10

# From low to high. A package may import its own layer and those below it, as long as no cycle arises.
# An entry with a slash is a folder or a module that is in another layer than its package.
LAYERS: list[set[str]] = [
    {"errors", "ids", "clock", "verify", "system", "text", "diagnostics/events"},
    {"protocol", "record"},
    {"metadata", "log", "config", "security", "serde", "request", "pending", "channel", "services", "observability"}
    | {"schemas"},
    {"raft", "controller", "replica", "coordinator", "quota", "telemetry", "registry", "client"},
    {"handlers", "controller_link", "share"},
    {"dispatch", "network", "controller/apis", "capture", "state", "diagnostics"},
    {"handlers/broker", "handlers/controller"},  # no module below imports them: the dispatcher loads them by name
    {"node"},
    {"admin"},
    {"supervisor"},
    {"web"},
    {"testing"},
    {"web/all_routes", "web/kit_routes", "web/fresh_kits", "web/openapi"},  # web/site loads them by name
    {"cli", "demo", "__main__", "__init__"},
]
LAYER_OF = {package: layer for layer, packages in enumerate(LAYERS) for package in packages}
KIT_USERS = {"web/kit_routes.py", "web/fresh_kits.py", "cli/run/once.py", "cli/run/shake.py"}
# Packages in which some modules import each other. Do not add to this list.
HAVE_CYCLES = {"cli", "coordinator", "share"}
# A broker call gets a LocalBroker, whose annotations name the cluster that runs the call.
HAVE_CYCLES_FOR_TYPES = {"admin"}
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
            for alias in node.names:  # `from package import module`
                module = f"{node.module}.{alias.name}"
                target = PACKAGE.parent / module.replace(".", "/")
                if module.startswith("pykbroker.") and _is_module(target):
                    yield module, id(node) in for_types


def _is_module(path: Path) -> bool:
    """Compares names exactly, because a file system may ignore case and take the class Broker for broker.py."""
    return path.parent.is_dir() and bool({path.name, f"{path.name}.py"} & _names_in(path.parent))


@cache
def _names_in(folder: Path) -> set[str]:
    return {path.name for path in folder.iterdir()}


def package_imports() -> Iterator[tuple[str, str, str]]:
    """Yields (file, its package, imported package) for each run-time import between packages, also lazy ones."""
    for path in sources():
        own = package_of(name_of(path))
        for module, for_types in imports(path):
            if module.startswith("pykbroker.") and not for_types:
                imported = package_of(module.removeprefix("pykbroker.").replace(".", "/"))
                if imported != own:
                    yield name_of(path), own, imported


def cycle_in(graph: Mapping[str, set[str]]) -> str | None:
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        return " ← ".join(error.args[1])
    return None


@pytest.mark.slow
def test_imports_follow_the_layers() -> None:
    assert not {(name, imported) for name, own, imported in package_imports() if LAYER_OF[imported] > LAYER_OF[own]}


@pytest.mark.slow
def test_there_is_no_cycle_between_packages() -> None:
    graph: dict[str, set[str]] = {}
    for _, own, imported in package_imports():
        graph.setdefault(own, set()).add(imported)
    assert cycle_in(graph) is None


@pytest.mark.slow
def test_only_the_modules_that_serve_kits_import_the_test_kit() -> None:
    assert {name for name, _, imported in package_imports() if imported == "testing"} <= KIT_USERS


@pytest.mark.slow
def test_modules_of_a_package_import_one_way() -> None:
    """Imports for the type checker count too: if two modules need each other's names, one name belongs elsewhere."""
    cycles = []
    for package in {path.parent for path in PACKAGE.glob("*/__init__.py")}:
        if package.name in HAVE_CYCLES:
            continue
        counts_types = package.name not in HAVE_CYCLES_FOR_TYPES
        graph = {
            f"pykbroker.{name_of(path)[:-3].replace('/', '.')}": {
                imported for imported, for_types in imports(path) if counts_types or not for_types
            }
            for path in package.rglob("*.py")
        }
        cycles.append(cycle_in(graph))
    assert not list(filter(None, cycles))


def test_few_modules_are_outside_of_packages() -> None:
    assert len(list(PACKAGE.glob("*.py"))) <= MAX_LOOSE_MODULES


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
