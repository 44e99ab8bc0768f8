#!/usr/bin/python3
"""Shows that kine acknowledges concurrent puts of one key without storing them. Needs python3-etcd3."""
import argparse
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import sandbox

ADDRESS = "127.0.0.1:2379"
KEY = "/key"
PUTS = 200  # per client


def put_values(client: int) -> list[bytes]:
    """Puts distinct values until one fails, and returns those that were acknowledged."""
    import grpc  # imported here so that a missing module does not exit with 1, the status for a bug
    from etcd3 import etcdrpc

    acknowledged = []
    with grpc.insecure_channel(ADDRESS, [("grpc.enable_http_proxy", 0)]) as channel:
        store = etcdrpc.KVStub(channel)
        for number in range(PUTS):
            value = f"client {client}, put {number}".encode()
            try:
                store.Put(etcdrpc.PutRequest(key=KEY.encode(), value=value), timeout=30, wait_for_ready=number == 0)
            except grpc.RpcError as error:
                print(f"{value.decode()} failed: {error.code()}")
                break
            acknowledged.append(value)
    return acknowledged


def experiment(kine: str, control: bool) -> bool:
    server = sandbox.Server("kine", kine, f"--listen-address={ADDRESS}", "--metrics-bind-address=0")
    clients = 1 if control else 2
    with ThreadPoolExecutor(clients) as pool:
        acknowledged = {value for values in pool.map(put_values, range(clients)) for value in values}
    if not acknowledged:
        raise sandbox.SetupError("no put succeeded")
    crashed = "panic:" in server.log() and "LimitedServer).Put" in server.log()
    server.kill()

    # kine keeps one row for each revision of a key, and compacts none in its first five minutes.
    with closing(sqlite3.connect("db/state.db")) as database:
        stored = {value for value, in database.execute("SELECT value FROM kine WHERE name = ?", [KEY])}
    lost = acknowledged - stored
    print(f"{len(acknowledged)} puts were acknowledged, and {len(lost)} of them are in no revision")
    if crashed:
        print("the server panicked in LimitedServer.Put")
    return bool(lost) or crashed


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kine", type=sandbox.program, help="the kine program")
    parser.add_argument("--control", action="store_true", help="use one client instead of two")
    options = parser.parse_args()
    sandbox.main(lambda: experiment(options.kine, options.control))
