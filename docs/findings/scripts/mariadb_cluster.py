"""Runs the nodes of a MariaDB Galera cluster, each on its own ext4 file system."""
import os
import shutil
import subprocess

import sandbox

ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"}


def prepare() -> None:
    """Prints the version, and creates the network."""
    print(sandbox.run("mariadbd", "--version"))
    os.chmod(".", 0o755)  # the servers run as the user mysql
    os.mkdir("tmp")
    shutil.chown("tmp", "mysql")
    os.environ["TMPDIR"] = os.path.abspath("tmp")
    sandbox.Network(ADDRESSES).create()


class Node:
    def __init__(self, name: str) -> None:
        self.name, self.disk = name, sandbox.Disk(name, 1024)
        self.data = self.disk.path / "data"
        self.data.mkdir()
        shutil.chown(self.data, "mysql")
        self.disk.sync()
        self.socket = f"/run/{name}.sock"  # /run is private, and a path below TMPDIR may be too long for a socket

    def install(self) -> None:
        """Creates the system tables. Only the first node needs this, because the others copy its files."""
        sandbox.run("mariadb-install-db", "--no-defaults", "--user=mysql", "--force", f"--datadir={self.data}")
        self.disk.sync()

    def launch(self, *options: str) -> None:
        self.server = sandbox.Server(
            self.name, "nsenter", f"--net=/run/netns/{self.name}", "mariadbd", "--no-defaults", "--user=mysql",
            f"--datadir={self.data}", f"--socket={self.socket}", "--skip-name-resolve",
            "--innodb-flush-log-at-trx-commit=1", "--innodb-autoinc-lock-mode=2", "--binlog-format=ROW",
            "--wsrep-on=ON", "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
            f"--wsrep-cluster-address=gcomm://{','.join(ADDRESSES.values())}",
            f"--wsrep-node-address={ADDRESSES[self.name]}", *options)

    def start(self, *options: str) -> None:
        self.launch(*options)
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        sandbox.wait_for(f"{self.name} to start", lambda: self.sql("select count(*) from mysql.user"), 120, 0.5)

    def recover_position(self) -> str | None:
        """Runs crash recovery, as galera_recovery does before each start. It returns None if recovery fails."""
        self.launch("--wsrep-recover")
        self.server.process.wait(120)
        _, found, rest = self.server.log().rpartition("Recovered position: ")
        return rest.split()[0] if found else None

    def lose_power(self) -> None:
        self.disk.lose_power(self.server)

    def sql(self, statements: str) -> str:
        """Executes statements, each in its own transaction, and returns their output."""
        result = subprocess.run(["mariadb", "--no-defaults", f"--socket={self.socket}", "--skip-column-names"],
                                input=statements, capture_output=True, text=True, timeout=60)
        if result.returncode != 0:
            raise ConnectionError(result.stderr.strip())
        return result.stdout.strip()
