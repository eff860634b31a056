"""Recognizes a local proxy by its traffic: it has accepted a connection that carries as many bytes as another one.

A web application's connection can have similar counts by chance, so the last response must also have been passed on
after it arrived. Only Linux reports all that, through sock_diag(7). A tunnel that encrypts or multiplexes its
connections is not recognized.
"""

import socket
import struct
import sys
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Final, NamedTuple

from pykbroker.isolation.unpatched import real_os
from pykbroker.system.socket_holders import Addresses, Holder

# The most bytes of a SOCKS or HTTP CONNECT handshake, which the proxy does not forward.
MAX_HANDSHAKE_READ: Final = 512
MAX_HANDSHAKE_WRITTEN: Final = 128
# The counts differ between a proxy's read and its write, so they are sampled after each of these pauses, in seconds.
SAMPLE_PAUSES: Final = (0, 0.005, 0.025)

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _DUMP_REQUEST, _INET_DIAG_INFO = 4, 20, 0x301, 2
_ESTABLISHED, _LISTEN = 1, 10
_TICK_MS = 10  # the kernel's clock is no coarser
_HEADER = struct.Struct("=IHH8x")  # nlmsghdr: length, type, flags
_REQUEST = struct.Struct("=BBBxI48x")  # inet_diag_req_v2: family, protocol, extensions, states
_SOCKET = struct.Struct("=xB2x2s2s48xII4xI")  # inet_diag_msg: state, both ports, both queues, inode
_ATTRIBUTE = struct.Struct("=HH")  # length, type
_COUNTS = struct.Struct("=44xI4xI64xQQ")  # tcp_info: ms since data was sent and received; acknowledged, received bytes


class _Socket(NamedTuple):
    inode: int
    is_listening: bool
    port: int
    peer_port: int
    read: int  # the bytes that the process has read
    written: int  # is 1 too high on the side that has connected, because its SYN counts
    ms_since_sent: int
    ms_since_received: int
    unread: int = 0  # an unread response is the last received one, and has not been passed on yet


def relayed(holders: Mapping[Addresses, Collection[Holder]]) -> set[Addresses]:
    """Returns the connections that their holders forward for another process. Call it in a thread."""
    # This process has accepted the connections themselves.
    pids = {holder.pid for family in holders.values() for holder in family} - {real_os.getpid()}
    inodes = {pid: _inodes(pid) for pid in pids}
    found: set[Addresses] = set()
    with suppress(OSError):  # a sandbox may have no sock_diag
        for pause in SAMPLE_PAUSES if any(inodes.values()) else ():
            time.sleep(pause)
            sockets = {each.inode: each for each in _sockets()}
            listening = {each.port for each in sockets.values() if each.is_listening}
            connected = {(each.peer_port, each.port): each for each in sockets.values()}
            accepted = {inode for inode, each in sockets.items() if each.port in listening and not each.is_listening}
            accepted_by = {pid: [sockets[inode] for inode in held & accepted] for pid, held in inodes.items()}
            has_doubt = False
            for addresses, family in holders.items():
                if addresses not in found and (outer := connected.get((addresses[1], addresses[3]))):
                    inner = [each for holder in family for each in accepted_by.get(holder.pid, ())]
                    if any(_is_forwarded(each, outer) for each in inner):
                        found.add(addresses)
                    elif inner:
                        has_doubt = True
            if not has_doubt:
                break
    return found


def _is_forwarded(accepted: _Socket, connected: _Socket) -> bool:
    return (
        0 <= accepted.read - (connected.written - 1) <= MAX_HANDSHAKE_READ
        and 0 <= accepted.written - connected.read <= MAX_HANDSHAKE_WRITTEN
        and (connected.unread > 0 or accepted.ms_since_sent <= connected.ms_since_received + _TICK_MS)
    )


def _inodes(pid: int) -> set[int]:
    """Returns the inodes of a process's sockets. There are none except on Linux."""
    inodes = set()
    with suppress(OSError):  # the process has ended
        for number in real_os.listdir(f"/proc/{pid}/fd") if sys.platform == "linux" else ():
            with suppress(FileNotFoundError):  # the process has closed this file meanwhile
                if (link := real_os.readlink(f"/proc/{pid}/fd/{number}")).startswith("socket:["):
                    inodes.add(int(link[8:-1]))
    return inodes


def _sockets() -> Iterator[_Socket]:
    """Yields the established and the listening TCP sockets of this network namespace."""
    for family in (socket.AF_INET, socket.AF_INET6):
        for message in _dump(family):
            state, port, peer_port, unread, unacknowledged, inode = _SOCKET.unpack_from(message)
            at = _SOCKET.size
            while at < len(message):
                length, kind = _ATTRIBUTE.unpack_from(message, at)
                if kind == _INET_DIAG_INFO and length >= _ATTRIBUTE.size + _COUNTS.size:
                    sent_ms, received_ms, acknowledged, received = _COUNTS.unpack_from(message, at + _ATTRIBUTE.size)
                    ports = int.from_bytes(port, "big"), int.from_bytes(peer_port, "big")
                    counts = received - unread, acknowledged + unacknowledged
                    yield _Socket(inode, state == _LISTEN, *ports, *counts, sent_ms, received_ms, unread)
                at += _aligned(length)


def _dump(family: int) -> Iterator[bytes]:
    if sys.platform == "linux":  # mypy understands this check only in a statement
        states = 1 << _ESTABLISHED | 1 << _LISTEN
        request = _REQUEST.pack(family, socket.IPPROTO_TCP, 1 << _INET_DIAG_INFO - 1, states)
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG) as kernel:
            kernel.send(_HEADER.pack(_HEADER.size + len(request), _SOCK_DIAG_BY_FAMILY, _DUMP_REQUEST) + request)
            while data := kernel.recv(65536):
                at = 0
                while at < len(data):
                    length, kind, _ = _HEADER.unpack_from(data, at)
                    if kind != _SOCK_DIAG_BY_FAMILY:  # the end, or an error
                        return
                    yield data[at + _HEADER.size : at + length]
                    at += _aligned(length)
    else:
        yield from ()


def _aligned(length: int) -> int:
    return (length + 3) & ~3
