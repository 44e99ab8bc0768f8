package catalogue

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// harness loads a client without serving. attempt prints what a call raises.
const harness = `
import io, json, runpy, struct, sys
from unittest import mock
sys.path.insert(0, "../file/python")
import coup
coup.serve = mock.Mock()

def load(product, name, *arguments):
    sys.argv[1:] = arguments
    return runpy.run_path(product + "/client.py")[name]

def driver(*modules, errors=""):
    fake = mock.Mock(Error=OSError)
    for name in errors.split():
        setattr(fake, name, type(name, (OSError,), {}))
    sys.modules.update(dict.fromkeys(modules, fake))
    return fake

def connect(client, responses):
    coup.socket = mock.Mock()
    coup.socket.create_connection().makefile.return_value = io.BytesIO(responses)
    return client("", 0)

def attempt(call, *arguments):
    try:
        call(*arguments)
        print("ok", end=" ")
    except Exception as raised:
        print(type(raised).__name__, end=" ")
`

// Catches a missing table or queue that is retried like any failed request, and one that is called impossible although
// it may not have been created yet.
func TestAMissingTableOrQueueIsImpossible(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("no python3")
	}
	for product, c := range map[string]struct{ script, want string }{
		"postgresql": {`
pg = driver("psycopg2", "psycopg2.errors",
            errors="DeadlockDetected SerializationFailure UndefinedTable UniqueViolation DiskFull")
server = load("postgresql", "Server", "serializable")("", 0)
for error in pg.UndefinedTable, pg.DiskFull:
    server.connection.cursor().execute.side_effect = error
    attempt(server.txn, [["r", "k", None]])
`, "Impossible Refused "},
		"patroni": {`
pg = driver("psycopg2", errors="UndefinedTable ReadOnlySqlTransaction ObjectNotInPrerequisiteState")
pg.errors = pg
server = load("patroni", "Server")("", 0)
server.role = lambda: "leader"
for error in pg.UndefinedTable, None, pg.UndefinedTable:
    server.cursor.execute.side_effect = error
    attempt(server.write, "k", 1)
`, "UndefinedTable ok Impossible "},
		"mariadb": {`
class Error(Exception):
    pass
my = driver("pymysql", "pymysql.constants")
my.Error, my.ER.BAD_DB_ERROR, my.ER.NO_SUCH_TABLE = Error, 1049, 1146
client = load("mariadb", "Server", "serializable")
server = client("", 0)
for code in 1146, 1047:
    server.connection.cursor().execute.side_effect = Error(code, "text")
    attempt(server.txn, [["r", "k", None]])
for code in 1049, 2003:
    my.connect.side_effect = Error(code, "text")
    attempt(client, "", 0)
`, "Impossible Refused Impossible Error "},
		"rabbitmq": {`
def methods(*all):
    return b"".join(struct.pack(">BHIHH", 1, 1, 4 + len(rest), group, method) + rest + b"\xce"
                    for group, method, rest in ((*m, b"")[:3] for m in all))
opened = methods((10, 10), (10, 30), (10, 41), (20, 11), (85, 11))
declared, confirmed, returned = methods((50, 11)), methods((60, 80)), methods((60, 50), (60, 80))
text = b"NOT_FOUND - no queue 'q' in vhost '/'"
closed = methods((20, 40, struct.pack(">HB", 404, len(text)) + text))
for kind in "quorum", "classic":
    server = connect(load("rabbitmq", "Server", kind), opened + declared + returned + declared + confirmed + returned)
    for _ in range(3):
        attempt(server.add, "q", 1)
server = connect(type(server), opened + declared + confirmed + closed)
attempt(server.enqueue, "q", 1)
attempt(server.dequeue, "q")
`, "Refused ok Impossible Refused ok Refused ok Impossible "},
		"dqlite": {`
def response(kind, body):
    return struct.pack("<IB3x", len(body) // 8, kind) + body
missing = response(0, struct.pack("<Q32s", 1, b"no such table: registers"))
server = connect(load("dqlite", "Server"), missing + response(6, bytes(16)) + missing)
server.base = 0
for _ in range(3):
    attempt(server.write, "k", 1)
`, "ConnectionError ok Impossible "},
		"litefs": {`
missing = b'{"error": "no such table: registers"}\n'
server = connect(load("litefs", "Database"), missing + b'{"rows": []}\n' + missing)
for _ in range(3):
    attempt(server.read, "k")
`, "ConnectionError ok Impossible "},
		"openldap": {`
ldap = driver("ldap", errors="NO_SUCH_OBJECT ALREADY_EXISTS")
ldap.initialize().result.side_effect = ldap.NO_SUCH_OBJECT
attempt(load("openldap", "Server")("", 0).write, "k", 1)
`, "Impossible "},
		"tarantool": {`
server = connect(load("tarantool", "Console"), b"\n\n---\n- error: changed meanwhile\n...\n"
                 b"---\n- error: 'init.lua:6: attempt to index field ''registers'' (a nil value)'\n...\n")
for _ in range(2):
    attempt(server.write, "k", 1)
`, "ConnectionError Impossible "},
	} {
		out, err := exec.Command("python3", "-B", "-c", harness+c.script).CombinedOutput()
		require.NoError(t, err, "%s: %s", product, out)
		require.Equal(t, c.want, string(out), product)
	}
}
