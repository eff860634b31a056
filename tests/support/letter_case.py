"""File names on a case-insensitive disk, whichever kind of disk the tests run on."""

from contextlib import suppress


def add_spelling(path, name):
    """Makes `name`, which differs only in case, lead to `path`."""
    with suppress(FileExistsError):  # on a case-insensitive disk, it already does
        path.with_name(name).symlink_to(path.name)
