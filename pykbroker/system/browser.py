"""Shows a page to the person at the terminal."""

import os
import sys


def open_browser(url: str) -> bool:
    """False in a script, and without a desktop, where a text browser would take over the terminal."""
    import webbrowser

    has_desktop = sys.platform in ("win32", "darwin") or {"DISPLAY", "WAYLAND_DISPLAY", "BROWSER"} & set(os.environ)
    return sys.stdout.isatty() and bool(has_desktop) and webbrowser.open(url)
