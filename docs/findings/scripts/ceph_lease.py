#!/usr/bin/python3
"""Shows that a Ceph monitor that was paused and replaced as the leader serves stale reads when it resumes."""
import argparse
import json
import threading
import time
import uuid

import sandbox

try:
    import rados
except ImportError as error:
    sandbox.missing_module(error, "python3-rados")

ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"}
LEADER = "n1"  # the monitor with the lowest address leads
CLUSTER = str(uuid.uuid4())
OPTIONS = ["--conf", "/dev/null", "--fsid", CLUSTER, "--auth-cluster-required", "none", "--auth-service-required",
           "none", "--auth-client-required", "none", "--log-file", "", "--run-dir", "."]


def start(name: str) -> sandbox.Server:
    monitor = ["ceph-mon", *OPTIONS, "--id", name, "--mon-data", name, "--mon-cluster-log-file", "/dev/null",
               "--mon-data-avail-crit", "0"]
    sandbox.run(*monitor, "--mkfs", "--monmap", "map")
    return sandbox.Server(name, "ip", "netns", "exec", name, *monitor, "-d")


def write(node: str, value: str) -> None:
    sandbox.run("ip", "netns", "exec", node, "ceph", *OPTIONS, "-m", f"v1:{ADDRESSES[node]}:6789", "config-key", "set",
                "key", value)


def connect_to_leader() -> rados.Rados:
    """Returns a client that can reach only the leader, and that waits for it instead of reconnecting."""
    for name in ADDRESSES.keys() - {LEADER}:
        sandbox.run("ip", "route", "add", "blackhole", ADDRESSES[name])
    client = rados.Rados(conffile="/dev/null", conf={
        "mon_host": f"v1:{ADDRESSES[LEADER]}:6789", "auth_client_required": "none", "mon_client_ping_timeout": "300",
        "rados_mon_op_timeout": "15"})
    client.connect()
    return client


def read(client: rados.Rados) -> str | None:
    """Returns the key's value, or None if the read fails or times out."""
    status, value, _ = client.mon_command(json.dumps({"prefix": "config-key get", "key": "key"}), b"")
    return value.decode() if status == 0 else None


def experiment(control: bool) -> bool:
    print(sandbox.run("ceph-mon", "--version"))
    members = [word for name, address in ADDRESSES.items() for word in ("--addv", name, f"v1:{address}:6789")]
    sandbox.run("monmaptool", "--create", "--fsid", CLUSTER, *members, "map")
    network = sandbox.Network(ADDRESSES)
    network.create()
    servers = {name: start(name) for name in ADDRESSES}
    write(LEADER, "old")
    sandbox.wait_for("a quorum of all monitors", lambda: "in quorum (ranks 0,1,2)" in servers[LEADER].log())
    client = connect_to_leader()
    time.sleep(5)  # let the monitors finish the writes that follow an election

    if not control:
        servers[LEADER].pause()
    network.partition(LEADER)
    write("n2", "new")
    print(f"the leader {LEADER} is partitioned, and the other monitors acknowledged the value 'new'")
    threading.Timer(1, servers[LEADER].resume).start()  # the read must be waiting when the leader resumes
    value = read(client)
    print(f"a later read from {LEADER} " + ("did not succeed" if value is None else f"returned {value!r}"))
    return value == "old"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="partition the leader without pausing it")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
