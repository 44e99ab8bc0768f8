#!/usr/bin/python3
"""Shows that a NATS stream leader that accepted messages during a partition takes minutes to catch up afterwards."""
import argparse
import time

import nats_cluster as nats
import sandbox

UNCOMMITTED = 100  # messages that the partitioned leader receives
PATIENCE = 45  # seconds for the old leader to catch up


def publish_slowly(server: str, count: int) -> None:
    """Publishes slowly enough that each message gets its own Raft entry."""
    with nats.connect(server) as connection:
        for _ in range(count):
            nats.publish(connection, b"message")
            time.sleep(0.02)


def experiment(program: str, control: bool) -> bool:
    servers = nats.start(program)
    old = nats.wait_for_leader(servers)
    nats.store(old)
    nats.NETWORK.partition(old)
    publish_slowly(old, 0 if control else UNCOMMITTED)
    print(f"the leader {old} is partitioned, and its log ends at index {nats.raft_state(old)['pindex']}")
    new = nats.wait_for_leader(servers.keys() - {old})
    for _ in range(2 * UNCOMMITTED):
        nats.store(new)
    target = nats.raft_state(new)["committed"]
    # If the connections survived, TCP would deliver the new leader's first entries, which repair the log at once.
    sandbox.wait_for(f"{old} to close its routes", lambda: nats.monitor(old, "/routez")["num_routes"] == 0)
    nats.NETWORK.heal(old)
    print(f"the partition has healed, and the new leader {new} has committed up to index {target}")

    # Start the clock only when the old leader is in contact again, so that reconnecting does not count.
    term = nats.raft_state(new)["term"]
    sandbox.wait_for(f"{old} to learn of term {term}", lambda: nats.raft_state(old).get("term", 0) >= term)
    for second in range(PATIENCE + 1):
        state = nats.raft_state(old)
        caught_up = state["applied"] >= target
        if caught_up or second % 5 == 0:
            print(f"after {second} s, {old} has applied index {state['applied']}; its log ends at {state['pindex']}")
        if caught_up:
            return False
        time.sleep(1)
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", type=sandbox.program, help="the nats-server program, v2.11 or later")
    parser.add_argument("--control", action="store_true", help="send no messages to the partitioned leader")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.server, options.control))
