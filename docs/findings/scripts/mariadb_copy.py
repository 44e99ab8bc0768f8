#!/usr/bin/python3
"""Shows that a Galera node reports Synced before the files that it has copied from another node are durable."""
import argparse

import mariadb_cluster
import sandbox


def experiment(control: bool) -> bool:
    mariadb_cluster.prepare()
    donor, joiner = mariadb_cluster.Node("n1"), mariadb_cluster.Node("n2")
    donor.install()
    donor.start("--wsrep-new-cluster")
    donor.sql("create table test.numbers (n int primary key); insert into test.numbers values (1);")
    joiner.start()
    sandbox.wait_for("the state Synced", lambda: "Synced" in joiner.sql("show status like 'wsrep_local_state_comment'"))
    definitions = {path: path.read_bytes() for path in joiner.data.glob("*/*.frm")}
    if control:
        joiner.disk.sync()
    joiner.lose_power()

    damaged = [path for path, content in definitions.items() if not path.exists() or path.read_bytes() != content]
    print(f"{len(damaged)} of {len(definitions)} table and view definitions are missing or damaged")
    if joiner.recover_position() is None:
        print("recovery failed:", *[line for line in joiner.server.log().splitlines() if "ERROR" in line][:3], sep="\n")
    return bool(damaged)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="sync the joiner's file system before the power loss")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
