"""Reads and writes the registers of boatkv."""
import http.client
import json
from typing import Any

import coup


class Server:
    def __init__(self, host: str, port: int) -> None:
        self.http = http.client.HTTPConnection(host, port, timeout=coup.left())
        self.http.connect()

    def close(self) -> None:
        self.http.close()

    def call(self, **request: Any) -> Any:
        self.http.sock.settimeout(coup.left())
        self.http.request("POST", "/", json.dumps(request).encode())
        response = self.http.getresponse()
        if response.status != 200:
            raise ConnectionError(response.read().decode())
        return json.load(response)

    def read(self, key: str) -> Any:
        return self.call(op="read", key=key)

    def write(self, key: str, value: int) -> None:
        self.call(op="write", key=key, value=value)

    def cas(self, key: str, old: int, new: int) -> Any:
        return self.call(op="cas", key=key, old=old, value=new)


coup.serve(Server, http.client.HTTPException)
