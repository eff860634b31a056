"""Finds out which modules were compiled when pykbroker was installed, which PYKBROKER_COMPILE controls."""

from importlib.machinery import PathFinder

import pykbroker

DESCRIPTIONS = {
    "plain": "nothing is compiled",
    "records": "the loops over records are compiled",
    "all": "the loops over records and the request path are compiled",
}


def current_build() -> str:
    """Returns a key of DESCRIPTIONS. tools/build_hook.py names mypyc's shared library after the build."""
    for build in ("all", "records"):
        if PathFinder.find_spec(f"pykbroker._{build}__mypyc", pykbroker.__path__):
            return build
    return "plain"
