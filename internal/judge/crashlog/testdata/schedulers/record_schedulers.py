"""Crashes the programs in this directory, and stores their output in ../logs/held-out.

Each language has three types of error with three bugs each. Each bug runs three times, with different values: plainly,
in a thread of an installed copy, and with wrapped errors, JSON or color, where the program supports that.
"""
import os
import shutil
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
LOGS = HERE.parent / "logs" / "held-out"
BUGS = {"missing object": "retry cancel inherit", "range": "next steal weekday", "file": "load lease commit"}
# The commands that build and run each program. {} is the program's directory.
LANGUAGES = {
    "go": ("go build -o sched sched.go", "{}/sched"),
    "rust": ("rustc sched.rs", "{}/sched"),
    "java": ("javac -J-XX:TieredStopAtLevel=1 Sched.java", "java -cp {} Sched"),
    "python": ("true", "python3 {}/jobs.py"),
    "node": ("true", "node {}/sched.js"),
    "c": ("gcc -rdynamic -pthread -o sched sched.c", "{}/sched"),
    "cpp": ("g++ -g -fsanitize=address -pthread -o sched sched.cc", "{}/sched"),
}


def crash(command: list[str], directory: Path, style: str) -> tuple[str, str]:
    """Returns the exit status and the output of a command that must fail."""
    env = dict(os.environ, RUST_BACKTRACE={"wrapped": "1", "color": "full"}.get(style, "0"),
               ASAN_OPTIONS="color=always" if style == "color" else "")
    done = subprocess.run(command, cwd=directory, env=env, text=True, timeout=300,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    code = done.returncode
    assert code != 0, command
    return f"exit status {code}" if code > 0 else f"signal: {signal.strsignal(-code)}".lower(), done.stdout


def record(language: str) -> None:
    build, run = LANGUAGES[language]
    with tempfile.TemporaryDirectory() as root:
        source, installed = Path(root, "checkout"), Path(root, "opt/sched-2.1/lib")
        shutil.copytree(HERE, source)
        subprocess.run(build.split(), cwd=source, check=True)
        shutil.copytree(source, installed)
        for kind, bugs in BUGS.items():
            for bug, third in zip(bugs.split(), ["wrapped", "json", "color"]):
                for style, number, home in [("plain", 17, source), ("thread", 90211, installed), (third, 342, source)]:
                    status, output = crash([*run.format(home).split(), bug, str(number), style], home, style)
                    header = f"language: {language}\ntype: {kind}\nbug: {bug}\nstatus: {status}\n\n"
                    (LOGS / f"{language}-{bug}-{style}.txt").write_text(header + output.replace(root, "/srv"))


if __name__ == "__main__":
    LOGS.mkdir(exist_ok=True)
    with ThreadPoolExecutor(len(LANGUAGES)) as pool:
        list(pool.map(record, LANGUAGES))
