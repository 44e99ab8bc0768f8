"""Carries out transactions on PostgreSQL for coup. Its argument is the isolation level."""
import sys

import psycopg2
from psycopg2.errors import DeadlockDetected, SerializationFailure, UndefinedTable, UniqueViolation

import coup

TABLES = """
create table if not exists $schema.lists (key text primary key, elements bigint[] not null);
create table if not exists $schema.sums (key text primary key, total bigint not null)
"""
APPEND = "insert into $schema.lists values (%s, array[%s::bigint]) on conflict (key) do update set elements = lists.elements || excluded.elements"
ADD = "insert into $schema.sums values (%s, %s) on conflict (key) do update set total = sums.total + excluded.total"
READ = "select elements, null from $schema.lists where key = %s union all select null, total from $schema.sums where key = %s"
SCAN = "select key, elements from $schema.lists where key like %s"


def qualify(statement: str) -> str:
    """On a server that was already running, the tables are in a schema of the run's own."""
    return statement.replace("$schema", coup.request.get("namespace", "public"))


class Server:
    scan = True

    def __init__(self, host, port):
        """PostgreSQL ends statements that take longer than the client waits."""
        self.connection = psycopg2.connect(host=host, port=port, user="postgres", dbname="postgres", connect_timeout=2,
                                           options=f"-c statement_timeout={int(coup.left() * 1000)}")
        try:
            if "namespace" in coup.request:
                self.connection.cursor().execute(qualify("create schema if not exists $schema"))
            self.connection.cursor().execute(qualify(TABLES))
            self.connection.commit()
        except UniqueViolation:
            self.connection.rollback()  # another client creates them
        self.connection.set_session(isolation_level=sys.argv[1])

    def close(self):
        self.connection.close()

    def maintain(self, statement: str) -> None:
        """Runs a statement outside of a transaction. The kit opens a new connection for it."""
        self.connection.autocommit = True
        self.connection.cursor().execute(qualify(statement))

    def clean_up(self, prefix: str) -> None:
        if "namespace" in coup.request:
            self.maintain("drop schema if exists $schema cascade")

    def transact(self, operations):
        found, cursor = [], self.connection.cursor()
        for f, key, value in operations:
            if f == "r":
                cursor.execute(qualify(READ), (key, key))
                row = cursor.fetchone()
                value = row and (row[0] if row[1] is None else row[1])
            elif f == "scan":
                cursor.execute(qualify(SCAN), (key + "%",))
                value = cursor.fetchall()
            else:
                cursor.execute(qualify(APPEND if f == "append" else ADD), (key, value))
            found.append([f, key, value])
        return found

    def txn(self, operations):
        try:
            found = self.transact(operations)
        except (SerializationFailure, DeadlockDetected) as error:
            self.connection.rollback()
            raise coup.Refused(f"{type(error).__name__}: {error}") from None
        except UndefinedTable as error:  # this connection has created or seen the tables, and nothing drops them
            raise coup.Impossible(f"UndefinedTable: {error}") from error
        except psycopg2.Error as error:  # nothing was committed, and nothing will be
            raise coup.Refused(f"{type(error).__name__}: {error}") from error
        try:
            self.connection.commit()
        except SerializationFailure as error:
            self.connection.rollback()
            raise coup.Refused(f"SerializationFailure: {error}") from None
        return found


coup.serve(Server, psycopg2.Error, concurrent=True)
