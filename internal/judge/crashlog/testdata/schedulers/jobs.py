"""A job scheduler with deliberate bugs. Usage: jobs.py BUG NUMBER STYLE."""
import json
import sys
import traceback
from pathlib import Path


class Scheduler:
    def __init__(self) -> None:
        self.tries: dict[str, int] = {}
        self.ready: list[int] = []

    def retry(self, n: int) -> None:
        self.tries[f"job-{n}"] += 1

    def cancel(self, n: int) -> None:
        del self.tries[f"job-{n}"]

    def inherit(self, n: int) -> list[int]:
        return [self.tries[parent] for parent in ["backup", "report", "cleanup"][n % 3:]]

    def next(self, n: int) -> int:
        return self.ready[n]

    def steal(self, n: int) -> int:
        return self.ready[n // 2]

    def weekday(self, n: int) -> str:
        return f"{n} * *".split()[4]

    def load(self, n: int) -> str:
        return Path(f"spool/{n}.job").absolute().read_text()

    def lease(self, n: int) -> None:
        Path(f"spool/{n}.job").absolute().touch()

    def commit(self, n: int) -> None:
        Path(f"spool/{n}.tmp").rename(f"spool/{n}.job")


work, number, style = getattr(Scheduler(), sys.argv[1]), int(sys.argv[2]), sys.argv[3]
print(f"INFO scheduling {number} jobs", flush=True)
try:
    if style == "thread":
        from concurrent.futures import ThreadPoolExecutor
        ThreadPoolExecutor().submit(work, number).result()
    work(number)
except Exception as error:
    if style == "wrapped":
        raise RuntimeError(f"request {number} failed") from error
    if style == "json":
        sys.exit(json.dumps({"levelname": "CRITICAL", "message": "stopping", "exc_info": traceback.format_exc()}))
    if style == "color":
        sys.exit(f"\033[31mCRITICAL stopping\n{traceback.format_exc()}\033[0m")
    raise
