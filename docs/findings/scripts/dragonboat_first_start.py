#!/usr/bin/python3
"""Shows that a dragonboat node cannot restart after a kill in its first start. Needs strace."""
import argparse

import sandbox


def starts(*command: str) -> bool:
    server = sandbox.Server("node", *command)
    sandbox.wait_for("the node to lead or exit",
                     lambda: server.process.poll() is not None or "became leader" in server.log())
    if server.process.poll() is None:
        server.kill()
        print("the node started")
        return True
    if "nil pointer dereference" not in server.log():
        raise sandbox.SetupError("the node exited for another reason")
    print("the node exited:", next(line for line in server.log().splitlines() if line.startswith("panic")))
    return False


def experiment(program: str, name: str, control: bool) -> bool:
    disk = sandbox.Disk("data", 256)
    command, file = (program, "-data", str(disk.path)), disk.path / "db" / name
    call = "fsync" if control else "write"
    traced = sandbox.Server("strace", "strace", "--follow-forks", f"--trace-path={file}", f"--trace={call}",
                            f"--inject={call}:signal=KILL", *command)
    sandbox.wait_for("the node to be killed", lambda: traced.process.poll() is not None)
    if "killed by SIGKILL" not in traced.log():
        raise sandbox.SetupError("the node exited by itself")
    print(f"the node was killed; {name} has {file.stat().st_size} bytes")
    if starts(*command) or starts(*command):
        return False
    print("removing", name)
    file.unlink()
    if not starts(*command):
        raise sandbox.SetupError(f"the node does not start without {name} either")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("boatkv", type=sandbox.program, help="the program in ../systems/dragonboat")
    parser.add_argument("--file", choices=["NODEHOST.ID", "dragonboat.ds"], default="NODEHOST.ID",
                        help="the file whose creation to interrupt")
    parser.add_argument("--control", action="store_true", help="kill the node after it has written the file")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.boatkv, options.file, options.control))
