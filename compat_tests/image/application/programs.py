"""The programs that run in the containers. The first argument chooses one."""

import os
import select
import signal
import socket
import sys
import time
from contextlib import suppress


def member(group: str, address: str) -> None:
    """Joins through `address`, or at the coordinator, and sends no heartbeats. SIGUSR1 closes its connection."""
    from compat_tests.ended_members.member import Member

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    joining = Member(group)
    joining.connect(address)
    joining.find()
    if not address.startswith("relay:"):
        joining.follow()
    joining.consumer()
    print("joined from port", joining.port, flush=True)
    signal.sigwait([signal.SIGUSR1])
    joining.close()
    print("closed", flush=True)
    signal.pause()


def reader(group: str, address: str) -> None:
    """Prints the seconds from the creation of a stock consumer to its first record."""
    from kafka import KafkaConsumer, KafkaProducer

    producer = KafkaProducer(bootstrap_servers=address)
    producer.send(group, b"record").get(60)
    began = time.monotonic()
    options = {"auto_offset_reset": "earliest", "enable_auto_commit": False, "session_timeout_ms": 45_000}
    for _ in KafkaConsumer(group, group_id=group, bootstrap_servers=address, **options):
        print(f"read after {time.monotonic() - began:.3f}", flush=True)


def relay(host: str, port: str) -> None:
    """Forwards one connection from the same port."""
    server = socket.create_server(("", int(port)))
    print("listening", flush=True)
    with server.accept()[0] as client, socket.create_connection((host, int(port))) as broker, suppress(OSError):
        while data := (source := select.select([client, broker], [], [])[0][0]).recv(65536):
            (broker if source is client else client).sendall(data)
    print("closed", flush=True)
    signal.pause()


def name_server() -> None:
    """Stands in for the host's name server, and knows no name. Continues in the background."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    if os.fork():
        return
    os.closerange(0, 3)
    while True:
        query, sender = server.recvfrom(512)
        server.sendto(query[:2] + b"\x81\x83" + query[4:], sender)  # the flags of NXDOMAIN


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))  # without leaving the group
    globals()[sys.argv[1]](*sys.argv[2:])
