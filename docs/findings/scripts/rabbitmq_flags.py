#!/usr/bin/python3
"""Shows that a power loss soon after a RabbitMQ node has joined a cluster prevents its restart."""
import argparse
import os
import time

import rabbitmq_cluster as rabbitmq
import sandbox


def experiment(control: bool) -> bool:
    servers, disks = rabbitmq.start_cluster(["n1", "n2"])
    joiner = next((name for name, server in servers.items() if "Clustering with" in server.log()), None)
    if joiner is None:
        raise sandbox.SetupError("no node logged that it joined the other")
    server, disk = servers[joiner], disks[joiner]
    rabbitmq.fill_queues(joiner)
    flags = next(disk.path.glob("*-feature_flags"))
    print(f"{joiner} has joined and confirmed messages; {flags.name} has {flags.stat().st_size} bytes")
    if control:
        with flags.open() as file:
            os.fsync(file.fileno())
    time.sleep(1)

    disk.lose_power(server)
    size = flags.stat().st_size
    print(f"after the power loss, it has {size} bytes")
    server.start()
    if rabbitmq.starts(server):
        return False
    if size > 0 or "{case_clause,{ok,[]}}" not in server.log():
        raise sandbox.SetupError("the node exited for another reason")
    print("the node exited with {case_clause,{ok,[]}}")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="sync the feature flags file before the power loss")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
