"""Installs programs that tests need from Debian's packages. For CI: on a developer's machine nothing is installed."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

INSTALL = ("apt-get", "install", "--no-install-recommends")
_PATIENT = ("-qq", "-o", "Acquire::Retries=3", "-o", "DPkg::Lock::Timeout=120")
SERVICE_POLICY = Path("/usr/sbin/policy-rc.d")


def install(*packages: str) -> bool:
    """Installs the packages. Returns False if apt-get is missing or fails, or if the user is not root."""
    if not (shutil.which("apt-get") and os.geteuid() == 0):
        return False
    steps = ("apt-get", "update"), ("env", "DEBIAN_FRONTEND=noninteractive", *INSTALL, "--yes", *packages)
    with _no_service_starts():
        return all(subprocess.call([*step, *_PATIENT], stdin=subprocess.DEVNULL) == 0 for step in steps)


@contextmanager
def _no_service_starts() -> Iterator[None]:
    """Keeps packages such as nginx from starting their service. A machine's own policy is left in place."""
    if os.path.lexists(SERVICE_POLICY):
        yield
        return
    SERVICE_POLICY.write_text("#!/bin/sh\nexit 101\n")  # 101 tells invoke-rc.d that the action is forbidden
    try:
        SERVICE_POLICY.chmod(0o755)
        yield
    finally:
        SERVICE_POLICY.unlink()
