"""A message broker that crashes on request. Usage: broker.py BUG NUMBER DIRECTORY THREAD FORMAT"""
import json
import struct
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor


class Broker:
    def __init__(self) -> None:
        self.offsets: dict[str, int] = {}

    def ack(self, n: int) -> None:
        self.offsets[["orders", "billing", "audit"][n % 3]] += 1

    def leave(self, n: int) -> None:
        del self.offsets[f"group-{n}"]

    def catalog(self, n: int) -> None:
        json.loads('{"base": %d' % n)

    def cursor(self, n: int) -> None:
        json.loads('[%d' % n)

    def header(self, n: int) -> None:
        struct.unpack(">Q", bytes(n % 8))

    def missing(self, n: int) -> None:
        open(f"{sys.argv[3]}/{n:08}.meta").close()


def serve(bug: str, n: int) -> None:
    try:
        getattr(Broker(), bug)(n)
    except (OSError, struct.error) as error:
        raise RuntimeError(f"cannot recover partition {n}") from error


print("\x1b[33mWARNING\x1b[0m n2 is unreachable: connection refused", flush=True)
try:
    if sys.argv[4] == "worker":
        ThreadPoolExecutor().submit(serve, sys.argv[1], int(sys.argv[2])).result()
    else:
        serve(sys.argv[1], int(sys.argv[2]))
except Exception:
    if sys.argv[5] != "json":
        raise
    print(json.dumps({"levelname": "CRITICAL", "message": "shutting down", "exc_info": traceback.format_exc()}))
    sys.exit(1)
