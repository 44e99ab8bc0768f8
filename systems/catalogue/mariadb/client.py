"""Carries out transactions on MariaDB for coup. Its argument is the isolation level."""
import sys

import pymysql
from pymysql.constants import ER

import coup

TABLE = """create table if not exists objects (
name varchar(100) character set ascii collate ascii_bin primary key, elements mediumtext, total bigint)"""
APPEND = """insert into objects (name, elements) values (%s, %s)
on duplicate key update elements = concat_ws(',', elements, values(elements))"""
ADD = """insert into objects (name, total) values (%s, %s)
on duplicate key update total = coalesce(total, 0) + values(total)"""
READ = "select elements, total from objects where name = %s"
SCAN = "select name, elements from objects where name like %s"


def numbers(elements):
    return [int(e) for e in elements.split(",")]


def require_table(error: Exception) -> None:
    """The first node creates the table before it listens, and the others copy it before they serve."""
    if error.args and error.args[0] in (ER.NO_SUCH_TABLE, ER.BAD_DB_ERROR):
        raise coup.Impossible(f"{type(error).__name__} {error.args[0]}: {error.args[-1]}") from error


class Server:
    scan = True

    def __init__(self, host, port):
        try:
            self.connection = pymysql.connect(host=host, port=port, user="coup", connect_timeout=2,
                                              read_timeout=coup.left(),
                                              init_command=f"set session transaction isolation level {sys.argv[1]}")
            if "namespace" in coup.request:  # the server was already running, so the run has a database of its own
                self.create(coup.request["namespace"])
            else:
                self.connection.select_db("coup")
        except pymysql.Error as error:
            require_table(error)
            raise

    def create(self, database: str) -> None:
        cursor = self.connection.cursor()
        cursor.execute(f"create database if not exists {database}")
        cursor.execute(f"use {database}")
        cursor.execute(TABLE)

    def clean_up(self, prefix: str) -> None:
        if "namespace" in coup.request:
            self.maintain(f"drop database if exists {coup.request['namespace']}")

    def close(self):
        self.connection.close()

    def maintain(self, statement: str) -> None:
        self.connection.cursor().execute(statement)

    def transact(self, operations):
        found, cursor = [], self.connection.cursor()
        for f, key, value in operations:
            if f == "r":
                cursor.execute(READ, key)
                row = cursor.fetchone()
                value = row and (row[1] if row[0] is None else numbers(row[0]))
            elif f == "scan":
                cursor.execute(SCAN, key + "%")
                value = [[name, numbers(elements)] for name, elements in cursor.fetchall()]
            else:
                cursor.execute(APPEND if f == "append" else ADD, (key, value))
            found.append([f, key, value])
        return found

    def txn(self, operations):
        try:
            found = self.transact(operations)
        except ValueError as error:
            raise coup.Impossible(f"a stored list is corrupt: {error}") from error
        except pymysql.Error as error:  # nothing has taken effect, and nothing will
            require_table(error)
            self.refuse(error)
        try:
            self.connection.commit()
        except pymysql.Error as error:
            if error.args[0] != ER.LOCK_DEADLOCK:
                raise
            self.refuse(error)  # another node had changed the same rows
        return found

    def refuse(self, error):
        """Makes the connection fit for the next transaction."""
        refused = coup.Refused(f"{type(error).__name__} {error.args[0]}: {error.args[-1]}")
        try:
            self.connection.rollback()
        except pymysql.Error as broken:
            raise refused from broken
        raise refused


coup.serve(Server, pymysql.Error, concurrent=True)
