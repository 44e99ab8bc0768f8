"""A single LiteFS primary, mounted on the directory mnt. It needs fuse3."""
import json
import sqlite3
import subprocess
from pathlib import Path

import sandbox


def start(program: str, disk: sandbox.Disk) -> sandbox.Server:
    Path("litefs.yml").write_text(json.dumps({  # JSON is valid YAML
        "fuse": {"dir": str(Path("mnt").absolute())},
        "data": {"dir": str(disk.path / "data")},
        "http": {"addr": "127.0.0.1:20202"},
        "lease": {"type": "static", "hostname": "primary", "advertise-url": "http://127.0.0.1:20202",
                  "candidate": True},
    }))
    return sandbox.Server("litefs", program, "mount", "-config", "litefs.yml")


def is_ready(server: sandbox.Server) -> bool:
    return "waiting for signal or subprocess to exit" in server.log()


def connect(server: sandbox.Server, name: str) -> sqlite3.Connection:
    """Waits until LiteFS is ready, and opens a database in autocommit mode."""
    sandbox.wait_for("LiteFS to start", lambda: is_ready(server))
    return sqlite3.connect(f"mnt/{name}", isolation_level=None)


def kill(server: sandbox.Server) -> None:
    server.kill()
    subprocess.run(["umount", "--lazy", "mnt"], capture_output=True)  # LiteFS may have unmounted it
