#!/usr/bin/python3
"""Shows that OVSDB commits one transaction twice if the followers receive it but do not respond in time."""
import argparse
import time
from contextlib import closing

import ovsdb_cluster as ovsdb
import sandbox

ATTEMPTS = 3
PAUSE = 4  # seconds; the leader abandons a command after two election timeouts of 1 s


def commits_twice(servers: dict[int, sandbox.Server], value: int) -> bool:
    leader = ovsdb.wait_for_leader(servers)
    followers = [server for number, server in servers.items() if number != leader]
    with closing(ovsdb.Client(leader)) as client:
        client.status()
        for follower in followers:
            follower.pause()  # its kernel still receives the leader's messages
        client.send(ovsdb.insert(value))
        time.sleep(PAUSE)
        for follower in followers:
            follower.resume()
        print(f"one insert of {value} was sent to n{leader}, which responded {client.receive()}")
    with closing(ovsdb.Client(ovsdb.wait_for_leader(servers))) as client:
        rows = client.transact(ovsdb.SELECT)[0]["rows"]
    copies = [row["_uuid"][1] for row in rows if row["value"] == value]
    print(f"rows with that value: {copies}")
    return len(copies) > 1


def experiment(control: bool) -> bool:
    servers = ovsdb.start(unique=control)
    return any(commits_twice(servers, value) for value in range(1, ATTEMPTS + 1))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="add an index that rejects duplicates")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
