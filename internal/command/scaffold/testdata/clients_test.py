"""Tests which outcome the ready-made clients report for unusual responses."""
import io
import json
import os
import runpy
import sys
import unittest
from unittest import mock

sys.path.insert(0, "../../../systems/file/python")
import coup  # noqa: E402

MISSING = b"-ERR unknown command\r\n"


def perform(protocol, name, op, value, *streams, **fields):
    """Performs an operation once for each stream, which is all that one connection receives."""
    coup.store = runpy.run_path(f"{os.environ['CLIENTS']}/{protocol}_client.py")[name]
    coup.client = coup.Client()
    coup.client.request = {"op": op, "key": "k", "value": value, "url": "http://127.0.0.1:0", "timeout": 9, **fields}
    sockets = [mock.Mock(**{"makefile.return_value": io.BytesIO(stream)}) for stream in streams]
    with mock.patch("socket.create_connection", side_effect=sockets), mock.patch("select.select", return_value=[[]]):
        return [coup.answer() for _ in streams][-1]


def response(status, body):
    return b"HTTP/1.1 %d X\r\nConnection: close\r\n\r\n%s" % (status, body)


class Clients(unittest.TestCase):
    def test_only_errors_that_prove_it_are_definite(self):
        for error, want in {b"CLUSTERDOWN": "info", b"MOVED 1 a:1": "info", b"TRYAGAIN": "info", b"\xff": "info",
                            b"READONLY": "fail", b"NOAUTH": "fail"}.items():
            self.assertEqual(perform("redis", "Redis", "write", 1, b"-%s\r\n" % error)["result"], want, error)
        for reply in response(502, b"<html>"), response(200, b"<html>"), response(503, b"{}"), b"":
            self.assertEqual(perform("etcd", "Etcd", "write", 1, reply)["result"], "info", reply)

    def test_http_outcomes(self) -> None:
        for status, body, want in [(204, b"", "ok"), (307, b"", "fail"), (303, b"", "info"), (202, b"", "info"),
                                   (404, b"", "info"), (503, b"not leader", "info"), (200, b'{"error":"x"}', "info")]:
            self.assertEqual(perform("http", "Store", "write", 1, response(status, body))["result"], want, status)
        for status, body, value in [(200, b"7\n", "7"), (404, b"", None), (500, b"Key not found", None)]:
            self.assertEqual(perform("http", "Store", "read", None, response(status, body)),
                             {"result": "ok", "value": value})
        self.assertEqual(perform("http", "Store", "read", None, response(500, b"leader not found"))["result"], "info")

    def test_http_redirects(self) -> None:
        coup.store = runpy.run_path(f"{os.environ['CLIENTS']}/http_client.py")["Store"]
        coup.store.role = lambda self: self.call("GET", "/status")
        leader = "http://127.0.0.2:1"

        def send(op: str, node: int, redirect: bytes) -> tuple:
            """Returns the result, the node that it names, and the requests. Only the path /Moved does not redirect."""
            sent = []

            def connect(address: tuple, _: float) -> mock.Mock:
                def serve(data: bytes) -> None:
                    sent.append((address[0], data))
                    stream.write(response(200, b"7") if b" /Moved?A " in data or not redirect else redirect)
                    stream.seek(0)
                stream = io.BytesIO()
                return mock.Mock(sendall=serve, makefile=lambda _: stream)

            coup.client = coup.Client()
            with mock.patch("socket.create_connection", connect), mock.patch("select.select", return_value=[[]]), \
                    mock.patch("sys.stdout", io.StringIO()) as out:
                coup.respond({"op": op, "key": "k", "value": 5, "node": f"n{node}", "url": f"http://127.0.0.{node}:1",
                              "timeout": 9})
            reply = json.loads(out.getvalue())
            return reply["result"], reply.get("node"), sent

        send("read", 2, b"")
        for op, status, location, want in [
            ("write", 307, leader + "/Moved?A", ("ok", "n2", 2)),
            ("write", 301, "/Moved?A", ("ok", None, 2)),
            ("read", 302, leader + "/Moved?A", ("ok", "n2", 2)),
            ("write", 303, leader + "/Moved?A", ("info", None, 1)),
            ("write", 307, "http://127.0.0.2:2/Moved?A", ("fail", None, 1)),
            ("write", 307, "/loop", ("fail", None, 4)),
            ("role", 307, leader + "/Moved?A", ("fail", None, 1)),
        ]:
            result, node, sent = send(op, 1, f"HTTP/1.0 {status} X\r\nLocation: {location}\r\n\r\n".encode())
            self.assertEqual((result, node, len(sent)), want, (op, status, location))
            self.assertEqual(sent[-1][0], "127.0.0.2" if node else "127.0.0.1")
            self.assertRegex(sent[-1][1], b"(?s)^PUT .*\n5$" if op == "write" else b"^GET ")

    def test_a_corrupt_value_reaches_the_checker(self):
        self.assertEqual(perform("redis", "Basic", "read", None, b"$2\r\n1\xff\r\n")["value"], "1\\xff")
        self.assertTrue(perform("redis", "Basic", "read", None, b"-WRONGTYPE\r\n")["impossible"])
        for entry, field, want in [(b'{"value":"/w=="}', "value", "\\xff"), (b"{}", "value", ""),
                                   (b'{"value":"?"}', "impossible", True)]:
            self.assertEqual(perform("etcd", "Etcd", "read", None, response(200, b'{"kvs":[%s]}' % entry))[field], want)

    def test_a_closed_connection_is_opened_again(self):
        self.assertEqual(perform("redis", "Redis", "write", 1, b"", b"+OK\r\n")["result"], "ok")
        self.assertEqual(perform("etcd", "Etcd", "write", 1, *[response(200, b"{}")] * 2)["result"], "ok")

    def test_a_status_poll_of_etcd_takes_one_request(self):
        self.assertEqual(perform("etcd", "Etcd", "role", None, response(404, b""), alone=True)["value"], "leader")
        self.assertEqual(perform("etcd", "Etcd", "role", None, response(404, b""))["result"], "info")
        self.assertNotIn("ready", coup.declared())

    def test_missing_commands(self):
        self.assertEqual(perform("redis", "Redis", "read", None, MISSING * 2 + b"$1\r\n7\r\n")["value"], "7")
        replica = b"$10\r\nrole:slave\r\n"
        stale = MISSING + replica * 2 + b"$1\r\n7\r\n" + replica
        self.assertEqual(perform("redis", "Redis", "read", None, stale), {"result": "fail", "error": "replica"})
        old = b"-ERR Error compiling script\r\n:1\r\n$1\r\n1\r\n"
        self.assertEqual(perform("redis", "NoRole", "cas", [1, 2], old + b":1\r\n")["result"], "ok")
        self.assertNotIn("mismatch", perform("redis", "NoRole", "cas", [1, 2], old + b":0\r\n"))

    def test_a_denied_command_is_not_called_unknown(self):
        denied = b"-NOPERM no permissions to run the command\r\n"
        self.assertRegex(perform("redis", "NoRole", "cas", [1, 2], denied * 5)["error"], "^NOPERM no perm.*basic")
        self.assertRegex(perform("redis", "NoRole", "cas", [1, 2], MISSING * 5)["error"], "^unknown commands.*basic")


unittest.main()
