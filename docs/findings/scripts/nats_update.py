#!/usr/bin/python3
"""Shows that NATS no longer loads a stream if a kill interrupted an update of its configuration. Needs strace."""
import argparse
import json
from contextlib import suppress
from pathlib import Path

import nats_cluster as nats
import sandbox
from nats_checksum import MESSAGES, create, has_messages, start


def experiment(program: str, control: bool) -> bool:
    print(sandbox.run(program, "--version"))
    sandbox.run("ip", "address", "add", nats.ADDRESSES["n1"], "dev", "lo")
    disk = sandbox.Disk("data", 256)
    Path("n1.conf").write_text(f'jetstream {{ store_dir: "{disk.path}", sync_interval: always }}\n')
    server = start(program)
    sandbox.wait_for("the stream", create)
    for _ in range(MESSAGES):
        nats.store("n1")
    server.stop()

    file = disk.path / "jetstream/$G/streams" / nats.STREAM / ("meta.inf.tmp" if control else "meta.sum.tmp")
    traced = start("strace", "--follow-forks", f"--trace-path={file}", "--trace=/^rename",
                   "--inject=/^rename:signal=KILL", program)
    if not has_messages("before the update"):
        raise sandbox.SetupError("the messages were not stored")
    with suppress(OSError):
        settings = {"name": nats.STREAM, "subjects": [nats.SUBJECT], "description": "updated"}
        nats.request("n1", f"$JS.API.STREAM.UPDATE.{nats.STREAM}", json.dumps(settings).encode())
    sandbox.wait_for("the server to be killed", lambda: traced.process.poll() is not None)
    if "killed by SIGKILL" not in traced.log():
        raise sandbox.SetupError("the server exited by itself")

    server = start(program)
    print(*(line for line in server.log().splitlines() if "[WRN]" in line), sep="\n")
    return not has_messages("after the kill")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nats", type=sandbox.program, help="the nats-server program")
    parser.add_argument("--control", action="store_true", help="kill the server before it renames meta.inf")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.nats, options.control))
