"""Serves registers from SQLite, with the protocol of main.go. The arguments are the data directory and the port."""
import socket
import sqlite3
import sys
import threading

database = sqlite3.connect(sys.argv[1] + "/db", isolation_level=None, check_same_thread=False)
database.execute("pragma synchronous=EXTRA")
database.execute("create table if not exists registers (key text primary key, value text)")
lock = threading.Lock()


def serve(connection: socket.socket) -> None:
    with connection:
        try:
            for line in connection.makefile():
                key, _, value = line.strip().partition(" ")
                with lock:
                    if value:
                        database.execute("replace into registers values (?, ?)", (key, value))
                    rows = database.execute("select value from registers where key = ?", (key,)).fetchall()
                connection.sendall((rows[0][0] if rows else "").encode() + b"\n")
        except ConnectionError:
            pass


listener = socket.create_server(("", int(sys.argv[2])))
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],)).start()
