package scaffold

// An edit replaces text that occurs once in a client of the catalogue.
type edit struct{ old, new string }

// clientEdits has an entry for each protocol. The catalogue's clients are written for the catalogue's servers, and
// these edits make them fit any server that speaks the protocol.
var clientEdits = map[string][]edit{
	// The catalogue's etcd client exists to show stale reads.
	"etcd": {
		{", serializable=True", ""},
		{" Its reads are what etcd calls serializable: the member that is asked answers from what it has.", ""},
	},
	// The catalogue's start script creates the table, and a user's start command should not have to.
	"mariadb": {
		{` database="coup",`, ""},
		{"\n\n    def close(self):", `
        cursor = self.connection.cursor()
        cursor.execute("create database if not exists coup")
        cursor.execute("use coup")
        cursor.execute("""create table if not exists objects (
            name varchar(100) character set ascii collate ascii_bin primary key, elements mediumtext, total bigint)""")

    def close(self):`},
	},
	"postgresql": nil,
	// Many Redis-compatible servers lack ROLE, transactions or Lua scripts.
	"redis": {
		{"from urllib.parse", "import sys\nfrom urllib.parse"},
		{"if __name__ == \"__main__\":\n    coup.serve(Redis)", `class Basic(coup.Connection):
    """A client for a server that has only PING, GET and SET."""

    answer, ask, ready = Redis.answer, Redis.ask, Redis.ready

    def read(self, key):
        return self.ask(("GET", key))[0]

    def write(self, key, value):
        self.ask(("SET", key, value))


if __name__ == "__main__":
    coup.serve(Basic if sys.argv[1:] == ["basic"] else Redis)`},
	},
}
