#!/usr/bin/python3
"""Shows that NATS loses a stream at every restart if its first creation was interrupted by a kill. Needs strace."""
import argparse
import json
from contextlib import suppress
from pathlib import Path
from typing import Any

import nats_cluster as nats
import sandbox

MESSAGES = 10


def start(*command: str) -> sandbox.Server:
    server = sandbox.Server("n1", *command, "--config", "n1.conf")
    sandbox.wait_for("the server", lambda: "Server is ready" in server.log())
    return server


def create() -> bool:
    settings = json.dumps({"name": nats.STREAM, "subjects": [nats.SUBJECT]}).encode()
    return "error" not in nats.request("n1", f"$JS.API.STREAM.CREATE.{nats.STREAM}", settings)


def has_messages(when: str) -> bool:
    info: Any = sandbox.wait_for("a response", lambda: nats.request("n1", f"$JS.API.STREAM.INFO.{nats.STREAM}"))
    print(f"{when}:", info["error"]["description"] if "error" in info else f"{info['state']['messages']} messages")
    return "error" not in info and info["state"]["messages"] >= MESSAGES


def experiment(program: str, control: bool) -> bool:
    print(sandbox.run(program, "--version"))
    sandbox.run("ip", "address", "add", nats.ADDRESSES["n1"], "dev", "lo")
    disk = sandbox.Disk("data", 256)
    Path("n1.conf").write_text(f'jetstream {{ store_dir: "{disk.path}", sync_interval: always }}\n')
    stream = disk.path / "jetstream/$G/streams" / nats.STREAM
    file = stream / ("meta.inf.tmp" if control else "meta.sum.tmp")
    traced = start("strace", "--follow-forks", f"--trace-path={file}", "--trace=/^rename",
                   "--inject=/^rename:signal=KILL", program)
    with suppress(OSError):
        create()
    sandbox.wait_for("the server to be killed", lambda: traced.process.poll() is not None)
    if "killed by SIGKILL" not in traced.log():
        raise sandbox.SetupError("the server exited by itself")
    print("the server was killed; the stream's files:", *sorted(entry.name for entry in stream.iterdir()))

    server = start(program)
    sandbox.wait_for("the stream", create)
    for _ in range(MESSAGES):
        nats.store("n1")
    if not has_messages("after creating the stream and publishing"):
        raise sandbox.SetupError("the messages were not stored")
    for _ in range(2):
        server.stop()
        server = start(program)
        if has_messages("after a clean restart"):
            return False
        sandbox.wait_for("the stream", create)
        has_messages("after creating the stream again")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nats", type=sandbox.program, help="the nats-server program")
    parser.add_argument("--control", action="store_true", help="kill the server before it renames meta.inf")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.nats, options.control))
