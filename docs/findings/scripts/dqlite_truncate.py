#!/usr/bin/python3
"""Shows that dqlite cannot restart after a kill while it truncates its log. Needs libdqlite-dev and strace."""
import argparse
import os
import signal
import socket
import struct
import sys
from pathlib import Path

import sandbox

LEADER, ADD, ASSIGN = 0, 12, 13  # request types
FAILURE = 0  # a response type
VOTER = 0

# The smallest dqlite server. Its arguments are its ID and address. The node with ID 1 bootstraps a cluster.
SERVER = """
import ctypes, signal, sys
library, node, address = ctypes.CDLL("libdqlite.so"), ctypes.c_void_p(), sys.argv[2].encode()
library.dqlite_node_errmsg.restype = ctypes.c_char_p
number = int(sys.argv[1])
assert library.dqlite_node_create(ctypes.c_uint64(number), address, b"n%d" % number, ctypes.byref(node)) == 0
assert library.dqlite_node_set_bind_address(node, address) == 0
if library.dqlite_node_start(node) != 0:
    sys.exit(library.dqlite_node_errmsg(node).decode())
print("started", flush=True)
signal.pause()
"""


def address(node: int) -> str:
    return f"127.0.0.1:{9000 + node}"


def request(node: int, kind: int, body: bytes) -> bytes:
    with socket.create_connection(("127.0.0.1", 9000 + node), timeout=5) as connection:
        connection.sendall(struct.pack("<QIB3x", 1, len(body) // 8, kind) + body)
        with connection.makefile("rb") as stream:
            words, result = struct.unpack("<IB3x", stream.read(8))
            response = stream.read(8 * words)
    if result == FAILURE:
        raise OSError(response[8:].rstrip(b"\0").decode())
    return response


def wait_for_leader(*nodes: int) -> int:
    def leads(node: int) -> bool:
        return int.from_bytes(request(node, LEADER, bytes(8))[:8], "little") == node

    return sandbox.wait_for("a leader", lambda: next((node for node in nodes if leads(node)), 0))


def add_spare(leader: int, node: int) -> bytes:
    """Adds a node without a vote, which is also the simplest way to append one log entry."""
    return request(leader, ADD, struct.pack("<Q16s", node, address(node).encode()))


def segments() -> list[Path]:
    return sorted(Path("n1").glob("0*-0*"))


def diverge() -> sandbox.Server:
    """Forms a cluster whose stopped n1 has a log entry that the others have replaced, and returns n1."""
    servers = []
    for node in 1, 2, 3:
        sandbox.Disk(f"n{node}", 128)
        servers.append(sandbox.Server(f"n{node}", sys.executable, "-Bc", SERVER, str(node), address(node)))
    sandbox.wait_for("the servers to start", lambda: all("started" in server.log() for server in servers))
    wait_for_leader(1)
    for node in 2, 3:
        add_spare(1, node)
        request(1, ASSIGN, struct.pack("<QQ", node, VOTER))
    add_spare(1, 4)

    for server in servers[1:]:
        server.kill()
    try:
        add_spare(1, 5)
    except OSError:
        pass  # n1 has stored the entry, but cannot commit it
    servers[0].kill()
    for server in servers[1:]:
        server.start()
    sandbox.wait_for("a commit without n1", lambda: add_spare(wait_for_leader(2, 3), 6))
    return servers[0]


def experiment(control: bool) -> bool:
    n1 = diverge()
    # At its next start, n1 closes its open segment, whose last index depends on the version of dqlite.
    paths = [f"--trace-path=n1/{2:016}-{last:016}" for last in range(2, 20)]
    traced = sandbox.Server("strace", "strace", "--follow-forks", "--trace=/^unlink", *paths,
                            "--inject=/^unlink:" + ("delay_exit=5s" if control else "signal=KILL"), *n1.command)
    sandbox.wait_for("n1 to truncate its log", lambda: "unlink" in traced.log())
    if control:
        sandbox.wait_for("the removal", lambda: len(segments()) == 2)
        pid = traced.process.pid
        os.kill(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), signal.SIGKILL)
    traced.process.wait(60)
    print("segments after the kill:", *[path.name for path in segments()], sep="\n  ")

    for _ in range(3):
        n1.start()
        sandbox.wait_for("n1 to start or exit", lambda: "started" in n1.log() or n1.process.poll() is not None)
        print("n1:", n1.log().strip())
        if "started" in n1.log():
            return False
        if "closed segment" not in n1.log():
            raise sandbox.SetupError("n1 exited for another reason")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="kill the server after it has removed the old segment")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
