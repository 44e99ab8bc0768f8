#!/usr/bin/python3
"""Shows that Tarantool with wal_mode = 'fsync' loses committed rows in a power loss that follows a restart."""
import argparse
import re
from pathlib import Path

import sandbox

ROWS = 50

# At each start, the server reports how many rows it recovered, commits more, and keeps running.
APPLICATION = f"""
box.cfg{{work_dir = 'disk', wal_mode = 'fsync'}}
local rows = box.schema.space.create('rows', {{if_not_exists = true}})
rows:create_index('primary', {{if_not_exists = true}})
local recovered = rows:count()
for id = recovered + 1, recovered + {ROWS} do
    rows:insert{{id}}
end
require('log').info('recovered=%d committed=%d.', recovered, rows:count())
"""


def row_counts(server: sandbox.Server) -> tuple[int, int]:
    """Returns how many rows the server had when it started, and how many it has now."""
    report = sandbox.wait_for("the row counts", lambda: re.search(r"recovered=(\d+) committed=(\d+)\.", server.log()))
    return int(report[1]), int(report[2])


def crash_with_empty_log(tarantool: str) -> None:
    """Starts a server, and kills it between the creation of its log file and the first row."""
    server = sandbox.Server("tarantool", "strace", "--follow-forks", "--trace=fallocate",
                            "--inject=fallocate:signal=KILL", tarantool, "application.lua")
    sandbox.wait_for("the server to be killed", lambda: server.process.poll() is not None)
    if "killed by SIGKILL" not in server.log():
        raise sandbox.SetupError("the server did not call fallocate")


def experiment(tarantool: str, control: bool, crash: bool) -> bool:
    print(sandbox.run(tarantool, "--version").splitlines()[0])
    Path("application.lua").write_text(APPLICATION)
    disk = sandbox.Disk("disk", 64)
    server = sandbox.Server("tarantool", tarantool, "application.lua")
    row_counts(server)
    if control or crash:
        server.kill()
    else:
        server.stop()
    if crash:
        crash_with_empty_log(tarantool)
    disk.sync()

    server.start()
    _, committed = row_counts(server)
    disk.lose_power(server)

    server.start()
    recovered, _ = row_counts(server)
    print(f"{committed} rows were committed before the power loss, and {recovered} were recovered")
    return recovered < committed


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tarantool", type=sandbox.program, nargs="?", default="tarantool", help="the Tarantool program")
    restart = parser.add_mutually_exclusive_group()
    restart.add_argument("--control", action="store_true", help="kill the server instead of shutting it down cleanly")
    restart.add_argument("--crash", action="store_true", help="kill the server when its log is empty; needs strace")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.tarantool, options.control, options.crash))
