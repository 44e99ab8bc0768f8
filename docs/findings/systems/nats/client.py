"""Keeps sets in one NATS stream. Each element is a message with its own subject."""
import json
import os
from typing import Any

import coup

NO_SUCH_STREAM = 10059


class Server(coup.Connection):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.inbox = "inbox." + os.urandom(8).hex()
        self.send(f'CONNECT {{"verbose":false}}\r\nSUB {self.inbox} 1\r\n'.encode())

    def call(self, subject: str, **body: Any) -> Any:
        """Returns JetStream's response, or None if the stream does not exist."""
        text = json.dumps(body)
        self.send(f"PUB {subject} {self.inbox} {len(text)}\r\n{text}\r\n".encode())
        while not (line := self.line()).startswith(b"MSG"):
            if line.startswith(b"PING"):
                self.send(b"PONG\r\n")
        response = json.loads(self.receive(int(line.split()[-1]) + 2))
        if "error" not in response:
            return response
        if response["error"]["err_code"] == NO_SUCH_STREAM and ".INFO." in subject:
            return None
        raise ConnectionError(response["error"]["description"])

    def ready(self) -> None:
        # Creating the stream at every start would hide its loss, so a second stream records that the setup is done.
        if not self.call("$JS.API.STREAM.INFO.done"):
            for name in "sets", "done":
                self.call(f"$JS.API.STREAM.CREATE.{name}", name=name, subjects=[name + ".>"], storage="file")

    def add(self, key: str, value: int) -> None:
        self.call(f"sets.{key}.{value}")

    def read(self, key: str) -> list[int]:
        info = self.call("$JS.API.STREAM.INFO.sets", subjects_filter=f"sets.{key}.*")
        subjects = info["state"].get("subjects", {}) if info else {}
        return [int(subject.split(".")[-1]) for subject, count in subjects.items() for _ in range(count)]


coup.serve(Server)
