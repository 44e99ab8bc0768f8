//go:build linux

package failovers

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/stats"
	"coup/cluster"
	"coup/history"
	"coup/internal/judge"
	"coup/systems"
	"coup/systems/endpoints"
	"coup/workload"
)

// A pair is a PostgreSQL primary with a standby. The user app must use TLS and a password.
type pair struct {
	site
	primary, standby string // ports
}

// environment defines what the scripts of a pair need.
const environment = `PATH=%s:$PATH
as='%s' primary=%s standby=%s
sql() { psql -XAtq -v ON_ERROR_STOP=1 -h 127.0.0.1 -U postgres -d app -p "$1" -c "$2"; }
`

const startPair = `mkdir pg; cp cert.pem key.pem pg; [ -z "$as" ] || chown -R postgres pg; cd pg
$as initdb -N -U postgres -A trust primary >/dev/null
cat >>primary/postgresql.conf <<END
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 16MB
fsync = off
ssl = on
ssl_cert_file = '$PWD/cert.pem'
ssl_key_file = '$PWD/key.pem'
END
cat >primary/pg_hba.conf <<END
hostssl app app 127.0.0.1/32 scram-sha-256
host all,replication postgres 127.0.0.1/32 trust
END
$as pg_ctl -s -D primary -l primary.log -o "-p $primary" start
createdb -h 127.0.0.1 -U postgres -p $primary app
sql $primary "create user app password '` + password + `'; grant create on database app to app;
  create table coup_elements as select 'theirs' k, 1 v; alter table coup_elements owner to app;
  create schema coup_000000000000 authorization app; create schema coup authorization app;
  create table coup.lists as select 'theirs' k; alter table coup.lists owner to app"
$as pg_basebackup -N -R -c fast -h 127.0.0.1 -U postgres -p $primary -D standby
$as pg_ctl -s -D standby -l standby.log -o "-p $standby" start`

// failover stalls replication for a second, kills the primary, promotes the standby, and saves what that has.
const failover = `sender=$(sql $primary 'select pid from pg_stat_replication')
kill -STOP "$sender"
sleep 1
kill -QUIT "$(head -n 1 pg/primary/postmaster.pid)"
kill -KILL "$sender"
$as pg_ctl -s -D pg/standby promote
[ -z "$COUP_NAMESPACE" ] || sql $standby "select k, v from $COUP_NAMESPACE.coup_elements" >survivors
sql $standby "select k, unnest(string_to_array(v, ',')) from $COUP_NAMESPACE.lists
  union select k, '1' from $COUP_NAMESPACE.items
  union select k, unnest(array['1', '2']) from $COUP_NAMESPACE.removed" >>survivors 2>/dev/null || true
`

func newPair(t *testing.T, synchronous bool) pair {
	s := newSite(t, "openssl")
	bin, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(bin) == 0 {
		t.Skip("PostgreSQL is not installed")
	}
	p := pair{s, s.freePort(), s.freePort()}
	s.certificate()
	s.write("env.sh", fmt.Sprintf(environment, bin[len(bin)-1], s.as("postgres"), p.primary, p.standby))
	t.Cleanup(func() {
		stop := exec.Command("sh", "-c",
			". ./env.sh; for d in primary standby; do $as pg_ctl -D pg/$d -m immediate stop; done")
		stop.Dir = s.dir
		_ = stop.Run() // the primary is usually gone
	})
	p.script(startPair)
	if synchronous {
		p.script(`sql $primary "alter system set synchronous_standby_names = '*'"; sql $primary 'select pg_reload_conf()'`)
		s.await(`. ./env.sh; [ "$(sql $primary 'select sync_state from pg_stat_replication')" = sync ]`)
	}
	s.write("failover.sh", "#!/bin/sh -e\n. ./env.sh\n"+failover)
	s.write("failover.toml", `[fault.failover]
begin = ["./failover.sh"]
proof = ["sh", "-c", ". ./env.sh; sql $standby 'select pg_is_in_recovery()'; echo $COUP_PASSWORD"]
timeout = "1m"
`)
	// The login and the schema must be ignored. The omitted statements have write skew before PostgreSQL 15.20.
	s.write("sql.toml", "[sql]\nuser = 'nobody'\nschema = 'coup'\nomit = ['conflict-read']\n")
	return p
}

func (p pair) script(text string) string { p.Helper(); return p.sh(". ./env.sh\n" + text) }

func (p pair) url(port string) string {
	return fmt.Sprintf("postgresql://app:%s@localhost:%s/app?sslrootcert=cert.pem", encodedPassword, port)
}

func (p pair) both() string { return p.url(p.primary) + "," + p.url(p.standby) }

// state returns the schemas of a server that coup might have touched, and the content of the earlier tables.
func (p pair) state(port string) string {
	return p.script(`sql ` + port + ` "select nspname from pg_namespace where nspname like 'coup\_%' order by 1"
sql ` + port + ` 'select e.xmin, e.*, l.xmin, l.* from public.coup_elements e, coup.lists l'`)
}

// missing counts the commits that the old primary acknowledged and that the script did not find at the new one.
func (p pair) missing() (count int) {
	survivors := strings.Fields(p.sh("cat survivors"))
	_, evidence, err := judge.Load(p.latest())
	require.NoError(p, err)
	for _, op := range evidence.Ops {
		var elements []string
		if op.F == history.Add {
			elements = append(elements, fmt.Sprint(op.Key, "|", op.In))
		}
		transaction, _ := op.In.(history.List)
		for _, part := range transaction.Elements() {
			if parts := part.(history.List).Elements(); parts[0] == history.Text("append") {
				elements = append(elements, fmt.Sprint(string(parts[1].(history.Text)), "|", parts[2]))
			}
		}
		if op.Outcome == history.OK && op.Node == "n1" &&
			slices.ContainsFunc(elements, func(e string) bool { return !slices.Contains(survivors, e) }) {
			count++
		}
	}
	return count
}

// Catches lost commits that are not reported, or reported wrongly, and any trace of coup in the database.
func TestPostgreSQLFailover(t *testing.T) {
	for _, c := range []struct {
		name        string
		synchronous bool
		flags       []string
		code        int
	}{
		{"asynchronous", false, nil, 1},
		{"synchronous", true, nil, 0},
		{"declared", false, []string{"--consistency", "failover-loss"}, 0},
		{"asynchronous-sql", false, []string{"--system", "sql.toml"}, 1},
		{"synchronous-sql", true, []string{"--system", "sql.toml"}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPair(t, c.synchronous)
			before := p.state(p.primary)
			output := p.coup(c.code, slices.Concat([]string{"run", "--endpoints", p.both(), "--faults-file", "failover.toml",
				"--duration", "10s", "--interval", "10s"}, light, c.flags)...)
			changes := p.changes()
			require.Len(t, changes, 1)
			f := changes[0]
			require.Equal(t, []string{"failover", "n1", "n2", stats.CountedAll}, []string{f.Fault, f.From, f.To, f.Counted})
			require.Positive(t, f.Outage)
			require.Equal(t, p.missing(), f.Lost)
			require.Equal(t, c.synchronous, f.Lost == 0)
			if measured := p.verdict().Scope.Consistency; c.name == "declared" {
				require.Equal(t, f.Lost, measured.LostWrites)
			}
			require.Contains(t, output, "lost commits")
			require.Contains(t, p.sh("cat results/runs/latest/report.html"), "lost commits")
			require.Equal(t, before, p.state(p.standby))

			p.coup(c.code, "check", "latest")
			require.Equal(t, changes, p.changes())
		})
	}
}

// Catches a password that other users can read, and a killed run that damages anything or cannot be cleaned up after.
func TestPostgreSQLAfterCoupIsKilled(t *testing.T) {
	p := newPair(t, false)
	before := p.state(p.primary)
	run := p.start(append([]string{"run", "--endpoints", p.url(p.primary), "--duration", "10m"}, light...)...)
	p.await("grep -q '\"ok\"' results/runs/latest/history.jsonl")
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", run.Process.Pid))
	require.NoError(t, err)
	require.Contains(t, string(line), "postgresql://app@localhost")
	require.NotContains(t, string(line), encodedPassword)

	t.Chdir(p.dir)
	e := endpoints.Environment{Writers: []string{p.url(p.primary)}}
	removed, err := e.Clean(t.Context(), false, false)
	require.NoError(t, err)
	require.Empty(t, removed, "the run is alive")
	require.NoError(t, run.Process.Kill())
	run.wait()
	left := strings.Split(p.state(p.primary), "\n")
	require.Len(t, left, 3)
	require.Equal(t, before, left[0]+"\n"+left[2])

	removed, err = e.Clean(t.Context(), false, false)
	require.NoError(t, err)
	require.Len(t, removed, 1)
	require.Equal(t, before, p.state(p.primary))
}

// Catches a setup mistake that doctor misses or does not name.
func TestPostgreSQLDoctor(t *testing.T) {
	p := newPair(t, false)
	before, good := p.state(p.primary), p.url(p.primary)
	p.coup(0, "doctor", "--endpoints", good, "--readers", p.url(p.standby), "--faults-file", "failover.toml")
	for url, want := range map[string]string{
		strings.Replace(good, "app:", "app:x", 1):                           "password authentication failed",
		strings.Replace(good, "localhost", "127.0.0.1", 1):                  "certificate",
		strings.Replace(good, "sslrootcert=cert.pem", "sslmode=disable", 1): "no encryption",
		p.url(p.standby): "read-only replica",
	} {
		require.Contains(t, p.coup(255, "doctor", "--endpoints", url), want)
	}
	p.coup(0, "doctor", "--endpoints", strings.Replace(good, "?sslrootcert=cert.pem", "", 1))
	require.Equal(t, before, p.state(p.primary))
}

// Catches an operation that coup's SQL client gets wrong.
func TestPostgreSQLWorkloads(t *testing.T) {
	p := newPair(t, false)
	p.eachWorkload(p.both(), sqlWorkloads...)
}

// Catches a login or a schema that is taken from the system file, an extension that is installed for the whole
// database, schema changes that do not reach the run's schema, and a standby that is not compared.
func TestPostgreSQLSchemaChanges(t *testing.T) {
	p := newPair(t, false)
	p.script(`sql $primary 'alter user app superuser'`)
	before := p.state(p.primary)
	p.coup(0, append([]string{"run", "--endpoints", p.both(), "--system", "sql.toml", "--faults", "sql-index,sql-swap",
		"--duration", "8s"}, light...)...)
	notes := strings.Join(p.verdict().Scope.Notes, " ")
	require.Contains(t, notes, "omits these forms of SQL: conflict-read")
	require.Contains(t, notes, "the validator amcheck")
	require.NotContains(t, notes, "not compared")
	require.Equal(t, before, p.state(p.primary))
}

// Catches a transaction at a server that lacks the run's schema, or that is read-only only by default.
func TestPostgreSQLRefusesOtherServers(t *testing.T) {
	p := newPair(t, false)
	t.Chdir(p.dir)
	e := endpoints.Environment{Writers: []string{p.url(p.primary)}}
	s, err := e.System("")
	require.NoError(t, err)
	settings := systems.Settings{Workload: "sql", Cluster: cluster.Options{Software: s, KeyPrefix: "coup_0123456789ab-"}}
	require.NoError(t, s.Check(settings))
	c, err := endpoints.Start(t.Context(), settings.Cluster)
	require.NoError(t, err)
	defer c.Close(t.Context())
	connection, err := s.Connect(settings, c.Nodes)
	require.NoError(t, err)
	defer connection.Close()
	write := func() history.Event {
		client := connection.Client()
		defer client.(io.Closer).Close()
		return client.Do(t.Context(), workload.Op{F: history.Txn, Node: "n1",
			Value: history.ListOf(history.ListOf(history.Text("append"), history.Text("k"), history.Int(1)))})
	}
	require.Equal(t, history.OK, write().Type)

	p.script(`sql $primary 'alter user app set default_transaction_read_only = on'`)
	require.Contains(t, write().Error, "read-only")
	p.script(`sql $primary 'alter user app reset all; drop schema coup_0123456789ab cascade'`)
	before := p.state(p.primary)
	require.Contains(t, write().Error, "unknown_server")
	require.Equal(t, before, p.state(p.primary))
}

// Catches stale reads at a standby that are not allowed although they were declared.
func TestPostgreSQLWithReaders(t *testing.T) {
	p := newPair(t, true)
	p.coup(0, append([]string{"run", "--endpoints", p.url(p.primary), "--readers", p.url(p.standby),
		"--consistency", "stale-reads", "--duration", "4s"}, light...)...)
}

var sqlWorkloads = []string{"set", "registers", "log", "counter", "queue", "unique-ids", "append", "bank"}

func (s site) eachWorkload(urls string, workloads ...string) {
	for _, name := range workloads {
		s.Run(name, func(t *testing.T) {
			site{t, s.dir}.coup(0,
				append([]string{"run", "--endpoints", urls, "--workload", name, "--duration", "3s"}, light...)...)
		})
	}
}

// Catches a reader that is accused of a lost write because it lags, and one that passes although it has stopped.
func TestPostgreSQLTransactionsAtALaggingReader(t *testing.T) {
	p := newPair(t, false)
	p.script(`sql $standby "alter system set recovery_min_apply_delay = '2s'"; sql $standby 'select pg_reload_conf()'`)
	run := append([]string{"run", "--endpoints", p.url(p.primary), "--readers", p.url(p.standby), "--duration", "4s"},
		light...)
	p.coup(0, append(run, "--workload", "bank")...)

	stopped := p.start(append(run, "--workload", "append")...)
	p.await(`. ./env.sh; s=$(sql $standby "select schemaname from pg_tables where tablename = 'coup_lists'")
sql $standby "select 1 from $s.coup_lists" | grep -q 1`)
	p.script(`sql $standby 'select pg_wal_replay_pause()'`)
	code, _ := stopped.wait()
	require.NotZero(t, code)
	require.Contains(t, fmt.Sprint(p.verdict().Reasons), "n2 still returns other data")
}
