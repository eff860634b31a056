"""A mock of Docker's name server, together with the host's, to which Docker passes what it does not know."""

import socket
import threading
import time
from collections import defaultdict

import dns.message
import dns.rcode
import dns.reversename
import dns.rrset


class NameServer:
    """Create it inside a network namespace. It serves until close()."""

    def __init__(self) -> None:
        self.containers: dict[str, str] = {}  # each running container's name, by address
        self.host_names: dict[str, str] = {}  # what the host's name server knows
        self.host_replies: dict[str, str | None] = {}  # a response code, "GARBAGE", or None for no reply, by address
        self.queries: dict[str, list[float]] = defaultdict(list)  # the times of the reverse lookups, by address
        self._socket = socket.socket(type=socket.SOCK_DGRAM)
        self._socket.bind(("127.0.0.11", 53))
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def close(self) -> None:
        self._socket.sendto(b"", self._socket.getsockname())
        self._thread.join()
        self._socket.close()

    def _serve(self) -> None:
        while (received := self._socket.recvfrom(512))[0]:
            if reply := self._reply(dns.message.from_wire(received[0])):
                self._socket.sendto(reply, received[1])

    def _reply(self, query: dns.message.Message) -> bytes | None:
        (question,) = query.question
        containers, kind, code = self.containers.copy(), question.rdtype.name, "NXDOMAIN"
        if kind == "PTR":
            address = dns.reversename.to_address(question.name)
            ttl, name = (600, containers[address]) if address in containers else (0, self.host_names.get(address))
            records, code = [name] if name else [], self.host_replies.get(address, code)
            self.queries[address].append(time.monotonic())
        else:
            ttl, found = 600, [address for address, name in containers.items() if name == question.name.to_text()]
            records = [address for address in found if (":" in address) == (kind == "AAAA")]
        reply = dns.message.make_response(query)
        if records:
            reply.answer.append(dns.rrset.from_text_list(question.name, ttl, "IN", kind, records))
        elif code in (None, "GARBAGE"):
            return code and reply.to_wire()[:15]
        else:
            reply.set_rcode(dns.rcode.from_text(code))
        return reply.to_wire()
