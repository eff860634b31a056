"""Explains how to continue after an interrupted reset or restore."""

from pykbroker.cli.background.folder import Folder


def unfinished_change(folder: Folder) -> str | None:
    """Returns why the data must not be used, if a reset or a restore was interrupted. Raises OSError."""
    if not folder.has_unfinished_reset:
        return None
    if not (note := folder.unfinished()).get("snapshot"):
        reset = folder.command("reset")
        return f"a reset was interrupted, so only a part of the data is left. Run `{reset}` to finish it"
    from pykbroker.cli.background.snapshots.store import restore_command  # a usual start does not need it

    again, undo = restore_command(folder, note["snapshot"]), note.get("undo")
    back = f", or `{restore_command(folder, undo)}` to return to the state before it" if undo else ""
    return f"a restore was interrupted while {note.get('step')}. Run `{again}` to finish it{back}"
