#!/usr/bin/python3
"""Shows that an OVSDB server cannot restart after it was killed while it joined a cluster. Needs strace."""
import argparse
from contextlib import closing
from pathlib import Path

import ovsdb_cluster as ovsdb
import sandbox

JOINER = 4


def is_connected() -> bool:
    with closing(ovsdb.Client(JOINER)) as client:
        return client.status()["connected"]


def experiment(control: bool) -> bool:
    ovsdb.wait_for_leader(ovsdb.start())
    command = ovsdb.prepare_to_join(JOINER)
    # The server syncs its directory twice: before it writes the leader's snapshot, and after it has renamed that file.
    traced = sandbox.Server("strace", "strace", "--follow-forks", "--trace=fsync", f"--trace-path={Path.cwd()}",
                            f"--inject=fsync:signal=KILL:when={1 if control else 2}", *command)
    sandbox.wait_for("the server to be killed", lambda: traced.process.poll() is not None)
    if "killed by SIGKILL" not in traced.log():
        raise sandbox.SetupError("the server exited by itself")

    server = sandbox.Server(f"n{JOINER}", *command)
    sandbox.wait_for("the server to join or exit", lambda: server.process.poll() is not None or is_connected())
    if server.process.poll() is None:
        print("the server restarted and joined the cluster")
        return False
    if "server does not belong to cluster" not in server.log():
        raise sandbox.SetupError("the server exited for another reason")
    print("the server exited at startup: server does not belong to cluster")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="kill the server just before it stores the snapshot")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
