//go:build linux

package sqlclient

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// A server is a real database on a port of localhost.
type server struct {
	t        testing.TB
	protocol Protocol
	dir      string
	port     int
	bin      string
	process  *exec.Cmd
}

// newServer initializes a database, or skips the test if the product is not installed.
func newServer(t testing.TB, protocol Protocol) *server {
	pattern := map[Protocol]string{PostgreSQL: "/usr/lib/postgresql/*/bin/postgres", MySQL: "/usr/sbin/mariadbd"}[protocol]
	found, _ := filepath.Glob(pattern)
	if len(found) == 0 {
		t.Skip("there is no " + pattern)
	}
	dir, err := os.MkdirTemp("", "coup-sql-") // the parent of t.TempDir is closed to other users
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o777))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := &server{t: t, protocol: protocol, dir: dir, bin: filepath.Dir(found[len(found)-1]),
		port: listener.Addr().(*net.TCPAddr).Port}
	require.NoError(t, listener.Close())
	t.Cleanup(func() {
		s.crash()
		require.NoError(t, os.RemoveAll(dir))
	})
	initialize := s.command(s.bin+"/initdb", "-D", "data", "-U", "root", "-A", "trust", "--no-sync", "--locale", "C")
	if protocol == MySQL {
		initialize = s.command("mariadb-install-db", "--no-defaults", "--datadir="+dir+"/data", "--skip-test-db",
			"--auth-root-authentication-method=normal", "--innodb-log-file-size=8M")
	}
	out, err := initialize.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return s
}

func (s *server) command(program string, arguments ...string) *exec.Cmd {
	c := exec.Command(program, arguments...)
	c.Dir, c.SysProcAttr = s.dir, &syscall.SysProcAttr{}
	c.Env = append(c.Environ(), "TMPDIR="+s.dir)                              // at startup, MariaDB deletes all temporary tables there
	if nobody, err := user.Lookup("nobody"); os.Getuid() == 0 && err == nil { // both products refuse to run as root
		id, _ := strconv.Atoi(nobody.Uid)
		c.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}
	}
	return c
}

func (s *server) node() cluster.Node {
	return cluster.Node{ID: "n1", ClientURL: fmt.Sprintf("http://127.0.0.1:%d", s.port)}
}

// start returns once the server accepts statements.
func (s *server) start(settings ...string) {
	port := strconv.Itoa(s.port)
	s.process = s.command(s.bin+"/postgres", append([]string{"-D", "data", "-h", "127.0.0.1", "-p", port, "-k", "",
		"--fsync=off", "--autovacuum=off", "--deadlock_timeout=20ms"}, settings...)...)
	if s.protocol == MySQL {
		s.process = s.command(s.bin+"/mariadbd", append([]string{"--no-defaults", "--datadir=" + s.dir + "/data",
			"--bind-address=127.0.0.1", "--port=" + port, "--socket=socket", "--innodb-log-file-size=8M",
			"--innodb-flush-log-at-trx-commit=2"}, settings...)...)
	}
	require.NoError(s.t, s.process.Start())
	db := s.database(Config{})
	require.Eventually(s.t, func() bool {
		opened := db.open(s.t.Context(), s.node())
		defer opened.close()
		return opened.err == nil
	}, 5*time.Minute, 20*time.Millisecond)
}

// crash stops the server without a checkpoint.
func (s *server) crash() {
	if s.process != nil {
		signals := map[Protocol]syscall.Signal{PostgreSQL: syscall.SIGQUIT, MySQL: syscall.SIGKILL}
		_ = s.process.Process.Signal(signals[s.protocol])
		_ = s.process.Wait()
		s.process = nil
	}
}

func (s *server) database(c Config) *Database {
	c.Protocol, c.User, c.Database = s.protocol, "root", "postgres"
	db, err := New(c)
	require.NoError(s.t, err)
	return db
}

// Drop removes the schema with all that the client has created.
func (d *Database) Drop(ctx context.Context, node cluster.Node) error {
	s := d.open(ctx, node)
	defer s.close()
	s.dropSchema()
	return s.err
}

// A bench is a connection to a server, with the history of its operations.
type bench struct {
	*Connection
	server *server
	begun  time.Time

	recording sync.Mutex
	events    []history.Event
	process   int
}

// connect returns once the schema exists.
func (s *server) connect(c Config, others ...cluster.Node) *bench {
	nodes := append([]cluster.Node{s.node()}, others...)
	b := &bench{server: s, begun: time.Now(),
		Connection: s.database(c).Connect(systems.Settings{}, func() []cluster.Node { return nodes })}
	s.t.Cleanup(b.Close)
	_, err := b.awaitSetup(s.t.Context(), s.node())
	require.NoError(s.t, err)
	return b
}

// sql runs statements behind the client's back, and returns the value of the last.
func (b *bench) sql(statements ...string) (value string) {
	s := b.db.open(b.server.t.Context(), b.server.node())
	defer s.close()
	for _, statement := range statements {
		value = s.do("%s", statement).value()
	}
	require.NoError(b.server.t, s.err)
	return value
}

func (b *bench) record(e history.Event) history.Event {
	b.recording.Lock()
	defer b.recording.Unlock()
	e.Index, e.Time = int64(len(b.events)), time.Since(b.begun)
	b.events = append(b.events, e)
	return e
}

func (b *bench) perform(c workload.Client, op workload.Op) history.Event {
	ctx, cancel := context.WithTimeout(b.server.t.Context(), 5*time.Minute)
	defer cancel()
	b.record(op.Invocation(0))
	return b.record(c.Do(ctx, op))
}

// do performs one transaction as a new process.
func (b *bench) do(class string, ops ...history.Value) history.Event {
	c := b.Client().(*client)
	defer c.Close()
	b.process++
	return b.perform(c, workload.Op{Process: 1<<20 + b.process, F: history.Txn, Value: history.ListOf(ops...), Node: "n1",
		Class: class})
}

// drive runs a generator until it is done, or has issued count operations.
func (b *bench) drive(g workload.Generator, count int) {
	clients, completed, open := map[int]*client{}, make(chan history.Event), 0
	for now := time.Duration(0); ; now += time.Millisecond {
		next := workload.Next{Kind: workload.Done}
		if count > 0 {
			next = g.Next(now)
		}
		switch {
		case next.Kind == workload.Invoke:
			if clients[next.Op.Process] == nil {
				clients[next.Op.Process] = b.Client().(*client)
				defer clients[next.Op.Process].Close()
			}
			c := clients[next.Op.Process]
			count, open = count-1, open+1
			go func() { completed <- b.perform(c, next.Op) }()
		case open > 0:
			e := <-completed
			e.Time, open = now, open-1
			g.Completed(e)
		case next.Kind == workload.Done:
			return
		}
	}
}

// load runs the workload with concurrent clients.
func (b *bench) load(clients, count int) workload.Load {
	w, err := workload.Find("sql")
	require.NoError(b.server.t, err)
	load := w.Load(workload.Options{Seed: 1, Nodes: []string{"n1"}, Rate: 1e6, Concurrency: clients})
	b.drive(load, count)
	return load
}
