"""Asks OpenLDAP for coup. A key is an entry, and its value an attribute."""
import coup
import ldap

BASE = "o=registers"


class Server:
    def __init__(self, host, port):
        self.directory = ldap.initialize(f"ldap://{host}:{port}")
        self.directory.network_timeout = coup.left()
        self.ask("simple_bind", f"cn=root,{BASE}", "x")

    def ask(self, operation, *words):
        """Returns what an operation found; None where there is no such entry."""
        try:
            return self.directory.result(getattr(self.directory, operation)(*words), timeout=coup.left())[1]
        except ldap.NO_SUCH_OBJECT:
            return None

    def close(self):
        self.directory.unbind()

    def ready(self):
        """The first node makes the entry above all others."""
        there = self.ask("search", BASE, ldap.SCOPE_BASE) is not None
        if coup.request["node"] == "n1" and not there:
            self.ask("add", BASE, [("objectClass", b"organization")])
        return there

    def read(self, key):
        found = self.ask("search", f"cn={key},{BASE}", ldap.SCOPE_BASE)
        return int(found[0][1]["description"][0]) if found else None

    def write(self, key, value):
        name, text = f"cn={key},{BASE}", str(value).encode()
        if self.ask("modify", name, [(ldap.MOD_REPLACE, "description", text)]) is None:
            try:
                if self.ask("add", name, [("objectClass", b"device"), ("description", text)]) is None:
                    raise coup.Impossible(f"{BASE} is missing")  # no request is sent before every node has it
            except ldap.ALREADY_EXISTS:
                self.write(key, value)

    def cas(self, key, old, new):
        change = [(ldap.MOD_DELETE, "description", str(old).encode()), (ldap.MOD_ADD, "description", str(new).encode())]
        try:
            return self.ask("modify", f"cn={key},{BASE}", change) is not None
        except ldap.NO_SUCH_ATTRIBUTE:
            return False


coup.serve(Server, ldap.LDAPError)
