#!/usr/bin/python3
"""Shows that LiteFS cannot restart after it was killed during the first transaction of a database. Needs fuse3."""
import argparse
from contextlib import closing

import litefs_cluster as litefs
import sandbox

RESTARTS = 3


def restarts(server: sandbox.Server) -> bool:
    server.start()
    sandbox.wait_for("LiteFS to start or exit", lambda: litefs.is_ready(server) or server.process.poll() is not None)
    if litefs.is_ready(server):
        return True
    if "integer divide by zero" not in server.log():
        raise sandbox.SetupError("LiteFS exited for another reason")
    print("LiteFS panicked at startup: integer divide by zero")
    return False


def experiment(program: str, control: bool) -> bool:
    server = litefs.start(program, sandbox.Disk("disk", 16))
    with closing(litefs.connect(server, "old")) as old:
        old.execute("CREATE TABLE committed (value)")
    with closing(litefs.connect(server, "old" if control else "new")) as database:
        database.execute("BEGIN")
        database.execute("CREATE TABLE uncommitted (value)")
        litefs.kill(server)
    return not any(restarts(server) for _ in range(RESTARTS))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("litefs", type=sandbox.program, help="the LiteFS program")
    parser.add_argument("--control", action="store_true", help="interrupt a database's second transaction instead")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.litefs, options.control))
