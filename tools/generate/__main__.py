"""python -m tools.generate [--check]: writes the generated modules and reference pages, or lists stale ones."""

import sys
from collections.abc import Callable
from pathlib import Path

from tools.generate import apis, configs, enums, errors, features, messages, record_types, releases, schemas

ROOT = Path(__file__).resolve().parents[2]
SPECS = ROOT / "protocol_specs"
# Folders that hold only generated files. Any other module in them is stale.
FOLDERS = ("messages", "embedded", "persisted")


def expected() -> dict[str, str]:
    """Returns the text of every generated module, by path relative to the project root."""
    generators: tuple[Callable[[Path], dict[str, str]], ...] = (
        messages.generate,
        apis.generate,
        errors.generate,
        enums.generate,
        features.generate,
        record_types.generate,
        releases.generate,
        schemas.generate,
    )
    files = dict(configs.generate())
    for generator in generators:
        files |= generator(SPECS)
    return files


def reference_pages() -> dict[str, str]:
    """Returns the reference pages, the project schema and the public names. The generated modules must be current."""
    from tools.generate import (
        command_reference,
        ignored_reference,
        kit_reference,
        mishap_reference,
        project_reference,
        public_surface,
        route_reference,
    )

    pages = kit_reference.generate() | command_reference.generate() | project_reference.generate()
    pages |= mishap_reference.generate() | ignored_reference.generate() | route_reference.generate()
    return pages | public_surface.generate()


def stale(files: dict[str, str]) -> list[Path]:
    """Returns the generated modules whose spec no longer exists."""
    folders = [ROOT / "pykbroker" / "protocol" / name for name in FOLDERS]
    found = (path for folder in folders for path in folder.rglob("*.py"))
    return [path for path in found if path.relative_to(ROOT).as_posix() not in files]


def main(arguments: list[str]) -> int:
    if arguments not in ([], ["--check"]):
        print(__doc__, file=sys.stderr)
        return 2
    files = expected()
    leftover = stale(files)
    if arguments:
        outdated = [*differing(files), *(path.relative_to(ROOT).as_posix() for path in leftover)]
        outdated = outdated or differing(reference_pages())
        for name in outdated:
            print(f"{name} differs from its source: run `python3 tools/dev.py generate`")
        return 1 if outdated else 0
    written = write(files)
    for path in leftover:
        path.unlink()
    pages = reference_pages()
    written += write(pages)
    print(f"{written} written, {len(leftover)} removed, {len(files) + len(pages)} generated files in all")
    return 0


def differing(files: dict[str, str]) -> list[str]:
    return [name for name, text in files.items() if not is_current(ROOT / name, text)]


def write(files: dict[str, str]) -> int:
    """Writes the files that differ, and returns their number."""
    names = differing(files)
    for name in names:
        path = ROOT / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(files[name], encoding="utf-8", newline="\n")
    return len(names)


def is_current(path: Path, text: str) -> bool:
    return path.exists() and path.read_text(encoding="utf-8") == text


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
