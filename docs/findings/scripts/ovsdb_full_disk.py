#!/usr/bin/python3
"""Shows that an OVSDB follower whose disk was briefly full keeps running, but cannot restart afterward."""
import argparse
import shutil
from contextlib import closing
from pathlib import Path

import ovsdb_cluster as ovsdb
import sandbox

FOLLOWER = 4
ROWS = 50  # enough to outgrow the last block of the database file


def insert_rows(leader: int, first: int) -> None:
    with closing(ovsdb.Client(leader)) as client:
        for value in range(first, first + ROWS):
            client.transact(ovsdb.insert(value))


def row_count() -> int:
    with closing(ovsdb.Client(FOLLOWER)) as client:
        return len(client.transact(ovsdb.SELECT)[0]["rows"])


def experiment(control: bool) -> bool:
    servers = ovsdb.start()
    ovsdb.wait_for_leader(servers)
    command, disk, database = ovsdb.prepare_to_join(FOLLOWER), sandbox.Disk("disk", 16), Path(f"n{FOLLOWER}.db")
    database.symlink_to(shutil.move(database, disk.path))
    follower = servers[FOLLOWER] = sandbox.Server(f"n{FOLLOWER}", *command)
    leader = ovsdb.wait_for_leader(servers)

    if not control:
        disk.fill()
    insert_rows(leader, 0)
    if not control:
        sandbox.wait_for("a write to fail", lambda: "No space left on device" in follower.log())
        disk.free()
    insert_rows(leader, ROWS)
    sandbox.wait_for("the follower to catch up", lambda: row_count() == 2 * ROWS)
    print(f"the follower has all {2 * ROWS} rows, and is now restarted cleanly")

    follower.stop()
    follower.start()
    sandbox.wait_for("the follower to start or exit",
                     lambda: follower.process.poll() is not None or row_count() == 2 * ROWS)
    if follower.process.poll() is None:
        return False
    if "error reading record" not in follower.log():
        raise sandbox.SetupError("the follower exited for another reason")
    print(next(line for line in follower.log().splitlines() if "error reading record" in line))
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="do not fill the disk")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
