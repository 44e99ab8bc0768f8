"""Sends coup's operations to a server that has etcd's JSON API.

It logs in with ETCDCTL_USER and ETCDCTL_PASSWORD from the environment. With the argument "no-role", it does not ask for
the leader. With "basic", it also omits compare-and-set.
"""
import base64
import json
import os
import sys
from typing import Any

import coup

USER, _, PASSWORD = os.environ.get("ETCDCTL_USER", "").partition(":")
PASSWORD = os.environ.get("ETCDCTL_PASSWORD") or PASSWORD


def encode(value: Any) -> str:
    return base64.b64encode(str(value).encode()).decode()


class Unsupported(ConnectionError):
    """The server lacks a part of the API."""


class Basic:
    """A connection to one node, for reads and writes. After any error response, the outcome is unknown."""

    def __init__(self, host: str, port: int) -> None:
        self.connection = coup.HTTP(host, port)
        self.headers = {"Content-Type": "application/json"}

    def close(self) -> None:
        self.connection.close()

    def post(self, path: str, **request: Any) -> dict[str, Any]:
        """Logs in when the server first asks for it. It has not executed a request that it rejects for that reason."""
        try:
            return self.exchange(path, request)
        except PermissionError:
            if not USER:
                raise
        try:
            token = self.exchange("auth/authenticate", {"name": USER, "password": PASSWORD})["token"]
        except OSError as error:
            raise coup.Refused(str(error)) from error
        self.headers["Authorization"] = token
        return self.exchange(path, request)

    def exchange(self, path: str, request: dict[str, Any]) -> dict[str, Any]:
        status, data = self.connection.request("POST", "/v3/" + path, json.dumps(request).encode(), self.headers)
        text = data.decode(errors="backslashreplace")
        try:
            body = json.loads(text)
        except ValueError:
            body = None
        if isinstance(body, dict):
            if status == 200 and "error" not in body:
                return body
            text = str(body.get("message") or text)
        elif status == 200:
            text = "wrong protocol: " + text
        text = f"HTTP {status}: {text.strip()[:500]}"
        if status == 401 or "user name is empty" in text or "authentication failed" in text:
            self.headers.pop("Authorization", None)
            raise PermissionError(text + " (check ETCDCTL_USER and ETCDCTL_PASSWORD)")
        raise Unsupported(f"/v3/{path}: {text}") if status in (404, 405, 501) else ConnectionError(text)

    def read(self, key: str) -> Any:
        found = self.post("kv/range", key=encode(key)).get("kvs")
        if not found:
            return None
        try:
            return base64.b64decode(found[0].get("value", ""), validate=True).decode(errors="backslashreplace")
        except (ValueError, TypeError) as error:
            raise coup.Impossible(f"the value is not in base64: {found[0]}") from error

    def write(self, key: str, value: Any) -> None:
        self.post("kv/put", key=encode(key), value=encode(value))


class NoRole(Basic):
    """Adds compare-and-set."""

    def cas(self, key: str, old: Any, new: Any) -> bool:
        compare = {"key": encode(key), "target": "VALUE", "result": "EQUAL", "value": encode(old)}
        put = {"request_put": {"key": encode(key), "value": encode(new)}}
        try:
            return bool(self.post("kv/txn", compare=[compare], success=[put]).get("succeeded"))
        except Unsupported as error:
            raise Unsupported(f'{error} (give the client the argument "basic")') from error


class Etcd(NoRole):
    """Adds the node's role."""

    def role(self) -> str:
        try:
            status = self.post("maintenance/status")
            return "leader" if status.get("leader") == status["header"]["member_id"] else "follower"
        except (Unsupported, KeyError) as error:
            if coup.request.get("alone"):
                return "leader"
            raise Unsupported(f'no status: {error} (give the client the argument "no-role")') from error


if __name__ == "__main__":
    coup.serve(Basic if "basic" in sys.argv else NoRole if "no-role" in sys.argv else Etcd, concurrent=True)
