#!/usr/bin/python3
"""Shows that an etcd member loses committed keys if it loses power just after installing a snapshot."""
import argparse
import base64
import http.client
import json
from contextlib import closing
from typing import Any

import sandbox

EARLY_KEYS, MISSED_KEYS = 10, 100


def start_member(etcd: str, number: int, data: str) -> sandbox.Server:
    clients, peers = f"http://127.0.0.{number}:2379", f"http://127.0.0.{number}:2380"
    return sandbox.Server(
        f"n{number}", etcd, f"--name=n{number}", f"--data-dir={data}",
        f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}",
        f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
        "--initial-cluster=" + ",".join(f"n{n}=http://127.0.0.{n}:2380" for n in (1, 2, 3)),
        # These two flags only make the leader send a snapshot after fewer writes.
        "--snapshot-count=20", "--snapshot-catchup-entries=5")


def request(member: int, method: str, body: dict[str, Any]) -> Any:
    """Sends a key-value request to a member, and repeats it until it succeeds."""
    def attempt() -> Any:
        with closing(http.client.HTTPConnection(f"127.0.0.{member}", 2379, timeout=3)) as connection:
            connection.request("POST", f"/v3/kv/{method}", json.dumps(body))
            response = connection.getresponse()
            return json.load(response) if response.status == 200 else None
    return sandbox.wait_for(f"a {method} on n{member}", attempt)


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def put_keys(prefix: str, count: int) -> None:
    for number in range(count):
        request(1, "put", {"key": encode(f"{prefix}{number}"), "value": encode("value")})


def count_keys(member: int) -> int:
    """Counts all keys with a linearizable read, which is etcd's default."""
    response = request(member, "range", {"key": encode("\0"), "range_end": encode("\0"), "count_only": True})
    return int(response.get("count", 0))


def experiment(etcd: str, control: bool) -> bool:
    print(sandbox.run(etcd, "--version").splitlines()[0])
    disk = sandbox.Disk("disk", 512)
    start_member(etcd, 1, "n1")
    start_member(etcd, 2, "n2")
    follower = start_member(etcd, 3, str(disk.path / "n3"))
    put_keys("early", EARLY_KEYS)
    print(f"n3 has {count_keys(3)} keys, and is stopped while {MISSED_KEYS} more are written")
    follower.stop()
    disk.sync()
    put_keys("missed", MISSED_KEYS)

    follower.start()
    sandbox.wait_for("n3 to install a snapshot", lambda: "closed old backend file" in follower.log(), interval=0.01)
    if control:
        sandbox.run("sync", str(disk.path / "n3/member/snap"))
    disk.lose_power(follower)
    print("n3 installed a snapshot and lost power")

    follower.start()
    put_keys("late", 1)
    counts = {f"n{member}": count_keys(member) for member in (1, 2, 3)}
    written = EARLY_KEYS + MISSED_KEYS + 1
    print(f"{written} keys were acknowledged; linearizable reads return {counts}")
    return min(counts.values()) < written


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("etcd", type=sandbox.program, help="the etcd program, v3.6 or later")
    parser.add_argument("--control", action="store_true", help="sync the database's directory before the power loss")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.etcd, options.control))
