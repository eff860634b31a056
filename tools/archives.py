"""Unpacks tar archives."""

import io
import tarfile
from pathlib import Path


def unpack(archive: Path | bytes, folder: Path) -> None:
    """Extracts a tar file, or its content, into `folder`. The files belong to the current user."""
    source = io.BytesIO(archive) if isinstance(archive, bytes) else archive.open("rb")
    with source, tarfile.open(fileobj=source) as files:
        files.extractall(folder)
