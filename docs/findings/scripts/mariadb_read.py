#!/usr/bin/python3
"""Shows that a MariaDB transaction can read a commit that is not durable yet, and that a power loss then undoes."""
import argparse
import time
from concurrent.futures import ThreadPoolExecutor

import mariadb_cluster
import sandbox

COUNT = "select count(*) from test.numbers"


def experiment(control: bool, galera: bool) -> bool:
    mariadb_cluster.prepare()
    node = mariadb_cluster.Node("n1")
    settings = ["--wsrep-new-cluster" if galera else "--wsrep-on=OFF"]
    if control:
        settings += ["--log-bin", "--sync-binlog=1"]
    node.install()
    node.start(*settings)
    # With persistent statistics, opening the table can wait for the redo log too.
    node.sql("create table test.numbers (n int primary key) stats_persistent=0; insert into test.numbers values (1);")
    node.disk.sync()

    # A slow disk: each write to the redo log takes five seconds.
    tracer = sandbox.Server("strace", "strace", "--follow-forks", f"--attach={node.server.process.pid}",
                            f"--trace-path={node.data}/ib_logfile0", "--inject=pwrite64:delay_enter=5s")
    sandbox.wait_for("strace to attach", lambda: "attached" in tracer.log())
    with ThreadPoolExecutor() as background:
        insert = background.submit(node.sql, "insert into test.numbers values (2)")
        time.sleep(2)
        before = int(node.sql(COUNT))
        if insert.done():
            raise sandbox.SetupError("the insert did not wait for the redo log")
        node.lose_power()

    node.start(*settings)
    after = int(node.sql(COUNT))
    print(f"a reader counted {before} rows before the power loss, and {after} after it")
    return after < before


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="enable the binary log, and sync it at each commit")
    parser.add_argument("--galera", action="store_true", help="run the server as a Galera cluster of one node")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control, options.galera))
