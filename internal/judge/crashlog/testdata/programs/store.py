"""Crashes with the bug in its first argument. See record.py for the others."""
import json
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

bug, key, n, directory, variant = sys.argv[1:]
values: dict[str, int] = {}


def apply() -> None:
    if bug == "get":
        print(values[key])
    del values[key]


def meta() -> None:
    json.loads('{"term": 1, "vote": "n2"}'[:int(n) % 20])


def owner() -> None:
    raise ValueError(f"{key} holds a lock that expired at {n}")


def term() -> None:
    print(int(key))


def segment() -> None:
    open(f"{directory}/{n}.seg")


def cleanup() -> None:
    try:
        term()
    except ValueError:
        open(f"{directory}/backup.json")


run = globals().get(bug, apply)
if variant == "0":
    run()
try:
    ThreadPoolExecutor().submit(run).result()
except Exception as e:
    if variant == "1":
        raise RuntimeError("cannot start") from e
    sys.exit(json.dumps({"level": "critical", "message": "worker died", "exc_info": traceback.format_exc()}))
