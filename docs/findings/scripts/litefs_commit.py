#!/usr/bin/python3
"""Shows that LiteFS loses a commit that SQLite acknowledged in WAL mode on a full disk. Needs fuse3."""
import argparse
import sqlite3
from contextlib import closing

import litefs_cluster as litefs
import sandbox

MOST_UPDATES = 500


def update_until_error(database: sqlite3.Connection) -> int:
    """Increments the counter until a commit fails, and returns the last value whose commit succeeded."""
    acknowledged: int = database.execute("SELECT value FROM counter").fetchone()[0]
    for _ in range(MOST_UPDATES):
        try:
            database.execute("UPDATE counter SET value = ?", [acknowledged + 1])
        except sqlite3.Error as error:
            print(f"the commit of {acknowledged + 1} failed: {error}")
            return acknowledged
        acknowledged += 1
    raise sandbox.SetupError("no commit failed on the full disk")


def experiment(program: str, control: bool) -> bool:
    disk = sandbox.Disk("disk", 16)
    server = litefs.start(program, disk)
    with closing(litefs.connect(server, "db")) as database:
        database.execute(f"PRAGMA journal_mode = {'DELETE' if control else 'WAL'}")
        database.execute("PRAGMA synchronous = FULL")
        database.execute("CREATE TABLE counter (value)")
        database.execute("INSERT INTO counter VALUES (0)")
        # After the checkpoint, SQLite overwrites its WAL. The disk then fails only the file that LiteFS adds.
        for _ in range(20):
            database.execute("UPDATE counter SET value = value + 1")
        database.execute("PRAGMA wal_checkpoint(RESTART)").fetchall()
        database.execute("UPDATE counter SET value = value + 1")
        disk.fill()
        acknowledged = update_until_error(database)
    litefs.kill(server)
    disk.free()

    server.start()
    with closing(litefs.connect(server, "db")) as database:
        recovered: int = database.execute("SELECT value FROM counter").fetchone()[0]
    print(f"the last acknowledged value was {acknowledged}, and the value after a restart is {recovered}")
    return recovered < acknowledged


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("litefs", type=sandbox.program, help="the LiteFS program")
    parser.add_argument("--control", action="store_true", help="use SQLite's rollback journal instead of WAL mode")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.litefs, options.control))
