#!/usr/bin/python3
"""Shows that a NATS server forgets its Raft vote when its disk fills up while it applies messages."""
import argparse
import time

import nats_cluster as nats
import sandbox

ATTEMPTS = 15  # the bug is a race with the shutdown of JetStream
MESSAGES, MESSAGE_SIZE = 50, 4096


def find_voter(servers: dict[str, sandbox.Server]) -> str | None:
    """Returns a follower that voted for the current leader. If there is none, it starts an election."""
    leader = nats.wait_for_leader(servers)
    nats.store(leader)
    for name in servers.keys() - {leader}:
        state = nats.raft_state(name)
        if state.get("voted_for") and state["voted_for"] == state.get("leader"):
            return name
    nats.request(leader, f"$JS.API.STREAM.LEADER.STEPDOWN.{nats.STREAM}")
    return None


def forgets_vote(servers: dict[str, sandbox.Server], disks: dict[str, sandbox.Disk], control: bool) -> bool:
    voter = sandbox.wait_for("a follower that has voted", lambda: find_voter(servers), interval=1)
    leader, before = nats.wait_for_leader(servers), nats.raft_state(voter)
    print(f"{voter} has voted for {before['voted_for']} in term {before['term']}")

    # The burst fits into the Raft log, but not into the stream as well, so the write fails while it is applied.
    disks[voter].fill(spare=MESSAGES * MESSAGE_SIZE * (6 if control else 3) // 2)
    with nats.connect(leader) as connection:
        for _ in range(MESSAGES):
            nats.publish(connection, bytes(MESSAGE_SIZE))
        time.sleep(2)
    for line in servers[voter].log().splitlines():
        if "will be DISABLED" in line or "sequence mismatch" in line:
            print(f"  {line}")

    servers[voter].kill()
    disks[voter].free()
    servers[voter].start()
    sandbox.wait_for(f"{voter} to find the leader", lambda: nats.raft_state(voter).get("leader"))
    after = nats.raft_state(voter)
    print(f"after a restart, {voter} has voted for {after.get('voted_for', 'nobody')} in term {after['term']}")
    return after["term"] == before["term"] and not after.get("voted_for")


def experiment(program: str, control: bool) -> bool:
    disks = {name: sandbox.Disk(name, 32) for name in nats.ADDRESSES}
    servers = nats.start(program)
    return any(forgets_vote(servers, disks, control) for _ in range(ATTEMPTS))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", type=sandbox.program, help="the nats-server program, v2.11 or later")
    parser.add_argument("--control", action="store_true", help="leave enough space for all messages")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.server, options.control))
