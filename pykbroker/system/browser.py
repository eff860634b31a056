"""Opens a web page in the user's browser."""

import os
import sys


def open_browser(url: str) -> bool:
    """Returns whether `url` was opened. Does nothing without a TTY, or without a desktop (to avoid a text browser)."""
    import webbrowser

    has_desktop = sys.platform in ("win32", "darwin") or {"DISPLAY", "WAYLAND_DISPLAY", "BROWSER"} & set(os.environ)
    return sys.stdout.isatty() and bool(has_desktop) and webbrowser.open(url)
