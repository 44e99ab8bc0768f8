"""Relays requests from TCP to ovsdb-server's control socket, which is a Unix socket: relay.py ADDRESS PORT SOCKET.

Each connection carries one JSON request, and gets the response as one line."""
import json
import socket
import socketserver
import sys


def receive(source: socket.socket) -> bytes:
    """Reads one JSON value. The protocol has no delimiter."""
    data = b""
    while more := source.recv(65536):
        data += more
        try:
            return json.dumps(json.loads(data)).encode()
        except ValueError:
            continue
    raise ConnectionError("closed")


class Relay(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        try:
            with socket.socket(socket.AF_UNIX) as control:
                control.connect(sys.argv[3])
                control.sendall(receive(self.request))
                self.request.sendall(receive(control) + b"\n")
        except OSError:
            pass  # the client sees the connection close


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Relay).serve_forever()
