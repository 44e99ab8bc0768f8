"""The client program for leasestore."""

from __future__ import annotations

import coup


class Store(coup.Connection):
    def request(self, line: str) -> str:
        self.send(line.encode() + b"\n")
        return self.line().decode()

    def role(self) -> str:
        return self.request("")

    def read(self, key: str) -> int | None:
        response = self.request(key)
        if response == "follower":
            raise coup.Refused(response)
        return int(response[1:]) if response[1:] else None

    def write(self, key: str, value: int) -> None:
        self.read(f"{key} {value}")


coup.serve(Store)
