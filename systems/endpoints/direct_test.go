package endpoints

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"coup/checker/requests"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/wire"
)

// A fakeRedis gives a fixed reply to each command. It has no ROLE.
type fakeRedis struct {
	url           string
	replies, seen sync.Map // by command
}

func newFakeRedis(t *testing.T, info string) *fakeRedis {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	f := &fakeRedis{url: "redis://" + l.Addr().String()}
	info = "role:master\n" + strings.ReplaceAll(info, " ", "\n")
	for command, reply := range map[string]string{"INFO": fmt.Sprintf("$%d\r\n%s", len(info), info), "SET": "+OK",
		"EXISTS": ":1", "GET": "$-1", "AUTH": "+OK", "SCAN": "*2\r\n$1\r\n0\r\n*0", "DEL": ":0"} {
		f.replies.Store(command, reply)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go f.serve(conn)
		}
	}()
	return f
}

func (f *fakeRedis) serve(conn net.Conn) {
	defer conn.Close()
	commands := redis.NewConn(conn, 0, 0)
	for words, err := redis.Strings(commands.Receive()); err == nil; words, err = redis.Strings(commands.Receive()) {
		f.seen.Store(words[0], true)
		reply, _ := f.replies.LoadOrStore(words[0], "-ERR unknown command")
		fmt.Fprintf(conn, "%s\r\n", reply)
	}
}

func (f *fakeRedis) wasWritten() bool {
	_, seen := f.seen.LoadAndDelete("SET")
	return seen
}

// start starts a run with one client.
func (f *fakeRedis) start(t *testing.T, e Environment, load string) (rig, systems.Connection, error) {
	e.Writers = []string{f.url}
	s, err := e.ownSystem()
	require.NoError(t, err)
	options := cluster.Options{Software: s, KeyPrefix: testNamespace + "-"}
	c, err := Start(t.Context(), options)
	if err != nil {
		return rig{}, nil, err
	}
	t.Cleanup(c.(*Cluster).stop)
	connection, err := s.Connect(systems.Settings{Cluster: options, Workload: load}, c.Nodes)
	require.NoError(t, err)
	t.Cleanup(connection.Close)
	return rig{t, c, connection.Client()}, connection, nil
}

// Catches a loss of all data that never reaches the history, and a write to what may be another system.
func TestAnEmptyServerIsReadButNotWritten(t *testing.T) {
	for load, want := range map[string]string{workload.Default: "unknown_server", "queue": history.ErrorImpossible} {
		f := newFakeRedis(t, "")
		r, _, err := f.start(t, Environment{}, load)
		require.NoError(t, err)
		require.True(t, f.wasWritten())
		f.replies.Store("EXISTS", ":0")
		require.Equal(t, history.OK, r.do(history.Read, "n1", nil).Type)
		require.Regexp(t, "^"+want, r.do(history.Write, "n1", history.Int(1)).Error)
		require.False(t, f.wasWritten())
	}
}

// Catches a client that takes an error for more than the shared table says it proves.
func TestClientsFollowTheTableOfErrors(t *testing.T) {
	f := newFakeRedis(t, "")
	r, _, err := f.start(t, Environment{}, workload.Default)
	require.NoError(t, err)
	fails := func(code string) bool {
		f.replies.Store("SET", "-"+code+" text")
		return r.do(history.Write, "n1", history.Int(1)).Type == history.Fail
	}
	for code, class := range wire.Redis {
		require.Equal(t, class.Undone(), fails(code), code)
	}
	require.False(t, fails("CLUSTERDOWN") || fails("MOVED") || fails("TRYAGAIN"), "a Raft store may still commit")
	check := func(class wire.Class, err error) {
		require.Equal(t, class.Undone(), systems.Harmless(classified(err)), err)
		require.True(t, class != wire.Internal || requests.IsInternal(classified(err).Error()), err)
	}
	for code, class := range wire.PostgreSQL {
		check(class, &pgconn.PgError{Code: (code + "000")[:5]})
	}
	for code, class := range wire.MySQL {
		n, _ := strconv.Atoi(code)
		check(class, &mysql.MySQLError{Number: uint16(n)})
	}
}

func TestDoctorNamesANamespaceThatItCannotRemove(t *testing.T) {
	e := Environment{Writers: []string{newFakeRedis(t, "").url}} // its SCAN finds no keys
	require.Regexp(t, `coup_\w+ could not be removed.*coup clean`, fmt.Sprint(e.Capabilities(t.Context())))
}

func TestHarmfulSettingsAreRefusedBeforeAnyWrite(t *testing.T) {
	const evicting = "maxmemory:900000000 maxmemory_policy:allkeys-lru"
	for info, want := range map[string]string{
		evicting: "--accept-risk maxmemory",
		"maxmemory:900000000 used_memory:899000000 maxmemory_policy:noeviction": "refuse your writes",
		"maxclients:100 connected_clients:97":                                   "maxclients",
	} {
		f := newFakeRedis(t, info)
		_, _, err := f.start(t, Environment{}, "set")
		require.ErrorContains(t, err, want)
		require.False(t, f.wasWritten())
	}
	var warnings string
	_, _, err := newFakeRedis(t, evicting).start(t, Environment{AcceptedRisks: []string{riskMemory},
		Warnf: func(format string, args ...any) { warnings += fmt.Sprintf(format, args...) }}, "set")
	require.NoError(t, err)
	require.Regexp(t, "cannot read maxclients.*allkeys-lru", warnings)
}

func TestNothingIsWrittenThatCannotBeRemoved(t *testing.T) {
	for _, command := range []string{"SCAN", "DEL"} {
		f := newFakeRedis(t, "")
		f.replies.Store(command, "-NOPERM no")
		_, _, err := f.start(t, Environment{}, "set")
		require.ErrorContains(t, err, "--accept-risk leftovers")
		require.False(t, f.wasWritten())
	}
}

func TestARunEndsBeforeMemoryIsFull(t *testing.T) {
	for _, accepted := range [][]string{nil, {riskMemory}} {
		f := newFakeRedis(t, "")
		r, connection, err := f.start(t, Environment{AcceptedRisks: accepted}, workload.Default)
		require.NoError(t, err)
		const info = "role:master\nmaxmemory:900000000\nused_memory:899000000"
		f.replies.Store("INFO", fmt.Sprintf("$%d\r\n%s", len(info), info))
		connection.Observe(t.Context(), r.cluster.Nodes()[0])
		require.Equal(t, history.OK, r.do(history.Read, "n1", nil).Type)
		require.Equal(t, accepted == nil, r.client.(workload.Fallible).Failure() != nil)
	}
}

func TestSharedQuotasOfMySQL(t *testing.T) {
	for setting, want := range map[string]string{"max_prepared_stmt_count=16382": `^\[\]$`,
		"max_prepared_stmt_count=100": riskQuota, "MAX_UPDATES_PER_HOUR 20": riskQuota,
		"default_storage_engine=MyISAM": "no transactions"} {
		var v survey
		name, value, _ := strings.Cut(setting, "=")
		v.addMySQLSettings(map[string]string{name: value}, setting)
		v.requireStatements(10)
		require.Regexp(t, want, fmt.Sprint(v.hazards))
	}
}

func TestAWrongPasswordIsNotRepeatedIfThatLocksTheAccount(t *testing.T) {
	for allowed, want := range map[string]int{"10": 1, "4294967295": 3} {
		var v survey
		v.addMySQLSettings(map[string]string{"max_password_errors": allowed}, "")
		at, attempts := new(target), 0
		at.locksAccounts.Store(v.locksAccounts)
		for range 3 {
			_, err := logIn(at, func() (session, error) { attempts++; return nil, &mysql.MySQLError{Number: 1045} })
			require.Error(t, err)
		}
		require.Equal(t, want, attempts)
	}
}

func TestReplicationFilters(t *testing.T) {
	for setting, harmful := range map[string]bool{"binlog_do_db=app": true, "replicate_ignore_db=app": false,
		"replicate_wild_do_table=app.%": true, `replicate_wild_do_table=app.%,coup\_%.%`: false,
		"replicate_wild_ignore_table=mysql.%": false, "replicate_wild_ignore_table=%.%_old": true} {
		var v survey
		name, value, _ := strings.Cut(setting, "=")
		v.addFilters(map[string]string{name: value}, testNamespace)
		require.Equal(t, harmful, len(v.hazards) > 0, setting)
	}
}

// Catches an expired login that counts as an outage, and a brief refusal that ends the run.
func TestALockoutIsASetupProblem(t *testing.T) {
	f := newFakeRedis(t, "")
	r, _, err := f.start(t, Environment{}, workload.Default)
	require.NoError(t, err)
	f.replies.Store("EXISTS", "-NOAUTH expired")
	r.do(history.Read, "n1", nil)
	require.NoError(t, r.client.(workload.Fallible).Failure())
	r.cluster.(*Cluster).system.targets[0].lockout.first = time.Now().Add(-lockoutGrace)
	r.do(history.Read, "n1", nil)
	require.ErrorContains(t, r.client.(workload.Fallible).Failure(), "NOAUTH: expired")
}

// Catches idle clients that keep the final reads from connecting.
func TestIdleClientsGiveWay(t *testing.T) {
	r, connection, err := newFakeRedis(t, "maxclients:5").start(t, Environment{}, workload.Default)
	require.NoError(t, err)
	require.Equal(t, 1, r.cluster.(*Cluster).system.targets[0].budget.size)
	for _, r.client = range []workload.Client{r.client, connection.Client(), r.client} {
		require.Equal(t, history.OK, r.do(history.Read, "n1", nil).Type)
	}
}

// Catches a session that is replaced while its request still waits at the server, and one that counts forever.
func TestAbandonedConnectionsCount(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	for _, replaced := range []bool{false, true} {
		b := &budget{size: 1}
		client, err := b.dial(t.Context(), l.Addr().String())
		require.NoError(t, err)
		server, err := l.Accept()
		require.NoError(t, err)
		defer server.Close()
		fmt.Fprint(server, "hello")
		_, err = io.ReadFull(client, make([]byte, 5))
		require.NoError(t, err)
		fmt.Fprint(client, "commit")
		require.NoError(t, client.Close())

		require.NoError(t, server.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
		_, err = io.ReadAll(server)
		require.Error(t, err, "a proxy would hang up")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorContains(t, b.acquire(ended), "waiting for the server")
		if replaced {
			b.dropAbandoned()
		} else {
			require.NoError(t, server.Close())
		}
		require.NoError(t, b.acquire(t.Context()))
	}
}
