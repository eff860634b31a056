"""What operating systems do differently: one small function for each, the same names for all.

unix            Linux, macOS: mostly Python's own functions by another name
windows         Windows: the calls behind them
windows_files   what it does otherwise with open files and holes
browser         opening a page for a person
paths           long paths and reserved names on Windows
processes       starting another Python; a file for its owner alone
ports           which ports a program gets
runtime         the folder in which a user's processes find each other
scratch         where short-lived data are written fastest
terminal        encodings, colours, a closed window, the usual folder, commands to paste
usage           what this process uses of the machine
"""

import sys

if sys.platform == "win32":
    from pykbroker.system.windows import (
        ALONE_ON_A_PORT,
        ARRIVALS,
        CAN_AWAIT_PIPES,
        ENDS,
        FILES_CAN_BE_HELD,
        HANG_UP,
        SOCKETS_ARE_FILES,
        STOP_SIGNALS,
        delete,
        disk_space,
        fresh_memory,
        hold_back,
        hung_up,
        is_cached,
        let_through,
        lock,
        make_read_only,
        open_epoll,
        open_file,
        open_files_limit,
        raise_open_files_limit,
        read_at,
        resident_bytes,
        seconds_awake,
        seconds_since_boot,
        send_file,
        sync_directory,
        sync_file,
        times_waited,
        user,
        write_at,
    )
    from pykbroker.system.windows_files import check_free, is_held, make_sparse, replace, truncate
else:
    from pykbroker.system.unix import (
        ALONE_ON_A_PORT,
        ARRIVALS,
        CAN_AWAIT_PIPES,
        ENDS,
        FILES_CAN_BE_HELD,
        HANG_UP,
        SOCKETS_ARE_FILES,
        STOP_SIGNALS,
        check_free,
        delete,
        disk_space,
        fresh_memory,
        hold_back,
        hung_up,
        is_cached,
        is_held,
        let_through,
        lock,
        make_read_only,
        make_sparse,
        open_epoll,
        open_file,
        open_files_limit,
        raise_open_files_limit,
        read_at,
        replace,
        resident_bytes,
        seconds_awake,
        seconds_since_boot,
        send_file,
        sync_directory,
        sync_file,
        times_waited,
        truncate,
        user,
        write_at,
    )

__all__ = [
    "ALONE_ON_A_PORT",
    "ARRIVALS",
    "CAN_AWAIT_PIPES",
    "ENDS",
    "FILES_CAN_BE_HELD",
    "HANG_UP",
    "SOCKETS_ARE_FILES",
    "STOP_SIGNALS",
    "check_free",
    "delete",
    "disk_space",
    "fresh_memory",
    "hold_back",
    "hung_up",
    "is_cached",
    "is_held",
    "let_through",
    "lock",
    "make_read_only",
    "make_sparse",
    "open_epoll",
    "open_file",
    "open_files_limit",
    "raise_open_files_limit",
    "read_at",
    "replace",
    "resident_bytes",
    "seconds_awake",
    "seconds_since_boot",
    "send_file",
    "sync_directory",
    "sync_file",
    "times_waited",
    "truncate",
    "user",
    "write_at",
]
