#!/usr/bin/python3
"""Shows that innodb_snapshot_isolation misses a conflict with a delete, if the row is found by a secondary index."""
import argparse

import mariadb_cluster
import sandbox

try:
    import pymysql  # type: ignore[import]
except ImportError as error:
    sandbox.missing_module(error, "python3-pymysql")

RECORD_CHANGED = 1020


def experiment(control: bool) -> bool:
    mariadb_cluster.prepare()
    node = mariadb_cluster.Node("n1")
    node.install()
    node.start("--wsrep-on=OFF", "--innodb-snapshot-isolation=ON")
    node.sql("create table test.t (k int primary key, g int, v int, key (g)); insert into test.t values (1, 1, 0)")

    session = pymysql.connect(unix_socket=node.socket, user="root").cursor()
    session.execute("start transaction with consistent snapshot")
    node.sql("delete from test.t where k = 1")
    try:
        updated = session.execute(f"update test.t force index ({'primary' if control else 'g'}) set v = 1 where g = 1")
    except pymysql.OperationalError as error:
        if error.args[0] != RECORD_CHANGED:
            raise
        print(f"the update failed: {error.args[1]}")
        return False
    session.execute("select v from test.t where g = 1")
    rows = session.fetchall()
    session.execute("commit")
    print(f"the update matched {updated} rows; the same transaction then read {rows} with its condition, and committed")
    return updated != len(rows)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--control", action="store_true", help="find the row by the primary key's index")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.control))
