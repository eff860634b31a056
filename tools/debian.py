"""Installs programs that tests need from Debian's packages. For CI: on a developer's machine nothing is installed."""

import os
import shutil
import subprocess

INSTALL = ("apt-get", "install", "--no-install-recommends")
_PATIENT = ("-qq", "-o", "Acquire::Retries=3", "-o", "DPkg::Lock::Timeout=120")


def install(*packages: str) -> bool:
    """False without apt-get or root, and when apt-get fails."""
    if not (shutil.which("apt-get") and os.geteuid() == 0):
        return False
    steps = ("apt-get", "update"), ("env", "DEBIAN_FRONTEND=noninteractive", *INSTALL, "--yes", *packages)
    return all(subprocess.call([*step, *_PATIENT], stdin=subprocess.DEVNULL) == 0 for step in steps)
