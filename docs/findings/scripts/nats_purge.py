#!/usr/bin/python3
"""Shows that a power loss undoes an acknowledged purge of a NATS stream, although the server syncs every write."""
import argparse
from pathlib import Path

import nats_cluster as nats
import sandbox
from nats_checksum import MESSAGES, create, start


def experiment(program: str, control: bool) -> bool:
    print(sandbox.run(program, "--version"))
    sandbox.run("ip", "address", "add", nats.ADDRESSES["n1"], "dev", "lo")
    disk = sandbox.Disk("data", 256)
    Path("n1.conf").write_text(f'jetstream {{ store_dir: "{disk.path}", sync_interval: always }}\n')
    server = start(program)
    sandbox.wait_for("the stream", create)
    for _ in range(MESSAGES):
        nats.store("n1")
    disk.sync()
    response = nats.request("n1", f"$JS.API.STREAM.PURGE.{nats.STREAM}")
    if response.get("purged") != MESSAGES:
        raise sandbox.SetupError(f"the purge failed: {response}")
    if control:
        disk.sync()
    disk.lose_power(server)
    start(program)
    info = f"$JS.API.STREAM.INFO.{nats.STREAM}"
    state: dict[str, int] = sandbox.wait_for("the stream", lambda: nats.request("n1", info).get("state"))
    print(f"{MESSAGES} messages were purged; after a power loss, the stream has {state['messages']}")
    return bool(state["messages"])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nats", type=sandbox.program, help="the nats-server program")
    parser.add_argument("--control", action="store_true", help="sync the file system after the purge")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.nats, options.control))
