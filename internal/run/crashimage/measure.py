#!/usr/bin/env python3
"""Searches the crash points of some systems, and prints the figures of their crash images as a table.

Run it from the root of the repository on an idle machine, through `make bench-images`.
"""
import argparse
import json
import os
import subprocess
import tempfile
import time
from datetime import datetime
from pathlib import Path

STORES = "internal/testing/durability/stores/server/"
CASES = {
    "postgresql": ["--system", "postgresql/serializable", "--rate", "50"],
    "mariadb": ["--system", "mariadb/snapshot", "--nodes", "1", "--rate", "50"],
    "rabbitmq": ["--system", "rabbitmq/quorum", "--nodes", "1", "--rate", "50"],
    # With etcd's own default, no follower needs a snapshot. Otherwise the live search soon finds the bug in
    # docs/findings/etcd-snapshot.md, and a run that has failed checks few images or none.
    "etcd-3": ["--system", "etcd", "--nodes", "3", "--rate", "50", "--node-flag=--snapshot-catchup-entries=5000"],
    "patroni-3": ["--system", "patroni/synchronous", "--nodes", "3", "--rate", "50"],
    "mariadb-3": ["--system", "mariadb/snapshot", "--nodes", "3", "--rate", "50"],
    "sqlite": ["--system", STORES + "sqlite.toml"],
    "bbolt": ["--system", STORES + "bbolt.toml"],
    "pebble": ["--system", STORES + "pebble.toml"],
    "benchmark": ["--system", "benchmark/system.toml", "--nodes", "3"],
    "ovsdb": ["--system", "ovsdb", "--nodes", "3", "--rate", "50"],
    "dqlite": ["--system", "dqlite", "--nodes", "3", "--rate", "50"],
    "litefs": ["--system", "litefs", "--rate", "50"],
}
# A state is complete if the whole cluster was read and written on it, or if it failed. CPU time is the machine's.
COLUMNS = ["case", "verdict", "classes", "classes checked", "classes partly", "images", "with data", "failed", "partly",
           "skipped", "unconfirmed", "live hits", "seconds on images", "complete/min on images", "CPU s/complete",
           "CPUs busy", "bound/min", "states/min", "own work", "MiB"]


def hits(record: object) -> int:
    """Counts the hits in a fault event."""
    if not isinstance(record, dict):
        return 0
    return ("hit" in record) + sum(hits(value) for value in record.values())


def busy_seconds() -> float:
    """Returns the CPU time that the machine has used since it started."""
    user, nice, system, _, _, irq, softirq = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def execute(command: list[str], log: Path) -> tuple[list[tuple[float, float]], int]:
    """Runs a command. It returns samples of the time and of busy_seconds, and the most memory that it used, in MiB."""
    samples = []
    with open(log, "w") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output)
        while True:
            samples.append((time.time(), busy_seconds()))
            pid, _, usage = os.wait4(process.pid, os.WNOHANG)
            if pid:
                return samples, usage.ru_maxrss >> 10
            time.sleep(0.25)


def cpu_on_images(results: Path, seconds: float, samples: list[tuple[float, float]]) -> float:
    """Returns the CPU time that was used during the images, which are the last step of the first run."""
    runs = [json.loads(file.read_text()) for file in results.glob("runs/run/*/run.json")]
    end = min(datetime.fromisoformat(run["ended"]).timestamp() for run in runs if "ended" in run)
    during = [busy for at, busy in samples if end - seconds <= at <= end]
    return during[-1] - during[0] if during else 0


def measure(case: str, options: argparse.Namespace) -> list[object]:
    """Runs a case with a new coverage file, and returns its row."""
    Path(options.results).mkdir(parents=True, exist_ok=True)
    results = Path(tempfile.mkdtemp(prefix=case + "-", dir=options.results))
    results.chmod(0o755)  # some products change their user, and then read their configuration from it
    faults = [] if options.faults == "default" else ["--faults", options.faults]
    samples, memory = execute([options.coup, "run", "--env", "netns", *faults, "--duration", options.duration,
                               "--seed", options.seed, "--results", str(results), *CASES[case]], results / "output.txt")
    minutes = (samples[-1][0] - samples[0][0]) / 60
    run = results / "runs" / "latest"
    if not (run / "verdict.json").exists():
        return [case, f"none: see {results}/output.txt"]
    verdict = json.loads((run / "verdict.json").read_text())
    images = verdict["scope"].get("crash_images", {})
    logs = results.glob("runs/run/*/faults.jsonl")  # the search may have continued live in a second run
    live = sum(hits(json.loads(line)) for log in logs for line in log.read_text().splitlines())
    classes, checked = images.get("classes", 0), images.get("checked_classes", 0)
    counts = [images.get(name, 0) for name in ("partly_checked_classes", "checked", "with_data", "failed",
                                               "partly_checked", "skipped", "unconfirmed")]
    complete, seconds = images.get("with_data", 0) + images.get("failed", 0), images.get("took_ns", 0) / 1e9
    cpu = cpu_on_images(results, seconds, samples) if seconds else 0
    speed = [f"{seconds:.0f}"] + ["-"] * 4
    if complete and cpu:  # the bound is the rate if all CPUs were busy
        speed[1:] = [f"{60 * complete / seconds:.1f}", f"{cpu / complete:.2f}", f"{cpu / seconds:.1f}",
                     f"{60 * len(os.sched_getaffinity(0)) * complete / cpu:.1f}"]
    rate = f"{(live + complete) / minutes:.0f} + {images.get('partly_checked', 0) / minutes:.0f} partly"
    own = f"{images.get('preparing_ns', 0) / max(images.get('recovering_ns', 0), 1):.0%}"
    titles = "".join("; " + failure["title"] for failure in verdict.get("distinct_failures", []))
    return [case, verdict["verdict"] + titles, classes, f"{checked} ({checked / max(classes, 1):.0%})", *counts, live,
            *speed, rate, own, memory]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="+", choices=CASES)
    parser.add_argument("--coup", default="bin/coup", help="the program; another build gives a baseline")
    parser.add_argument("--duration", default="10m")
    parser.add_argument("--faults", default="crash-point", help="crash-point=live gives a baseline, "
                        "crash-point=running omits the first start, and default is the default run")
    parser.add_argument("--seed", default="1")
    parser.add_argument("--results", default="results/runs/images")
    options = parser.parse_args()
    print("| " + " | ".join(COLUMNS) + " |\n" + "|---" * len(COLUMNS) + "|")
    for case in options.cases:
        print("| " + " | ".join(map(str, measure(case, options))) + " |", flush=True)


if __name__ == "__main__":
    main()
