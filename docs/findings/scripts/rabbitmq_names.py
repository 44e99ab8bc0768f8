#!/usr/bin/python3
"""Shows that RabbitMQ loses the confirmed messages of quorum queues that were declared just before a kill."""
import argparse
import time

import rabbitmq_cluster as rabbitmq
import sandbox

RECOVERY_TIME = 15  # seconds


def experiment(control: bool) -> bool:
    server = rabbitmq.start_cluster(["n1"])[0]["n1"]
    rabbitmq.fill_queues("n1")
    if control:
        time.sleep(3)
    server.kill()
    confirmed = len(rabbitmq.QUEUES) * rabbitmq.MESSAGES
    print(f"killed the node after it had confirmed {confirmed} messages")

    server.start()
    rabbitmq.wait_until_started(server)
    time.sleep(RECOVERY_TIME)
    lengths = rabbitmq.queue_lengths("n1")
    if list(lengths) != rabbitmq.QUEUES:
        raise sandbox.SetupError("a queue no longer exists, which is another bug")
    print(f"after the restart, the queues hold {sum(lengths.values())} messages")
    print(f"queues that the node started as new: {server.log().count('Starting member as a new one')}")
    return sum(lengths.values()) < confirmed


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="wait for 3 s before the kill")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
