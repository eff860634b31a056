"""The message for a private part of pytest or pytest-xdist that a new version has changed."""

import pytest


def missing_part(feature: str, part: str, package: str = "pytest") -> str:
    installed = f"pytest {pytest.__version__}" if package == "pytest" else f"this version of {package}"
    return (
        f"{feature} needs {part}, a private part that {installed} has changed or removed. "
        f"Upgrade pykbroker, or install an earlier {package}."
    )
