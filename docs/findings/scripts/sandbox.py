"""Isolation, processes and disks for the scripts in this directory. It needs Linux and root."""
import argparse
import fcntl
import os
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn, TypeVar

T = TypeVar("T")

NO_BUG, BUG, CANNOT_RUN = 0, 1, 2
TIME_LIMIT = 600  # seconds
DIRECTORY_VARIABLE = "FINDING_DIRECTORY"
# The sandboxed script exits with this status for a bug, because unshare and Python exit with 1 for their own errors.
SANDBOXED_BUG = 42


class SetupError(Exception):
    """The experiment could not be carried out, so it shows nothing about the bug."""


def missing_module(error: ImportError, package: str) -> NoReturn:
    """Exits because a module is not installed. Python's own exit status for that would mean that the bug showed."""
    print(f"could not run: {error}; install the package {package}", file=sys.stderr)
    sys.exit(CANNOT_RUN)


def program(name: str) -> str:
    """Returns the absolute path of a program. It is meant as the type of a command-line argument."""
    path = shutil.which(name)
    if path is None:
        raise argparse.ArgumentTypeError(f"{name} was not found")
    return os.path.abspath(path)


def main(experiment: Callable[[], bool]) -> NoReturn:
    """Runs the experiment in the sandbox and exits. The experiment returns whether the bug showed."""
    if os.getpid() != 1 or DIRECTORY_VARIABLE not in os.environ:
        sys.exit(restart_in_sandbox())
    os.chdir(os.environ[DIRECTORY_VARIABLE])
    try:
        run("ip", "link", "set", "lo", "up")
        sys.exit(SANDBOXED_BUG if experiment() else NO_BUG)
    except (SetupError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
    except Exception:
        traceback.print_exc()
    for log in sorted(Path().glob("*.log")):
        print(f"end of {log}:", *log.read_text(errors="replace").splitlines()[-3:], sep="\n  ", file=sys.stderr)
    sys.exit(CANNOT_RUN)


def restart_in_sandbox() -> int:
    """Runs this script again in new network, mount and PID namespaces, and returns the exit status to report.

    When the script exits, the kernel kills every process in the PID namespace and releases the mounts.
    """
    if os.geteuid() != 0 or shutil.which("unshare") is None:
        print("could not run: this script needs root and unshare(1)", file=sys.stderr)
        return CANNOT_RUN
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    command = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    with tempfile.TemporaryDirectory(prefix="finding-") as directory:
        try:
            status = subprocess.run([*command, sys.executable, "-Bu", *sys.argv], timeout=TIME_LIMIT,
                                    env={**os.environ, DIRECTORY_VARIABLE: directory}).returncode
        except (subprocess.TimeoutExpired, KeyboardInterrupt):
            status = CANNOT_RUN
            time.sleep(2)  # let the kernel release the mounts before the directory is removed
    outcomes = {SANDBOXED_BUG: (BUG, "bug reproduced"), NO_BUG: (NO_BUG, "bug not reproduced")}
    status, text = outcomes.get(status, (CANNOT_RUN, "could not run"))
    print(text)
    return status


def run(*command: str) -> str:
    """Runs a command to completion and returns its output."""
    result = subprocess.run(command, capture_output=True, text=True, timeout=60)
    if result.returncode != 0:
        raise SetupError(f"{' '.join(command)}: {result.stderr.strip()}")
    return result.stdout.strip()


def wait_for(what: str, probe: Callable[[], T | None], timeout: float = 60, interval: float = 0.1) -> T:
    """Calls probe until it returns a true value, and returns that value. An OSError counts as false."""
    deadline, reason = time.monotonic() + timeout, ""
    while time.monotonic() < deadline:
        try:
            if result := probe():
                return result
            reason = ""
        except OSError as error:
            reason = f": {error}"
        time.sleep(interval)
    raise SetupError(f"waited {timeout} s for {what}{reason}")


class Server:
    """A process that can be restarted. Its log holds the output since the last start."""

    def __init__(self, name: str, *command: str) -> None:
        self.name, self.command = name, command
        self.start()

    def start(self) -> None:
        with open(f"{self.name}.log", "w") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self) -> str:
        return Path(f"{self.name}.log").read_text(errors="replace")

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(60)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait(60)

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)


class Disk:
    """An ext4 file system with default mount options, on a loop device."""

    LOOP_MAJOR = 7
    EXT4_IOC_SHUTDOWN = 0x8004587D
    EXT4_GOING_FLAGS_NOLOGFLUSH = 2

    def __init__(self, name: str, megabytes: int) -> None:
        self.path, self.image = Path(name).absolute(), f"{name}.img"
        self.path.mkdir()
        run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image,
            f"{megabytes}M")
        run("mount", "-o", "loop", self.image, str(self.path))

    def sync(self) -> None:
        run("sync", "--file-system", str(self.path))

    def lose_power(self, server: Server) -> None:
        """Kills the server, discards whatever has not reached the device, and mounts the file system again.

        The shutdown ioctl, which xfstests uses for the same purpose, flushes neither data nor the journal.
        """
        root = os.open(self.path, os.O_RDONLY)
        try:
            if not self.path.is_mount() or os.major(os.fstat(root).st_dev) != self.LOOP_MAJOR:
                raise SetupError(f"{self.path} is not the mount point of a loop device")
            server.kill()
            fcntl.ioctl(root, self.EXT4_IOC_SHUTDOWN, struct.pack("I", self.EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(root)
        run("umount", str(self.path))
        run("mount", "-o", "loop", self.image, str(self.path))

    def fill(self, spare: int = 0) -> None:
        """Uses up the free space, except for about spare bytes."""
        (self.path / "spare").write_bytes(bytes(spare))
        with open(self.path / "filler", "ab", buffering=0) as filler:
            for _ in range(2):  # a sync releases the blocks that ext4 had reserved for delayed allocation
                try:
                    for _ in range(os.statvfs(self.path).f_blocks):
                        filler.write(bytes(4096))
                except OSError:
                    self.sync()
        (self.path / "spare").unlink()
        self.sync()

    def free(self) -> None:
        """Undoes fill."""
        (self.path / "filler").unlink()
        self.sync()


class Network:
    """One network namespace for each node, on a bridge that the script itself can reach."""

    def __init__(self, addresses: dict[str, str]) -> None:
        self.addresses = addresses

    def create(self) -> None:
        run("mount", "-t", "tmpfs", "none", "/run")  # keeps the names of the namespaces private
        run("ip", "link", "add", "switch", "up", "type", "bridge")
        run("ip", "address", "add", "10.0.0.254/24", "dev", "switch")
        for name, address in self.addresses.items():
            run("ip", "netns", "add", name)
            run("ip", "link", "add", name, "up", "master", "switch", "type", "veth", "peer", "eth0", "netns", name)
            run("ip", "-n", name, "address", "add", f"{address}/24", "dev", "eth0")
            run("ip", "-n", name, "link", "set", "eth0", "up")
            run("ip", "-n", name, "link", "set", "lo", "up")

    def partition(self, isolated: str) -> None:
        self.change_routes("add", isolated)

    def heal(self, isolated: str) -> None:
        self.change_routes("delete", isolated)

    def change_routes(self, action: str, isolated: str) -> None:
        """Adds or deletes the routes that keep a node from its peers. The script still reaches all nodes."""
        for peer in self.addresses.keys() - {isolated}:
            run("ip", "-n", isolated, "route", action, "blackhole", self.addresses[peer])
            run("ip", "-n", peer, "route", action, "blackhole", self.addresses[isolated])
