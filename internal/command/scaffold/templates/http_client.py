"""Sends coup's operations to a key-value store over HTTP. Change the routes in the class Store."""
import json
from typing import Any, Optional

import coup  # coup provides this module when it starts the client

# The status, or a text in an error response, with which your server reports a missing key.
MISSING_STATUS = 404
MISSING_TEXTS: tuple[str, ...] = ("key not found", "no such key")
# Texts in error responses which prove that a request had no effect and never will, such as "node is not the leader".
# Omit any that a leader also returns when it is deposed during a request. After other errors, the outcome is unknown.
REFUSAL_TEXTS: tuple[str, ...] = ()
# The redirects which prove that a write was not executed. Add 302 if your followers use it to name the leader.
REDIRECT_STATUSES = (301, 307, 308)


class Store(coup.HTTP):
    """A connection to one node."""

    def read(self, key: str) -> Any:
        text = self.get(f"/kv/{key}")
        if not text:
            return None
        return text  # or, for example: json.loads(text)["value"] or None

    def write(self, key: str, value: int) -> None:
        self.call("PUT", f"/kv/{key}", str(value))  # a dict or a list is sent as JSON

    # With compare-and-set, coup finds more bugs, such as writes that are applied twice.
    # def cas(self, key: str, old: int, new: int) -> bool:
    #     return bool(json.loads(self.call("POST", f"/cas/{key}", {"old": old, "new": new}))["swapped"])

    # With roles, faults hit the leader even if followers forward writes to it.
    # def role(self) -> str:
    #     return json.loads(self.call("GET", "/status"))["state"]  # "leader", or any other word

    # For formation.add_member in coup.toml.
    # def add_member(self, member: dict[str, Any]) -> None:
    #     self.call("POST", "/join", {"id": member["id"], "addr": member["address"] + ":7000"})

    # The rest needs no change.

    def get(self, path: str) -> Optional[str]:
        """Like call, but returns None if the key is missing."""
        try:
            return self.call("GET", path)
        except ErrorResponse as error:
            if error.status == MISSING_STATUS or mentions(str(error), MISSING_TEXTS):
                return None
            raise

    def call(self, method: str, path: str, body: Any = "", redirects: int = 3) -> str:
        """Returns the body of a successful response. It follows redirects within the cluster, but never retries."""
        if isinstance(body, str):
            status, data = self.request(method, path, body.encode())
        else:
            status, data = self.request(method, path, json.dumps(body).encode(), {"Content-Type": "application/json"})
        if status in REDIRECT_STATUSES or self.redirect_url and coup.request["op"] in ("read", "role"):
            target = coup.follow(self.redirect_url) if redirects else None
            if not target:  # coup turns to another node by itself
                raise coup.Refused(f"HTTP {status}: redirect to {self.redirect_url or 'another node'}")
            node, path = target
            return str(node.call(method, path, body, redirects - 1))
        text = data.decode(errors="backslashreplace").strip()
        if status < 300 and status != 202 and not reports_error(text):  # 202 only promises to try
            return text
        error = ErrorResponse(status, text)
        if mentions(text, REFUSAL_TEXTS):
            raise coup.Refused(str(error))
        raise error


class ErrorResponse(ConnectionError):
    """A response after which the outcome of a write is unknown."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"HTTP {status}: {text[:500]}")
        self.status = status


def mentions(text: str, parts: tuple[str, ...]) -> bool:
    return any(part.lower() in text.lower() for part in parts)


def reports_error(text: str) -> bool:
    """Reports whether a body is a JSON object with an error, which some servers send with the status 200."""
    try:
        body = json.loads(text)
    except ValueError:
        return False
    return isinstance(body, dict) and bool(body.get("error"))


if __name__ == "__main__":
    coup.serve(Store, concurrent=True)
