"""The sockets that the nodes of this process have opened, so that a forked child can close its copies."""

import socket
from weakref import WeakSet

OPEN_SOCKETS: WeakSet[socket.socket] = WeakSet()
