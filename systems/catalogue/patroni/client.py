"""Asks PostgreSQL for coup."""
import http.client
import json
import select
from contextlib import closing
from urllib.parse import urlsplit

import psycopg2
from psycopg2 import errors, extensions

import coup

# A read writes a message into the log, so that its commit waits for a replica, too. A server that is primary no more cannot answer then.
READ = "select pg_logical_emit_message(true, '', ''), (select value from $schema.registers where key = %s)"
WRITE = "insert into $schema.registers values (%s, %s) on conflict (key) do update set value = excluded.value"
CAS = "update $schema.registers set value = %s where key = %s and value = %s"
TABLE = "create table if not exists $schema.registers (key text primary key, value bigint)"
# A new synchronous cluster accepts commits before it can fail over. Patroni first names a standby in the settings, and
# only two seconds later allows its promotion.
FORMED = """select to_regclass('$schema.registers') is not null
    or current_setting('synchronous_standby_names') <> '*' and now() > pg_conf_load_time() + interval '4s'"""
REPLICA = (errors.ReadOnlySqlTransaction, errors.ObjectNotInPrerequisiteState)


def wait(connection):
    """Waits for an answer, as long as there is time. To have the server give up would not do: it commits nevertheless."""
    while (state := connection.poll()) != extensions.POLL_OK:
        reads, writes = ([connection], []) if state == extensions.POLL_READ else ([], [connection])
        if not any(select.select(reads, writes, [], coup.left())):
            raise TimeoutError("no answer in time")


class Server:
    def __init__(self, host, port):
        self.connection = psycopg2.connect(host=host, port=port, user="postgres", dbname="postgres")
        self.connection.autocommit = True
        self.cursor, self.table = self.connection.cursor(), False

    def close(self):
        self.connection.close()

    def ask(self, command, *values):
        # On a server that was already running, the table is in a schema of the run's own.
        self.cursor.execute(command.replace("$schema", coup.request.get("namespace", "public")), values)
        return self.cursor.fetchone() if self.cursor.description else None

    def role(self):
        return "replica" if self.ask("select pg_is_in_recovery()")[0] else "leader"

    def switch_over(self) -> None:
        """Makes Patroni stop this primary and promote a standby."""
        with closing(http.client.HTTPConnection(urlsplit(coup.request["urls"]["8008"]).netloc, timeout=coup.left())) as api:
            api.request("POST", "/switchover", json.dumps({"leader": coup.request["node"]}))
            response = api.getresponse()
            if response.status != 200:
                raise ConnectionError(f"status {response.status}: {response.read(200).decode()}")

    def ready(self):
        """Makes the table at the primary."""
        if self.role() == "leader" and not self.table:
            if not self.ask(FORMED)[0]:
                raise coup.Refused("no standby can be promoted yet")
            try:
                if "namespace" in coup.request:
                    self.ask("create schema if not exists $schema")
                self.ask(TABLE)
            except errors.UniqueViolation as error:
                raise coup.Refused("another client makes the table") from error
            self.table = True

    def clean_up(self, prefix: str) -> None:
        if "namespace" in coup.request:
            self.ask("drop schema if exists $schema cascade")

    def change(self, command, *values):
        """Has the primary carry out a command."""
        try:
            if self.role() == "replica":
                raise coup.Refused("replica")
        except (OSError, psycopg2.Error) as error:
            raise coup.Refused(f"unreachable: {error}") from error
        try:
            found = self.ask(command, *values)
        except REPLICA as error:
            raise coup.Refused(f"replica: {error}") from error
        except errors.UndefinedTable as error:
            if self.table:  # this connection has created or used it
                raise coup.Impossible(f"UndefinedTable: {error}") from error
            raise
        self.table = True
        return found

    def read(self, key):
        return self.change(READ, key)[1]

    def write(self, key, value):
        self.change(WRITE, key, value)

    def cas(self, key, old, new):
        self.change(CAS, new, key, old)
        if self.cursor.rowcount:
            return True
        # A change of nothing waits for no replica, and may come from a server that is primary no more.
        if self.read(key) == old:
            raise coup.Refused("changed meanwhile")
        return False


extensions.set_wait_callback(wait)
coup.serve(Server, psycopg2.Error, http.client.HTTPException, concurrent=True)
