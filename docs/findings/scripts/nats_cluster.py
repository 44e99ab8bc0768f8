"""A cluster of three NATS servers with one replicated stream, and a minimal client."""
import http.client
import json
import socket
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any

import sandbox

STREAM = "TEST"
SUBJECT = "test"
ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"}
NETWORK = sandbox.Network(ADDRESSES)


def start(program: str) -> dict[str, sandbox.Server]:
    """Starts each server in its own network namespace, with its data in the directory of its name."""
    print(sandbox.run(program, "--version"))
    NETWORK.create()
    servers = {}
    for name, address in ADDRESSES.items():
        routes = [f"nats://{peer}:6222" for peer in ADDRESSES.values() if peer != address]
        Path(f"{name}.conf").write_text(json.dumps({
            "server_name": name, "http_port": 8222,
            "ping_interval": "2s",  # closes a dead connection after seconds instead of minutes
            "cluster": {"name": "test", "port": 6222, "routes": routes},
            "jetstream": {"store_dir": f"{Path.cwd()}/{name}", "sync_interval": "always", "max_file_store": 1 << 30},
        }, indent=2))
        servers[name] = sandbox.Server(name, "ip", "netns", "exec", name, program, "--config", f"{name}.conf")
    settings = json.dumps({"name": STREAM, "subjects": [SUBJECT], "num_replicas": 3}).encode()
    sandbox.wait_for("the stream", lambda: "error" not in request("n1", f"$JS.API.STREAM.CREATE.{STREAM}", settings))
    return servers


def connect(server: str) -> socket.socket:
    connection = socket.create_connection((ADDRESSES[server], 4222), timeout=2)
    connection.sendall(b'CONNECT {"verbose": false}\r\nSUB reply 1\r\n')
    return connection


def publish(connection: socket.socket, body: bytes, subject: str = SUBJECT) -> None:
    """Sends a message without waiting for the response."""
    connection.sendall(f"PUB {subject} reply {len(body)}\r\n".encode() + body + b"\r\n")


def request(server: str, subject: str, body: bytes = b"") -> Any:
    """Sends a request to JetStream, and returns the response or raises an OSError."""
    with connect(server) as connection, connection.makefile("rb") as lines:
        publish(connection, body, subject)
        for line in lines:
            if line.startswith(b"MSG "):
                return json.loads(lines.readline())
    raise ConnectionError(f"{server} closed the connection")


def store(server: str) -> int:
    """Publishes until a message is acknowledged, and returns its sequence number."""
    return sandbox.wait_for("an acknowledgment", lambda: request(server, SUBJECT, b"message").get("seq"))


def monitor(server: str, path: str) -> Any:
    with closing(http.client.HTTPConnection(ADDRESSES[server], 8222, timeout=5)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status != 200:
            raise ConnectionError(f"{path} on {server}: {response.reason}")
        return json.load(response)


def raft_state(server: str) -> dict[str, Any]:
    """Returns the server's state in the stream's Raft group, which is empty if it does not run the group."""
    groups = monitor(server, "/raftz?acc=$G").get("$G", {})
    return next(iter(groups.values()), {})


def wait_for_leader(servers: Iterable[str]) -> str:
    return sandbox.wait_for("a stream leader",
                            lambda: next((s for s in servers if raft_state(s).get("state") == "LEADER"), None))
