#!/usr/bin/python3
"""Shows that dqlite never elects a leader after a kill during its first start. Needs libdqlite-dev and strace."""
import argparse
import os
import socket
import struct
import sys
import time

import sandbox

PORT = 9001
PATIENCE = 30  # seconds; a single voter normally elects itself at once

# The smallest dqlite server. The node with ID 1 bootstraps a cluster.
SERVER = f"""
import ctypes, signal
library, node, address = ctypes.CDLL("libdqlite.so"), ctypes.c_void_p(), b"127.0.0.1:{PORT}"
assert library.dqlite_node_create(ctypes.c_uint64(1), address, b"data", ctypes.byref(node)) == 0
assert library.dqlite_node_set_bind_address(node, address) == 0
assert library.dqlite_node_start(node) == 0
print("started", flush=True)
signal.pause()
"""


def has_leader() -> bool:
    with socket.create_connection(("127.0.0.1", PORT), timeout=10) as connection:
        connection.sendall(struct.pack("<QIB3xQ", 1, 1, 0, 0))  # the protocol version, and a request for the leader
        with connection.makefile("rb") as stream:
            words, kind = struct.unpack("<IB3x", stream.read(8))
            body = stream.read(8 * words)
    if kind != 1:
        raise sandbox.SetupError(f"unexpected response: {body!r}")
    return struct.unpack_from("<Q", body)[0] != 0


def experiment(control: bool) -> bool:
    sandbox.Disk("data", 128)
    command = sys.executable, "-Bc", SERVER
    # The first rename puts the first log segment into place. The server listens only after that.
    call = "listen" if control else "/^rename"
    traced = sandbox.Server("strace", "strace", "--follow-forks", f"--trace={call}", f"--inject={call}:signal=KILL",
                            *command)
    sandbox.wait_for("the server to be killed", lambda: traced.process.poll() is not None)
    if "killed by SIGKILL" not in traced.log():
        raise sandbox.SetupError("the server exited by itself")
    print("files after the kill:", *sorted(os.listdir("data")))

    server = sandbox.Server("server", *command)
    sandbox.wait_for("the server to restart", lambda: "started" in server.log())
    for _ in range(PATIENCE):
        if has_leader():
            print("the server restarted and became the leader")
            return False
        time.sleep(1)
    print(f"the server restarted without an error, but has no leader after {PATIENCE} s")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="kill the server after it has stored its first segment")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
