"""File functions that a test's mocks of `open`, `os`, `os.path` and `shutil` do not replace.

Work that a timer starts must use them, because a shared kit does that work during unrelated tests.
"""

import sys
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

# `os` and `builtins` copy their functions from these built-in modules, and a mock replaces only the copy.
if TYPE_CHECKING:
    import os

    real_os, real_open = os, open
else:
    real_os = sys.modules["nt" if "nt" in sys.builtin_module_names else "posix"]
    real_open = partial(sys.modules["_io"].open)  # a fake file system also replaces globals that are this function


def exists(path: str) -> bool:
    try:
        real_os.stat(path)
    except (OSError, ValueError):
        return False
    return True


def remove_tree(path: str) -> None:
    """Removes as much of a directory as it can. Unlike shutil.rmtree, it is safe only in a private directory."""
    with suppress(OSError):
        for entry in list(real_os.scandir(path)):
            if entry.is_dir(follow_symlinks=False):
                remove_tree(entry.path)
            else:
                with suppress(OSError):
                    real_os.unlink(entry.path)
        real_os.rmdir(path)
