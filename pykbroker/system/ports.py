"""How systems hand out TCP ports."""

import sys
from typing import Final

# A program gets one address of a port that another program has on all addresses, and the two divide the clients.
LENDS_PORTS: Final = sys.platform != "linux"
# A socket that is bound and does not listen keeps its port from strangers, and still lets a broker listen there.
CAN_RESERVE_PORTS: Final = sys.platform == "linux"
WHY_FORBIDDEN: Final = (
    "another program has exclusive use of the port, or Windows reserves it "
    "(netsh interface ipv4 show excludedportrange tcp)"
    if sys.platform == "win32"
    else "ports below 1024 need privileges"
)
