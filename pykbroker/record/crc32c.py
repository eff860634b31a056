"""CRC-32C for batches and snapshots. Loads the crc32c package's C extension without importing the package. (Crc32C)

Importing the package loads importlib.metadata, email, zipfile and others, which costs a tenth of the startup time and 2
MB of memory.
"""

from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import module_from_spec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from crc32c import crc32c as crc32c


def _extension() -> Any:
    """Returns the C extension module, or the crc32c package itself if the extension is not found."""
    package = PathFinder.find_spec("crc32c")
    inside: ModuleSpec | None = None
    if package is not None:
        inside = PathFinder.find_spec("crc32c._crc32c", package.submodule_search_locations)
    if inside is None or inside.loader is None:
        import crc32c as package_itself

        return package_itself
    module = module_from_spec(inside)
    inside.loader.exec_module(module)
    return module


if not TYPE_CHECKING:
    crc32c = _extension().crc32c
