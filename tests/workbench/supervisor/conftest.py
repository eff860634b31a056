"""These files import modules that exist only for Linux, so a marker would come too late."""

import sys

collect_ignore = [] if sys.platform == "linux" else ["test_processes_loop.py", "test_spawner.py"]
