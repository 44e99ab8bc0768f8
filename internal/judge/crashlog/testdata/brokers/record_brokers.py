"""Crash the brokers in this directory and store their logs. Usage: record_brokers.py DIRECTORY"""
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

# For each language: the build command, the command that runs the program in {}, and the bugs by type.
LANGUAGES = {
    "go": ("go build -o broker-go broker.go", "{}/broker-go", {
        "nil": "ack lag", "index": "segment expire", "fatal": "pause drain", "nested": "commit balance",
        "wrapped": "missing torn"}),
    "rust": ("rustc --edition 2021 -g -o broker-rs broker.rs", "{}/broker-rs", {
        "unwrap": "ack oldest", "index": "segment expire", "poisoned": "flush balance", "result": "missing torn"}),
    "java": ("javac Broker.java", "java -cp {} Broker", {
        "null": "ack lag", "index": "segment expire", "wrapped": "header footer missing"}),
    "python": ("true", "python3 {}/broker.py", {
        "key": "ack leave", "json": "catalog cursor", "wrapped": "header missing"}),
    "node": ("true", "node {}/broker.js", {
        "undefined": "ack lag", "range": "header footer", "wrapped": "missing catalog"}),
    "c": ("gcc -rdynamic -pthread -o broker-c broker.c", "{}/broker-c", {
        "segfault": "ack lag", "assert": "segment expire", "errno": "missing sync"}),
    "c++": ("g++ -std=c++17 -pthread -o broker-cc broker.cc", "{}/broker-cc", {
        "range": "ack segment", "assert": "expire seal", "filesystem": "missing rotate"}),
}
# The program's directory, its arguments after the bug, and its environment.
VARIANTS = [
    ("src", "12 {}/data/n1 main plain", {"RUST_BACKTRACE": "0"}),
    ("src", "4099 {}/data/n2 worker color", {"RUST_BACKTRACE": "1", "FORCE_COLOR": "1", "GOTRACEBACK": "all"}),
    ("opt/broker-2.1/lib", "731 {}/var/lib/n3 main json", {"RUST_BACKTRACE": "full"}),
]


def status(code: int) -> str:
    assert code != 0, "the program did not crash"
    return f"exit status {code}" if code > 0 else f"signal: {signal.strsignal(-code)}".lower()


def record(root: str, output: Path) -> None:
    shutil.copytree(Path(__file__).parent, f"{root}/src")
    for build, _, _ in LANGUAGES.values():
        subprocess.run(build.split(), cwd=f"{root}/src", check=True)
    shutil.copytree(f"{root}/src", f"{root}/{VARIANTS[-1][0]}")
    output.mkdir(exist_ok=True)
    for language, (_, command, types) in LANGUAGES.items():
        for kind, bug in ((kind, bug) for kind, bugs in types.items() for bug in bugs.split()):
            for number, (place, arguments, environment) in enumerate(VARIANTS, 1):
                words = [*command.format(f"{root}/{place}").split(), bug, *arguments.format(root).split()]
                result = subprocess.run(words, cwd=root, env=os.environ | environment, text=True, timeout=60,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                header = f"language: {language}\ntype: {kind}\nbug: {bug}\nstatus: {status(result.returncode)}\n\n"
                name = f"{language.replace('+', 'p')}-{bug}-{number}.txt"
                (output / name).write_text(header + result.stdout.replace(root, "/srv"))


with tempfile.TemporaryDirectory() as directory:
    record(directory, Path(sys.argv[1]))
