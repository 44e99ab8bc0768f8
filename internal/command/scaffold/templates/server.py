"""A small key-value store that stands in for your system. Delete it once coup.toml starts your own server.

A client sends one JSON array per line, such as ["write", "k1", 5], and gets one line back.
"""
import json
import os
import socketserver
import sys
import threading
from typing import Any

address, port, directory = sys.argv[1], int(sys.argv[2]), sys.argv[3]
path = os.path.join(directory, "log")
values: dict[str, Any] = {}
lock = threading.Lock()

# Recover from the log. A power loss can leave its last record incomplete.
if os.path.exists(path):
    with open(path, "rb") as records:
        for record in records:
            try:
                values.update(json.loads(record))
            except ValueError:
                break

# Replace the log with one that holds only the recovered state.
log = open(path + ".new", "w")
print(json.dumps(values), file=log, flush=True)
os.fsync(log.fileno())
os.rename(path + ".new", path)
os.fsync(os.open(directory, os.O_RDONLY))


def write(key: str, value: Any) -> None:
    try:
        print(json.dumps({key: value}), file=log, flush=True)
        os.fsync(log.fileno())  # delete this line to see coup find a lost write
    except OSError as error:
        print("cannot write the log:", error, flush=True)
        os._exit(1)
    values[key] = value


def execute(operation: str, key: str, *arguments: Any) -> Any:
    if operation == "read":
        return values.get(key)
    if operation == "cas" and values.get(key) != arguments[0]:
        return False
    write(key, arguments[-1])
    return True


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            with lock:
                response = execute(*json.loads(line))
            self.wfile.write(json.dumps(response).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 100


Server((address, port), Handler).serve_forever()
