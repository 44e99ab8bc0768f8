#!/usr/bin/python3
"""Shows that RabbitMQ loses new quorum queues and their confirmed messages if all nodes lose power."""
import argparse
import time

import rabbitmq_cluster as rabbitmq
import sandbox

NODES = ["n1", "n2", "n3"]


def all_report(queues: list[str]) -> bool:
    """Reports whether every node has exactly these queues, with all of their messages."""
    return all(rabbitmq.queue_lengths(name) == dict.fromkeys(queues, rabbitmq.MESSAGES) for name in NODES)


def experiment(entry: str) -> bool:
    servers, disks = rabbitmq.start_cluster(NODES)
    time.sleep(3)  # Mnesia buffers its log for up to 2 s
    for disk in disks.values():
        disk.sync()

    rabbitmq.fill_queues(entry)
    sandbox.wait_for("all nodes to report all messages", lambda: all_report(rabbitmq.QUEUES))
    print(f"declared {len(rabbitmq.QUEUES)} queues through {entry}; all nodes report their confirmed messages")
    time.sleep(5)

    for server in servers.values():  # no node may notice that another has died
        server.pause()
    for name, disk in disks.items():
        disk.lose_power(servers[name])
    for server in servers.values():
        server.start()
    for server in servers.values():
        rabbitmq.wait_until_started(server)

    remaining = list(rabbitmq.queue_lengths(entry))
    sandbox.wait_for("the remaining queues to recover", lambda: all_report(remaining))
    print(f"queues that exist after the power loss: {len(remaining)}")
    return remaining != rabbitmq.QUEUES


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="declare the queues through n1 instead of n2")
    options = parser.parse_args()
    sandbox.main(lambda: experiment("n1" if options.control else "n2"))
