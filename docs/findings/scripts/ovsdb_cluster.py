"""A cluster of three OVSDB servers, and a minimal client for the protocol of RFC 7047."""
import json
import socket
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any

import sandbox

DATABASE = "test"
SELECT = {"op": "select", "table": "items", "where": [], "columns": ["_uuid", "value"]}


def insert(value: int) -> dict[str, Any]:
    return {"op": "insert", "table": "items", "row": {"value": value}}


def start(unique: bool = False) -> dict[int, sandbox.Server]:
    """Starts the servers, and returns them by number. If unique is set, an index rejects duplicate values."""
    print(sandbox.run("ovsdb-server", "--version").splitlines()[0])
    table = {"columns": {"value": {"type": "integer"}}, "isRoot": True, "indexes": [["value"]] if unique else []}
    Path("schema").write_text(json.dumps({"name": DATABASE, "version": "1.0.0", "tables": {"items": table}}))
    sandbox.run("ovsdb-tool", "create-cluster", "n1.db", "schema", "tcp:127.0.0.1:6644")
    commands = {1: server_command(1), 2: prepare_to_join(2), 3: prepare_to_join(3)}
    return {n: sandbox.Server(f"n{n}", *command) for n, command in commands.items()}


def server_command(n: int) -> list[str]:
    return ["ovsdb-server", f"n{n}.db", f"--remote=punix:{Path.cwd()}/n{n}.sock", f"--unixctl={Path.cwd()}/n{n}.ctl"]


def prepare_to_join(n: int) -> list[str]:
    """Creates the database file of a server that will join the cluster, and returns the server's command."""
    others = [f"tcp:127.0.0.{other}:6644" for other in range(1, n)]
    sandbox.run("ovsdb-tool", "join-cluster", f"n{n}.db", DATABASE, f"tcp:127.0.0.{n}:6644", *others)
    return server_command(n)


class Client:
    """A connection to one server. It never reconnects or repeats a request."""

    def __init__(self, server: int) -> None:
        self.socket = socket.socket(socket.AF_UNIX)  # a server sends no inactivity probes on a Unix socket
        self.socket.settimeout(30)
        self.socket.connect(f"n{server}.sock")

    def close(self) -> None:
        self.socket.close()

    def send(self, *operations: dict[str, Any], database: str = DATABASE) -> None:
        self.socket.sendall(json.dumps({"id": 0, "method": "transact", "params": [database, *operations]}).encode())

    def receive(self) -> list[Any]:
        """Returns the result of each operation of the transaction that was sent last."""
        received = b""
        while chunk := self.socket.recv(1 << 16):
            received += chunk
            try:
                response = json.loads(received)
            except json.JSONDecodeError:
                continue
            if response["error"]:
                raise ConnectionError(response["error"])
            return response["result"]
        raise ConnectionError("the server closed the connection")

    def transact(self, *operations: dict[str, Any], database: str = DATABASE) -> list[Any]:
        self.send(*operations, database=database)
        return self.receive()

    def status(self) -> dict[str, bool]:
        query = {"op": "select", "table": "Database", "where": [["name", "==", DATABASE]],
                 "columns": ["connected", "leader"]}
        rows = self.transact(query, database="_Server")[0]["rows"]
        return rows[0] if rows else {"connected": False, "leader": False}


def wait_for_leader(servers: Iterable[int]) -> int:
    """Waits until all the given servers are connected to the cluster and one of them is the leader."""
    def probe() -> int | None:
        leaders = []
        for server in servers:
            with closing(Client(server)) as client:
                status = client.status()
            if not status["connected"]:
                return None
            if status["leader"]:
                leaders.append(server)
        return leaders[0] if len(leaders) == 1 else None
    return sandbox.wait_for("a leader", probe)
