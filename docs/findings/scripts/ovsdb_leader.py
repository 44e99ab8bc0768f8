#!/usr/bin/python3
"""Shows that an OVSDB leader serves a stale read when it resumes after a pause."""
import argparse
from contextlib import closing

import ovsdb_cluster as ovsdb
import sandbox

ATTEMPTS = 3


def reads_stale(servers: dict[int, sandbox.Server], value: int, control: bool) -> bool:
    old = ovsdb.wait_for_leader(servers)
    with closing(ovsdb.Client(old)) as reader:
        if not reader.status()["leader"]:
            raise sandbox.SetupError("the leader changed by itself")
        servers[old].pause()
        new = ovsdb.wait_for_leader(servers.keys() - {old})
        with closing(ovsdb.Client(new)) as writer:
            result = writer.transact(ovsdb.insert(value))
        if any("error" in part for part in result):
            raise sandbox.SetupError(f"the insert failed: {result}")
        print(f"the leader n{old} is paused, and the new leader n{new} acknowledged the value {value}")

        reader.send(ovsdb.SELECT, *([ovsdb.insert(-value)] if control else []))
        servers[old].resume()
        values = sorted(row["value"] for row in reader.receive()[0]["rows"])
    print(f"a read that was sent to n{old} after the acknowledgment returned {values}")
    return value not in values


def experiment(control: bool) -> bool:
    servers = ovsdb.start()
    return any(reads_stale(servers, value, control) for value in range(1, ATTEMPTS + 1))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="include a write in the reading transaction")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
