"""Hides the differences between operating systems behind small functions with common names.

unix            Linux and macOS: mostly aliases of Python's own functions
windows         the same functions for Windows
windows_files   renaming open files, and sparse files, on Windows
alarm           interrupts the main thread after a time limit
background      starts a process that outlives its terminal, and stops the holder of a lock
batch_files     the command line of a .cmd or .bat file
browser         opens a web page
drive_cache     syncs files, and lets many syncs share one flush of the drive's cache on macOS
epoll           the type of Linux's epoll object
file_url        the path in a file: URL
foreground      runs a user's command with this process's terminal and signals
installation    notices that an upgrade has replaced the files of a running broker
group_witness   whether a signal was sent to the whole process group, on Linux and macOS
paths           long paths and reserved names on Windows
process_tree    finds and signals the descendants of a process, on Linux and macOS
processes       starts another Python, and creates private files
ports           the rules for binding TCP ports
relays          recognizes a local proxy by its traffic, on Linux
runtime         the folder in which a user's processes find each other
scratch         the fastest location for temporary data
signal_pipe     reports a signal while the main thread is in C code, on Linux and macOS
socket_holders  the processes at the client's end of a local connection
terminal        encodings, colours, window closing, the default data folder, shell quoting
threads         the GIL switch interval for CPU-bound threads
usage           the list of processes, and their resource usage
"""

import sys

from pykbroker.system.drive_cache import shared_drive_flush, sync_file

if sys.platform == "win32":
    from pykbroker.system.windows import (
        ARRIVALS,
        CAN_AWAIT_PIPES,
        ENDS,
        FILES_CAN_BE_HELD,
        HANG_UP,
        LISTENER_SOCKET_OPTION,
        SOCKETS_ARE_FILES,
        STOP_SIGNALS,
        block_signals,
        delete,
        disk_space,
        fresh_memory,
        hung_up,
        is_cached,
        lock,
        lower_open_files_limit,
        make_read_only,
        open_epoll,
        open_file,
        open_files_limit,
        raise_open_files_limit,
        read_at,
        seconds_awake,
        seconds_since_boot,
        send_file,
        sync_directory,
        times_waited,
        unblock_signals,
        user,
        write_at,
    )
    from pykbroker.system.windows_files import check_free, is_held, make_sparse, replace, truncate
else:
    from pykbroker.system.unix import (
        ARRIVALS,
        CAN_AWAIT_PIPES,
        ENDS,
        FILES_CAN_BE_HELD,
        HANG_UP,
        LISTENER_SOCKET_OPTION,
        SOCKETS_ARE_FILES,
        STOP_SIGNALS,
        block_signals,
        check_free,
        delete,
        disk_space,
        fresh_memory,
        hung_up,
        is_cached,
        is_held,
        lock,
        lower_open_files_limit,
        make_read_only,
        make_sparse,
        open_epoll,
        open_file,
        open_files_limit,
        raise_open_files_limit,
        read_at,
        replace,
        seconds_awake,
        seconds_since_boot,
        send_file,
        sync_directory,
        times_waited,
        truncate,
        unblock_signals,
        user,
        write_at,
    )

__all__ = [
    "ARRIVALS",
    "CAN_AWAIT_PIPES",
    "ENDS",
    "FILES_CAN_BE_HELD",
    "HANG_UP",
    "LISTENER_SOCKET_OPTION",
    "SOCKETS_ARE_FILES",
    "STOP_SIGNALS",
    "block_signals",
    "check_free",
    "delete",
    "disk_space",
    "fresh_memory",
    "hung_up",
    "is_cached",
    "is_held",
    "lock",
    "lower_open_files_limit",
    "make_read_only",
    "make_sparse",
    "open_epoll",
    "open_file",
    "open_files_limit",
    "raise_open_files_limit",
    "read_at",
    "replace",
    "seconds_awake",
    "seconds_since_boot",
    "send_file",
    "shared_drive_flush",
    "sync_directory",
    "sync_file",
    "times_waited",
    "truncate",
    "unblock_signals",
    "user",
    "write_at",
]
