"""Sends coup's operations to a node. Adapt the methods to your server's protocol.

The verdict is only as reliable as this client, so keep three rules:

1. Raise coup.Refused only if the operation certainly had no effect. After a network error or a timeout, coup records
   the outcome as unknown by itself.
2. Never retry a request, and turn off retries in any library that you use.
3. Send each request to the node that this object is connected to, even if that node is not the leader.
"""
import json
from typing import Any

import coup  # coup provides this module when it starts the client


class Client(coup.Connection):
    """A TCP connection to one node."""

    def request(self, *words: Any) -> Any:
        self.send(json.dumps(words).encode() + b"\n")
        return json.loads(self.line())

    def read(self, key: str) -> Any:
        """Returns the value of the key, or None if it was never written."""
        return self.request("read", key)

    def write(self, key: str, value: int) -> None:
        self.request("write", key, value)

    def cas(self, key: str, old: int, new: int) -> bool:
        """Writes new if the key holds old, and reports whether it did. Delete this if you have no compare-and-set."""
        return bool(self.request("cas", key, old, new))

    # For a replicated system, add role(self), which returns "leader" or "follower". Faults then hit the real leader.


coup.serve(Client)
