"""Finds out which modules were compiled when pykbroker was installed, which PYKBROKER_COMPILE controls."""

import os
from importlib.machinery import PathFinder

import pykbroker

DESCRIPTIONS = {
    "plain": "nothing is compiled",
    "records": "the loops over records are compiled",
    "all": "the loops over records and the request path are compiled",
}


def current_build() -> str:
    """Returns a key of DESCRIPTIONS, by the files that tools/build_hook.py has added."""
    if PathFinder.find_spec("pykbroker._all__mypyc", pykbroker.__path__):
        return "all"
    records = [os.path.join(folder, "log", "records") for folder in pykbroker.__path__]
    return "records" if PathFinder.find_spec("pykbroker.log.records._walk", records) else "plain"
