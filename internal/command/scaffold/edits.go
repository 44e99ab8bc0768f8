package scaffold

import (
	"fmt"
	"strings"

	"coup/workload/wire"
)

// An edit replaces text that occurs once in a client.
type edit struct{ old, new string }

// tuple returns the lines that define a Python tuple of strings.
func tuple(name string, elements []string) string {
	const width = 100
	lines := []string{name + " = ("}
	for i, element := range elements {
		if i == 0 || len(lines[len(lines)-1]+element) > width {
			lines = append(lines, "   ")
		}
		lines[len(lines)-1] += fmt.Sprintf(" %q,", element)
	}
	return strings.Join(lines, "\n") + "\n)\n"
}

func codes(table wire.Table, class wire.Class) []string {
	return table.Codes(func(c wire.Class) bool { return c == class })
}

// clientEdits give each client the errors and settings of package wire. The SQL clients are written for the catalogue's
// servers, and further edits make them fit any server that speaks the protocol.
var clientEdits = map[string][]edit{
	"redis": {{"NOT_EXECUTED: tuple[str, ...] = ()\n", tuple("NOT_EXECUTED", wire.Redis.Codes(wire.Class.Undone))}},
	"mariadb": {
		{"from pymysql.constants import ER\n", ""},
		{"APPEND = ", tuple("MISSING", codes(wire.MySQL, wire.Missing)) + tuple("SETTINGS", wire.MySQLSettings) +
			"APPEND = "},
		{"error.args[0] in (ER.NO_SUCH_TABLE, ER.BAD_DB_ERROR)", "str(error.args[0]) in MISSING"},
		{"import sys\n", "import os\nimport sys\n"},
		{"APPEND = ", `LOGIN = {"user": os.environ.get("MYSQL_USER") or "coup",
         "password": (os.environ.get("MYSQL_PWD") or os.environ.get("MYSQL_PASSWORD", "")).encode()}
` + "DATABASE = \"`%s`\" % (os.environ.get(\"MYSQL_DATABASE\") or \"coup\").replace(\"`\", \"``\")\nAPPEND = "},
		{`user="coup"`, "**LOGIN"},
		// The catalogue's start script creates the table, and a user's start command should not have to.
		{`self.connection.select_db("coup")`, "self.create(DATABASE)"},
		{"The first node creates the table before it listens, and the others copy it before they serve.",
			"Each connection has created or seen the table, and nothing drops it."},
		{"require_table(error)\n            raise\n", `if "Access denied" in str(error):
                raise ConnectionError(f"{error} (check MYSQL_USER and MYSQL_PWD)") from error
            raise
        cursor = self.connection.cursor()
        for setting in SETTINGS:
            try:
                cursor.execute(f"set session {setting}")
            except pymysql.Error:  # a compatible server may lack it
                pass
        self.connection.autocommit(False)
`},
		{"APPEND = ", tuple("ROLLED_BACK", codes(wire.MySQL, wire.Conflict)) + "APPEND = "},
		{"error.args[0] != ER.LOCK_DEADLOCK", "str(error.args[0]) not in ROLLED_BACK"},
	},
	"postgresql": {
		{"DeadlockDetected, SerializationFailure, UndefinedTable, ", ""},
		{"TABLES = ", tuple("ROLLED_BACK", codes(wire.PostgreSQL, wire.Conflict)) +
			tuple("MISSING", codes(wire.PostgreSQL, wire.Missing)) + "TABLES = "},
		{"except (SerializationFailure, DeadlockDetected) as", "except errors(ROLLED_BACK) as"},
		{"except SerializationFailure as", "except errors(ROLLED_BACK) as"},
		{"except UndefinedTable as", "except errors(MISSING) as"},
		{`f"SerializationFailure: `, `f"{type(error).__name__}: `},
		{`f"UndefinedTable: `, `f"{type(error).__name__}: `},
		{"class Server:", `def errors(codes: tuple[str, ...]) -> tuple[type[Exception], ...]:
    return tuple(psycopg2.errors.lookup(code) for code in codes)


class Server:`},
		{"import sys\n", "import os\nimport sys\n"},
		{"TABLES = ", `# The driver itself reads PGPASSWORD, PGSSLMODE and the like.
LOGIN = {"user": os.environ.get("PGUSER") or "postgres", "dbname": os.environ.get("PGDATABASE") or "postgres"}
os.environ.pop("PGHOSTADDR", None)  # it would take the place of the node's address
TABLES = `},
		// Connection poolers reject startup options, and some compatible servers lack the setting.
		{`self.connection = psycopg2.connect(host=host, port=port, user="postgres", dbname="postgres", connect_timeout=2,
                                           options=f"-c statement_timeout={int(coup.left() * 1000)}")
`, `timeout = int(coup.left() * 1000)
        try:
            self.connection = psycopg2.connect(host=host, port=port, connect_timeout=2, **LOGIN)
        except psycopg2.Error as error:
            if "password" in str(error) or "does not exist" in str(error):
                raise ConnectionError(f"{str(error).strip()} (check PGUSER, PGPASSWORD and PGDATABASE)") from error
            raise
        try:
            self.connection.cursor().execute(f"set statement_timeout = {timeout}")
            self.connection.commit()
        except psycopg2.Error:
            self.connection.rollback()
`},
	},
}
