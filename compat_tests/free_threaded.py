"""Provides free-threaded Python, and the wheels that pykbroker needs there."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tools import environment, image_python
from tools.testrun.offline import WHEELS

RELEASE = "3.14.7"


def python() -> Path:
    return image_python.from_conda_forge(RELEASE, is_free_threaded=True)


def download() -> None:
    """Adds the wheels to WHEELS. Without micromamba, the test is skipped and needs none."""
    if os.name == "nt" or not shutil.which("micromamba"):
        return
    pins = ("--constraint", environment.PINS, "--build-constraint", environment.PINS)
    # zstandard has no wheel for this Python. The quickest build suffices, but must stay out of the user's cache.
    quick = ("--no-cache-dir", "--config-settings=--global-option=--no-cffi-backend")
    pip = (sys.executable, "-m", "pip", "--python", python(), "--disable-pip-version-check")
    command = (*pip, "wheel", "--quiet", "--wheel-dir", WHEELS, "--find-links", WHEELS, *pins, *quick)
    subprocess.run([*command, *environment.dependencies()], env=os.environ | {"CFLAGS": "-O0 -g0"}, check=True)
