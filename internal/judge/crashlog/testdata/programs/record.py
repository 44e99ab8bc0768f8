"""Crashes the programs in this directory and some installed products, and writes their logs as fixtures.

Usage: python3 record.py [LANGUAGE|products]...

Each program takes a bug, a key, a number, a directory and a variant, which selects the caller and the log format.
"""
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
# For each language: the source, the commands that build and run it, and the bugs of each error type.
PROGRAMS = {
    "go": ("store.go", "go build -trimpath -o store store.go", "{}/store",
           {"nil": "replay snapshot", "index": "header entry", "panic": "lease term vote", "exit": "checksum newer"}),
    "rust": ("store.rs", 'rustc --edition 2021 "$PWD/store.rs"', "{}/store",
             {"unwrap": "term vote manifest", "panic": "gap nested", "assertion": "commit install", "exit": "segment"}),
    "java": ("Store.java", "javac Store.java", "java -XX:MaxJavaStackTraceDepth=24 -cp {} Store",
             {"null": "get evict", "eof": "header epoch", "state": "session revision", "overflow": "recursion"}),
    "python": ("store.py", "true", "python3 {}/store.py",
               {"key": "get delete", "value": "meta owner term", "file": "segment cleanup"}),
    "node": ("store.js", "true", "node {}/store.js",
             {"type": "append vote", "syntax": "meta", "error": "segment lease", "assertion": "commit"}),
    "c": ("store.c", 'gcc -rdynamic -o store "$PWD/store.c" && gcc -g -fsanitize=address -o asan store.c', "{}/store",
          {"assertion": "commit truncate", "segv": "replay compact silent", "asan": "key value", "exit": "magic"}),
    "cpp": ("store.cc", 'g++ -g -fsanitize=address -o store "$PWD/store.cc" && cp store asan', "{}/store",
            {"assertion": "get erase", "exception": "checksum schema at", "asan": "grow"}),
}
# For each variant: the program's directory, the key, the number and the environment.
VARIANTS = [
    ("anna/store", "alice", "7", {"RUST_BACKTRACE": "0"}),
    ("josé/My Projects/kv", "cart:9f3a", "4113", {"RUST_BACKTRACE": "1", "FORCE_COLOR": "1", "GOTRACEBACK": "all",
                                                  "ASAN_OPTIONS": "color=always:print_legend=0"}),
    ("venv/lib/python3.11/site-packages/store", "eu-west", "65002", {"RUST_BACKTRACE": "full"}),
]


def record(root: Path, labels: tuple[str, str, str], variant: int, command: list[str]) -> None:
    language, kind, bug = labels
    done = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120,
                          env={"PATH": os.environ["PATH"], "LANG": "C.UTF-8", **VARIANTS[variant][3]})
    code = done.returncode
    assert code != 0, f"{command} did not fail"
    status = f"exit status {code}" if code > 0 else f"signal: {signal.strsignal(-code)}".lower()
    log = done.stdout.decode(errors="replace").replace(str(root), "/srv")
    log = re.split("------ (?:REGISTERS|INFO OUTPUT)", log)[0]  # Redis goes on to describe the machine
    path = HERE.parent / "logs" / "tuning" / f"{language}-{bug}-{variant}.txt"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"language: {language}\ntype: {kind}\nbug: {bug}\nstatus: {status}\n\n{log}")


def record_program(root: Path, language: str) -> None:
    source, build, run, kinds = PROGRAMS[language]
    for variant, (place, key, number, _) in enumerate(VARIANTS):
        home = root / place
        home.mkdir(parents=True, exist_ok=True)
        (home / source).write_text("\n" * 11 * variant + (HERE / source).read_text())  # moves every line
        subprocess.run(build, shell=True, cwd=home, check=True)
        for kind, bugs in kinds.items():
            program = [f"{home}/asan"] if kind == "asan" else [word.format(home) for word in run.split()]
            for bug in bugs.split():
                record(root, (language, kind, bug), variant, program + [bug, key, number, f"{home}/data", str(variant)])


def create_data(root: Path, command: list[str], data: Path, pattern: str) -> None:
    """Runs a server until it has created a file."""
    with subprocess.Popen(command, cwd=root, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        for _ in range(60):
            created = any(data.glob(pattern))
            time.sleep(2)
            if created:
                break
        server.kill()


def record_products(root: Path, variant: int) -> None:
    data, garbage = root / f"n{variant + 1}" / "data", VARIANTS[variant][1].encode() * 9

    def damaged(labels: tuple[str, str, str], name: str, content: bytes, command: list[str]) -> None:
        shutil.rmtree(data, ignore_errors=True)
        data.mkdir(parents=True, mode=0o700)
        if command[0] == "etcd":
            create_data(root, command, data, "member/wal/*.wal")
        next(data.glob(name), data / name).write_bytes(content)
        record(root, labels, variant, command)

    redis = ["redis-server", "--bind", "127.0.0.1", "--port", f"2817{variant}", "--dir", str(data)]
    damaged(("c", "exit", "redis-rdb"), "dump.rdb", garbage, redis)
    damaged(("c", "exit", "redis-aof"), "appendonly.aof", garbage, redis + ["--appendonly", "yes"])
    damaged(("c", "exit", "redis-nodes"), "nodes.conf", garbage, redis + ["--cluster-enabled", "yes"])
    for bug, kind in ("segfault", "segv"), ("assert", "assertion"), ("panic", "assertion"):
        script = f'(for _ in $(seq 60); do sleep 1; [ -S {bug} ] && break; done; redis-cli -s {bug} debug {bug})'
        (root / bug).unlink(missing_ok=True)
        record(root, ("c", kind, f"redis-{bug}"), variant, [
            "sh", "-c", f"{script} >/dev/null 2>&1 & exec redis-server --port 0 --unixsocket {bug} "
            "--enable-debug-command yes --crash-memcheck-enabled no"])
    client, peer = f"http://127.0.0.1:2818{variant}", f"http://127.0.0.1:2819{variant}"
    etcd = ["etcd", "--logger=zap", "--log-level=warn", f"--data-dir={data}", f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}"]
    damaged(("go", "panic", "etcd-db"), "member/snap/db", garbage * 999, etcd)
    damaged(("go", "exit", "etcd-wal"), "member/wal/*.wal", b"", etcd)
    nats = ["nats-server", "-a", "127.0.0.1", "-p", f"2820{variant}", "-js", "-sd", str(data)]
    damaged(("go", "exit", "nats-store"), "jetstream", garbage, nats)


for chosen in sys.argv[1:] or [*PROGRAMS, "products"]:
    with tempfile.TemporaryDirectory() as temporary:
        if chosen == "products":
            record_products(Path(temporary), 0)
            record_products(Path(temporary), 1)
        else:
            record_program(Path(temporary), chosen)
