#!/usr/bin/python3
"""Shows that an OVSDB cluster does not survive a clean restart after two of its three disks were briefly full."""
import argparse
import json
import shutil
from contextlib import closing
from pathlib import Path

import ovsdb_cluster as ovsdb
import sandbox

LEADER, FOLLOWERS = 1, (2, 3)
ROWS = 50  # enough to outgrow the last block of the database file


def row_count(server: int) -> int:
    with closing(ovsdb.Client(server)) as client:
        return len(client.transact(ovsdb.SELECT)[0]["rows"])


def insert_rows() -> int:
    """Inserts rows through the leader, and returns how many there are now."""
    first = row_count(LEADER)
    with closing(ovsdb.Client(LEADER)) as client:
        for value in range(first, first + ROWS):
            client.transact(ovsdb.insert(value))
    return first + ROWS


def start() -> tuple[dict[int, sandbox.Server], dict[int, sandbox.Disk]]:
    """Starts three servers, with each follower's database on a disk of its own."""
    table = {"columns": {"value": {"type": "integer"}}, "isRoot": True}
    Path("schema").write_text(json.dumps({"name": ovsdb.DATABASE, "version": "1.0.0", "tables": {"items": table}}))
    sandbox.run("ovsdb-tool", "create-cluster", "n1.db", "schema", "tcp:127.0.0.1:6644")
    servers, disks = {LEADER: sandbox.Server("n1", *ovsdb.server_command(LEADER))}, {}
    for n in FOLLOWERS:
        command, disks[n] = ovsdb.prepare_to_join(n), sandbox.Disk(f"disk{n}", 16)
        Path(f"n{n}.db").symlink_to(shutil.move(f"n{n}.db", disks[n].path))
        servers[n] = sandbox.Server(f"n{n}", *command)
    if ovsdb.wait_for_leader(servers) != LEADER:
        raise sandbox.SetupError("n1 is not the leader")
    return servers, disks


def experiment(control: bool) -> bool:
    servers, disks = start()
    for n in FOLLOWERS:  # one after the other, so that a majority of the disks always works
        if not control:
            disks[n].fill()
        insert_rows()
        if not control:
            sandbox.wait_for("a write to fail", lambda: "No space left on device" in servers[n].log())
            disks[n].free()
        rows = insert_rows()
        sandbox.wait_for("the follower to catch up", lambda: row_count(n) == rows)
    print(f"{rows} rows were inserted, and all servers are now restarted cleanly")

    for server in servers.values():
        server.stop()
    for server in servers.values():
        server.start()
    for n in FOLLOWERS:
        sandbox.wait_for("the follower to start or exit",
                         lambda: servers[n].process.poll() is not None or row_count(n) == rows)
    errors = [line for n in FOLLOWERS if servers[n].process.poll() is not None
              for line in servers[n].log().splitlines()[-1:]]
    if any("error reading record" not in line for line in errors):
        raise sandbox.SetupError("a follower exited for another reason")
    print(*errors, f"{len(errors)} of 3 servers cannot restart", sep="\n")
    return len(errors) == len(FOLLOWERS)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="do not fill the disks")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
