"""What every client program for coup needs. Each Python program that coup starts as a client can import it.

A connection to a node has a method for each operation:

    import coup

    class Store(coup.Connection):
        def read(self, key):
            self.send(f"get {key}\\n".encode())
            return int(self.line())

        def write(self, key, value):
            self.send(f"set {key} {value}\\n".encode())
            self.line()

    coup.serve(Store)

What a method returns is the value of the answer. A dict has the answer's further fields, such as store_revision. A cas
or an acquire that returns False found another value, or another holder. There may also be the methods role and ready, and the
attributes scan = True and lasts = 3.0, after how many seconds without a request a connection is made anew.

If ready forms the cluster, it must not do so when request.get("joins") is true: that node is to join an existing one.

To let coup compare the replicas, role returns {"value": "leader", "applied": index, "state_hash": text}: the index of the
last entry that the node has applied, and a hash of its keys and values at that index, as a string or an integer. The
fields "term", "first_index", "last_index" and "last_term" let coup explain a failure, and recognize a snapshot.

A cas may also return 1 or 0, such as a count of changed rows. A class with read and write but no cas is tested without
compare-and-set. To be sent deletes and large values, declare them: operations = ["delete", "large-values"]. The method
delete(key) must then succeed even if the key is absent, and values are strings instead of numbers.

An operation of your own workload calls the method of that name, with the key and the argument, if there is one.
Whatever the method returns is the result that your model checks; True and False become 1 and 0.

For membership faults, define list_members(), add_member(member) and remove_member(member), and optionally
add_learner(member) and promote_member(member). A member is a dict with the keys id, address, url and wiped. list_members
returns the IDs or addresses of the voters, or {"value": voters, "learners": learners}. If one request can change
several voters, also define replace_voters(add, remove), which gets two lists of members. demote_member(member) makes a
voter a learner, transfer_to_member(member) makes it the leader, and move_member(member) announces its new address.

A maintenance operation of the system file calls the method that its key request names, with its argument if it has one.
Return when the work is done.

With --endpoints, request["endpoint"] has the login and the TLS settings, and Connection applies the latter. Python's sockets
then refuse any server that is not an endpoint. On any server that was already running, request["namespace"] is the only schema
to write to. Define clean_up(prefix) to remove it, or the keys of the run.

coup.serve(Store, concurrent=True) lets one process serve many clients, each on a thread with its own connections and its
own coup.request. The methods must then share no lock or connection, and must not use signals for their timeouts.
"""
import _thread
import os
import sys


def modules_in(directories: list) -> set:
    """Returns the names of the modules and packages in some directories."""
    return {name.partition(".")[0] for path in map(os.path.abspath, directories)
            if os.path.isdir(path) and os.access(path, os.R_OK) for name in os.listdir(path)
            if name.endswith((".py", ".so")) or os.path.exists(os.path.join(path, name, "__init__.py"))}


class StandardLibrary:
    """Within a with statement, imports find standard modules even if the client has files of the same names, such as
    queue.py. The client's own imports still find those files."""

    def __init__(self) -> None:
        library = os.path.dirname(os.__file__)
        self.directories = [library, os.path.join(library, "lib-dynload")]
        before = sys.path[:sys.path.index(library)] if library in sys.path else []
        self.shadowed = modules_in(before) & modules_in(self.directories)
        self.lock = _thread.allocate_lock()

    def unload(self) -> dict:
        return {name: sys.modules.pop(name) for name in list(sys.modules) if name.partition(".")[0] in self.shadowed}

    def __enter__(self) -> None:
        if self.shadowed:
            self.lock.acquire()
            self.path, self.modules = sys.path, self.unload()
            sys.path = self.directories + sys.path

    def __exit__(self, *error: object) -> None:
        if self.shadowed:
            self.unload()
            sys.modules.update(self.modules)
            sys.path = self.path
            self.lock.release()


standard_library = StandardLibrary()
with standard_library:
    import contextlib
    import json
    import queue
    import select
    import socket
    import threading
    import time
    from typing import TYPE_CHECKING, Any, Optional
    from urllib.parse import urljoin, urlsplit
    "host".encode("idna")  # loads the codec that sockets would import later

if TYPE_CHECKING:
    import ssl

MEMBERSHIP = ("list-members", "add-member", "remove-member", "add-learner", "promote-member", "demote-member",
              "transfer-to-member", "move-member")
store, errors = None, (OSError,)  # what makes a connection, and what it raises
allowed: list = []  # the addresses of the endpoints, as of the latest request
node_names: dict = {}  # by URL, for the nodes that requests have been sent to


class Client:
    """What the kit keeps for one client."""

    def __init__(self) -> None:
        self.connections: dict = {}  # by address
        self.last_use: dict = {}  # by address; not an attribute, because the names in a connection are the user's
        self.used: set = set()  # addresses that the present request has asked
        self.request: dict = {}  # the present one, as coup has sent it
        self.ends = 0.0  # when it must be answered
        self.redirected_to = ""  # the node to which follow has taken it, if any


class ClientOfThread(Client, threading.local):
    """A Client that is a different one in each thread."""


client = Client()


def __getattr__(name: str) -> Any:
    """Provides coup.request and the other attributes of the present client."""
    if name not in vars(client):
        raise AttributeError(f"module 'coup' has no attribute '{name}'")
    return getattr(client, name)


class Refused(Exception):
    """The operation had no effect, and never will have one. After any other error nobody knows. One that is raised from
    another error ends the connection, too."""


class Impossible(Exception):
    """The system gave a response that no correct system could give. coup reports it as a violation."""


def left():
    """Returns how many seconds are left for the present request."""
    return max(0.001, client.ends - time.monotonic())


def connect(host, port):
    """Returns the connection to an address, which is kept: also for what another node has to answer."""
    request, connections, last_use = client.request, client.connections, client.last_use
    # Two endpoints may share a proxy's address.
    at = (host, port, request["endpoint"]["url"]) if "endpoint" in request else (host, port)
    client.used.add(at)
    if at in connections and time.monotonic() - last_use.get(at, 0) > getattr(store, "lasts", 3600):
        connections.pop(at).close()
    try:
        if at not in connections:
            connections[at] = store(host, port)
    except errors as error:
        raise Refused(f"unreachable: {error}".strip()) from error
    last_use[at] = time.monotonic()
    return connections[at]


def follow(url: str) -> "Optional[tuple[Any, str]]":
    """Returns the connection and the path for the target of a redirect, or None if the request must not go there. Only
    an operation of the workload may go to another node, and nothing may leave the cluster."""
    request, target = client.request, urlsplit(url)
    origin = f"{target.scheme}://{target.netloc}"
    about_node = request["op"] in ("role", "ready", "maintenance", *MEMBERSHIP) or "endpoint" in request
    if origin != request["url"] and (about_node or origin not in node_names):
        return None
    client.redirected_to = "" if origin == request["url"] else node_names[origin]
    return connect(target.hostname, target.port), (target.path or "/") + (target.query and "?" + target.query)


def tls_context() -> "ssl.SSLContext":
    """Returns the TLS settings of the present request's endpoint."""
    with standard_library:
        import ssl  # it takes long to load, and most clients do not need it
    endpoint = client.request["endpoint"]
    context = ssl.create_default_context(cafile=endpoint["sslrootcert"] or None)
    context.check_hostname = endpoint["sslmode"] == "verify-full"
    if not endpoint["sslmode"].startswith("verify-"):
        context.verify_mode = ssl.CERT_NONE
    if endpoint["sslcert"]:
        context.load_cert_chain(endpoint["sslcert"], endpoint["sslkey"])
    return context


def refuse_other_servers(event: str, arguments: tuple) -> None:
    """An audit hook that keeps sockets from reaching anything but the endpoints, as a library would after a redirect."""
    if event in ("socket.connect", "socket.sendto") and isinstance(arguments[1], tuple):
        host, port = arguments[1][:2]
        if (f"[{host}]:{port}" if ":" in host else f"{host}:{port}") not in allowed:
            raise PermissionError(f"{host}:{port} is not among the endpoints")


class Connection:
    """A TCP connection. It gives up when the time of the request is over."""

    def __init__(self, host, port):
        self.socket = socket.create_connection((host, port), left())
        endpoint = client.request.get("endpoint", {})
        if endpoint.get("sslmode", "disable") not in ("disable", "prefer"):
            self.socket = tls_context().wrap_socket(self.socket, server_hostname=endpoint["host"])
        self.stream = self.socket.makefile("rb")

    def send(self, data):
        self.socket.settimeout(left())
        self.socket.sendall(data)

    def receive(self, size=None):
        """Returns that many bytes, or what there is, at least one."""
        self.socket.settimeout(left())
        data = self.stream.read(size) if size else self.stream.read1()
        if len(data) < (size or 1):
            raise ConnectionError("closed")
        return data

    def line(self):
        """Returns a line without its end."""
        self.socket.settimeout(left())
        data = self.stream.readline()
        if not data.endswith(b"\n"):
            raise ConnectionError("closed")
        return data.rstrip(b"\r\n")

    def close(self):
        self.socket.close()


class HTTP:
    """An HTTP/1.1 connection that sends each request once, and follows no redirect. It takes a fraction of the CPU time
    of http.client."""

    redirect_url = ""  # the absolute URL to which the latest response redirects, if it does; see follow

    def __init__(self, host: str, port: int) -> None:
        self.address = host, port
        self.connection: Optional[Connection] = Connection(host, port)
        self.unread = bytearray()

    def close(self) -> None:
        if self.connection:
            self.connection.stream.close()
            self.connection.close()
        self.connection = None

    def request(self, method: str, path: str, body: bytes = b"", headers: Optional[dict] = None) -> "tuple[int, bytes]":
        """Returns the status and the body of the response. It first reconnects if the server has closed the connection."""
        if not self.connection or self.unread or select.select([self.connection.socket], [], [], 0)[0]:
            self.close()
            try:
                self.connection, self.unread = Connection(*self.address), bytearray()
            except OSError as error:
                raise Refused(f"unreachable: {error}") from error
        host, port = self.address
        fields = {"Host": f"[{host}]:{port}" if ":" in host else f"{host}:{port}", "Content-Length": len(body),
                  **(headers or {})}
        head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        self.connection.send(f"{method} {path} HTTP/1.1\r\n{head}\r\n".encode() + body)
        try:
            response = self.response(self.connection, method)
            if self.redirect_url:
                self.redirect_url = urljoin(f"http://{fields['Host']}{path}", self.redirect_url)
            return response
        except ValueError as error:
            raise ConnectionError(f"wrong protocol: {error}") from error

    def response(self, connection: Connection, method: str) -> "tuple[int, bytes]":
        def take(size: int) -> bytes:
            while len(self.unread) < size:
                self.unread += connection.receive()
            data = bytes(self.unread[:size])
            del self.unread[:size]
            return data

        def until(end: bytes) -> str:
            while end not in self.unread:
                if not self.unread.startswith(b"HTTP/"[:len(self.unread)]) and end == b"\r\n\r\n":
                    raise ValueError(bytes(self.unread[:80]))
                self.unread += connection.receive()
            return take(self.unread.index(end) + len(end))[:-len(end)].decode("latin-1")

        status = 100
        while status < 200:
            first, *lines = until(b"\r\n\r\n").split("\r\n")
            version, code = first.lower().split()[:2]
            status, fields = int(code), dict(line.lower().replace(" ", "").partition(":")[::2] for line in lines)
        self.redirect_url = ""
        if 300 <= status < 400:
            locations = (line.partition(":")[2].strip() for line in lines if line.lower().startswith("location:"))
            self.redirect_url = next(locations, "")
        body, closes = b"", fields.get("connection", "close" if version == "http/1.0" else "") == "close"
        if method == "HEAD" or status in (204, 304):
            pass
        elif "chunked" in fields.get("transfer-encoding", ""):
            while size := int(until(b"\r\n").partition(";")[0], 16):
                body += take(size + 2)[:size]
            while until(b"\r\n"):  # trailers
                pass
        elif "content-length" in fields:
            body = take(int(fields["content-length"]))
        else:
            connection.socket.settimeout(left())
            body, closes = take(len(self.unread)) + connection.stream.read(), True
        if closes:
            self.close()
        return status, body


def declared() -> list:
    """Returns the operations and optional requests that the store supports."""
    words = [word for word in ("role", "ready", "scan") if hasattr(store, word)]
    words += [word for word in (*MEMBERSHIP, "replace-voters", "clean-up") if hasattr(store, word.replace("-", "_"))]
    named = getattr(store, "operations", ())
    if isinstance(named, (list, tuple, set, frozenset)):
        words += sorted(word for word in named if isinstance(word, str))
    basic = [word for word in ("read", "write", "cas") if hasattr(store, word)]
    if basic == ["read", "write"] and not hasattr(store, "__getattr__") and not {"read", "write", "cas"} & set(words):
        words += basic
    return words


def answer():
    """Answers the present request."""
    request, connections, used = client.request, client.connections, client.used
    op = request["op"]
    if op == "hello":
        return {"result": "ok", "knows": declared(), **({"concurrent": True} if isinstance(client, ClientOfThread) else {})}
    key, value = request["key"], request["value"]
    own = "workload" in request  # an operation of the user's workload, to which no built-in convention applies
    maintains = op == "maintenance" and not own
    about = op in ("role", "ready")  # what may be told late: coup asks again, and then there is a connection
    client.ends = time.monotonic() + max(2 * about, request["timeout"] * 0.9)
    words = {"role": [], "ready": [], "read": [key], "acquire": [key], "txn": [value]}.get(op, [key, value])
    if op in ("delete", "dequeue", "generate", "purge", "clean-up"):
        words = [key]
    if own:
        op, words = op.replace("-", "_"), [key] if value is None else [key, value]
    elif op in ("cas", "read-at-and-write", "watch-stream"):
        words = [key, *value]
    if op in MEMBERSHIP:
        op, words = op.replace("-", "_"), [request["member"]] if "member" in request else []
    if "add" in request:
        op, words = "replace_voters", [request["add"], request["remove"]]
    if maintains:
        op, words = key.replace("-", "_"), [] if value is None else [value]
    rare = maintains or request["op"] in MEMBERSHIP or "add" in request  # a kept connection has probably broken by now
    if rare or request.get("reconnect") and all(hasattr(kept, "close") for kept in connections.values()):
        while connections:
            with contextlib.suppress(*errors):
                connections.popitem()[1].close()
    used.clear()
    try:
        at = urlsplit(request["url"])
        found = getattr(connect(at.hostname, at.port), op.replace("-", "_"))(*words)
    except (Refused, Impossible, *errors) as error:
        refused = isinstance(error, Refused)
        if not refused or error.__cause__:  # what else comes by these connections would be taken for the next answer
            for each in used & connections.keys():
                with contextlib.suppress(*errors):
                    connections.pop(each).close()
        if isinstance(error, Impossible):
            return {"result": "info", "error": str(error), "impossible": True}
        text = str(error) if refused else f"{type(error).__name__}: {error}"
        return {"result": "fail" if refused else "info", "error": text.strip()}
    if maintains and isinstance(found, dict) and found.get("result") in ("fail", "info"):
        return {"result": found["result"], "error": str(found.get("error", f"{op} did not succeed"))}
    if maintains:
        return {"result": "fail", "error": f"{op} returned False"} if found is False else {"result": "ok"}
    if own:
        return {"result": "ok", "value": int(found) if isinstance(found, bool) else found}
    if found is False and op == "delete" or found is True and op == "acquire":  # an absent key; a lock without tokens
        found = None
    if found is False or op == "cas" and found in (0, "0", b"0"):
        return {"result": "fail", "error": f"{op}: no", "mismatch": op in ("cas", "acquire")}
    return {"result": "ok", **(found if isinstance(found, dict) else {"value": found})}


def plain(value: object) -> object:
    """Converts a result that JSON lacks: bytes or a UUID become a string, a set becomes a list, and a whole Decimal,
    which SQL drivers return for a sum, becomes an integer."""
    with standard_library:
        import decimal  # these take long to load, and most clients do not need them
        import uuid
    if isinstance(value, decimal.Decimal) and value.is_finite() and value == int(value):
        return int(value)
    if isinstance(value, uuid.UUID):
        return str(value)
    if isinstance(value, (bytes, bytearray)):
        return value.decode(errors="backslashreplace")
    if isinstance(value, (set, frozenset)):
        return list(value)
    raise TypeError(f"a result of type {type(value).__name__} cannot be sent to coup")


output = threading.Lock()


def respond(request: dict) -> None:
    client.request = request
    client.redirected_to = ""
    if request.get("url") and request.get("node"):
        node_names[request["url"]] = request["node"]
    response = answer()
    if client.redirected_to:
        response["node"] = client.redirected_to
    if "client" in request:
        response["client"] = request["client"]
    line = json.dumps(response, default=plain) + "\n"
    with output:
        sys.stdout.write(line)
        sys.stdout.flush()


def serve_client(requests: queue.SimpleQueue) -> None:
    """Responds to the requests of one client. An unexpected exception ends the process, as in the main thread."""
    try:
        while True:
            respond(requests.get())
    except BaseException as error:
        sys.excepthook(type(error), error, error.__traceback__)
        sys.stderr.flush()
        os._exit(1)


def serve(connection, *raises, concurrent=False):
    """Answers requests until there are no more. connection makes one of a host and a port, and raises these errors beside
    OSError. With concurrent, the process serves many clients, each on its own thread."""
    global store, errors, client, allowed
    store, errors = connection, (OSError, *raises)
    if concurrent:
        client = ClientOfThread()
    guarded, queues = False, {}
    for line in sys.stdin:
        request = json.loads(line)
        if "endpoint" in request:
            allowed = request["endpoint"]["allowed"]
            if not guarded:
                guarded = True
                sys.addaudithook(refuse_other_servers)
        if "client" not in request:
            respond(request)
            continue
        if request["client"] not in queues:
            queues[request["client"]] = queue.SimpleQueue()
            threading.Thread(target=serve_client, args=[queues[request["client"]]], daemon=True).start()
        queues[request["client"]].put(request)
