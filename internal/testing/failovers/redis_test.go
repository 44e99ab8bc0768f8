//go:build linux

package failovers

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/systems/endpoints"
	"coup/workload"
)

// redis starts a server, and returns the command that sends it a request.
func (s site) redis(ip, port string, options ...string) (cli string) {
	s.Setenv("REDISCLI_AUTH", password)
	s.serve(append([]string{"redis-server", "--bind", ip, "--port", port, "--save", "", "--requirepass", password,
		"--masterauth", password, "--repl-diskless-sync-delay", "0", "--dbfilename", ip + port}, options...)...)
	cli = fmt.Sprintf("redis-cli -e -h %s -p %s ", ip, port)
	s.await(cli + "ping")
	return cli
}

const inSync = "info replication | grep -q master_link_status:up"

func TestRedisWorkloads(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli", "openssl")
	s.certificate()
	port := s.freePort()
	cli := s.redis("127.0.0.1", s.freePort(), "--tls-port", port, "--tls-cert-file", "cert.pem", "--tls-key-file",
		"key.pem", "--tls-ca-cert-file", "cert.pem")
	s.sh(cli + "set coup_000000000000-1 theirs")
	s.eachWorkload("rediss://localhost:"+port+"?sslrootcert=cert.pem&sslcert=cert.pem&sslkey=key.pem",
		"set", "registers", "log", "counter", "queue", "unique-ids")
	require.Equal(t, "coup_000000000000-1", s.sh(cli+"keys '*'"))
}

// Catches a failover that coup misses unless it has caused it, in a run and in a soak.
func TestWatching(t *testing.T) {
	for name, arguments := range map[string][]string{
		"run":  append([]string{"run", "--duration", "10s"}, light...),
		"soak": {"soak", "--duration", "20s", "--window", "8s", "--rate", "60", "--concurrency", "4"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "redis-server", "redis-cli")
			a, b := s.freePort(), s.freePort()
			primary := s.redis("127.0.0.1", a)
			s.await(s.redis("127.0.0.1", b, "--replicaof", "127.0.0.1", a) + inSync)
			run := s.start(append(arguments, "--endpoints", "redis://127.0.0.1:"+a+",redis://127.0.0.1:"+b)...)
			s.await(primary + "info commandstats | grep -q 'cmdstat_sadd:calls=[0-9][0-9]'")
			s.sh(primary + "failover") // it waits for the replica, and loses nothing
			code, _ := run.wait()
			require.Zero(t, code)
			changes := s.changes()
			require.Len(t, changes, 1)
			require.Equal(t, []any{"", "n1", "n2", 0}, []any{changes[0].Fault, changes[0].From, changes[0].To, changes[0].Lost})
			require.Empty(t, s.verdict().Scope.Injected)
		})
	}
}

// Catches a failover between two windows of a soak that is not listed, or whose declared loss counts as a violation.
func TestFailoverBetweenWindows(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	a, b := s.freePort(), s.freePort()
	primary, replica := s.redis("127.0.0.1", a), s.redis("127.0.0.1", b, "--replicaof", "127.0.0.1", a)
	s.await(replica + inSync)
	run := s.start("soak", "--duration", "20s", "--window", "8s", "--rate", "60", "--concurrency", "4",
		"--consistency", "failover-loss", "--endpoints", "redis://127.0.0.1:"+a+",redis://127.0.0.1:"+b)
	s.await(primary + "info commandstats | grep -q 'cmdstat_sadd:calls=[0-9][0-9]'")
	s.sh(replica + "config set masterauth wrong; " + primary + "client kill type replica")
	require.Eventually(t, func() bool {
		checked, _ := filepath.Glob(s.latest() + "/windows/*/verdict.json")
		return len(checked) > 0
	}, time.Minute, time.Millisecond)
	require.NoError(t, run.Process.Signal(syscall.SIGSTOP))
	s.sh(primary + "shutdown nosave; " + replica + "replicaof no one")
	require.NoError(t, run.Process.Signal(syscall.SIGCONT))
	code, _ := run.wait()
	require.Zero(t, code)
	changes := s.changes()
	require.Len(t, changes, 1)
	require.Greater(t, changes[0].Lost, 20)
	require.Equal(t, changes[0].Lost, s.verdict().Scope.Consistency.LostWrites)
	require.Contains(t, strings.Join(s.verdict().Scope.Notes, " "), "reached back into the previous window")
}

// Catches a password that reaches the results through a system file.
func TestPasswordInASystemFile(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	port := s.freePort()
	s.redis("127.0.0.1", port)
	s.write("system.toml", fmt.Sprintf(`[fault.nothing]
begin = ["sh", "-c", "echo %[1]s | tee -a calls"]
proof = ["sh", "-c", "touch calls; cat calls"]`, password))
	s.coup(0, append([]string{"run", "--endpoints", "redis://127.0.0.1:" + port, "--system", "system.toml",
		"--duration", "4s"}, light...)...)
}

// Catches a replay that connects to a server that only a file names, or that lacks the faults of the faults file.
func TestReplay(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	port := s.freePort()
	cli := s.redis("127.0.0.1", port)
	s.write("lose.toml", fmt.Sprintf(`[fault.lose]
begin = ["sh", "-c", "%sspop $(%[1]skeys $COUP_NAMESPACE-[0-9]* | head -n 1) && echo x >>lost"]
proof = ["sh", "-c", "touch lost; wc -l <lost"]`, cli))
	url := "redis://127.0.0.1:" + port
	output := s.coup(1, append([]string{"run", "--endpoints", url, "--faults-file", "lose.toml", "--duration", "5s"}, light...)...)
	require.Contains(t, output, "--faults-file lose.toml")
	require.Contains(t, s.coup(254, "replay"), "--endpoints "+url)
	s.coup(1, "replay", "--endpoints", url)
	require.Equal(t, "0", s.sh(cli+"dbsize"))
}

// Catches a client that stays at the old primary after DNS has changed, and one that writes to whatever server the name
// leads to.
func TestDNS(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	port := s.freePort()
	s.redis("127.0.0.1", port)
	replica, stranger := s.redis("127.0.0.2", port, "--replicaof", "127.0.0.1", port), s.redis("127.0.0.3", port)
	s.await(replica + inSync)
	var ip atomic.Value
	ip.Store("127.0.0.1")
	e := endpoints.Environment{Writers: []string{"redis://db.test:" + port},
		Resolve: func(context.Context, string) ([]string, error) { return []string{ip.Load().(string)}, nil }}
	system, err := e.System("")
	require.NoError(t, err)
	options := cluster.Options{Software: system, KeyPrefix: "coup_0123456789ab-"}
	c, err := endpoints.Start(t.Context(), options)
	require.NoError(t, err)
	connection, err := system.Connect(systems.Settings{Cluster: options}, c.Nodes)
	require.NoError(t, err)
	defer connection.Close()
	client, key := connection.Client(), options.KeyPrefix+"1"
	evidence := record.Evidence{Endpoints: []record.Endpoint{{Node: "n1"}}}
	writeAt := func(address string, value int) history.Event {
		ip.Store(address)
		require.Eventually(t, func() bool { return c.Nodes()[0].ClientURL == "http://"+address+":"+port }, time.Minute,
			time.Millisecond)
		evidence.Observations = append(evidence.Observations, connection.Observe(t.Context(), c.Nodes()[0]))
		return client.Do(t.Context(), workload.Op{F: history.Write, Key: key, Value: history.Int(value), Node: "n1"})
	}
	require.Equal(t, history.OK, writeAt("127.0.0.1", 1).Type)
	s.await(replica + "get " + key + " | grep -qx 1") // a replica that lacks the namespace would be refused
	s.sh(replica + "replicaof no one")
	require.Contains(t, writeAt("127.0.0.3", 2).Error, "unknown_server")
	require.Equal(t, "0", s.sh(stranger+"dbsize"))
	require.Equal(t, history.OK, writeAt("127.0.0.2", 3).Type)
	require.Equal(t, "3", s.sh(replica+"get "+key))
	require.Len(t, evidence.PrimaryChanges(), 1)
	elsewhere := endpoints.Environment{Writers: []string{"redis://127.0.0.3:" + port}, Leftover: "coup_0123456789ab"}
	removed, err := elsewhere.Clean(t.Context(), false, false)
	require.ErrorContains(t, err, "another system")
	require.Empty(t, removed)
	require.NotContains(t, s.sh(stranger+"info commandstats"), "cmdstat_del")
	require.NoError(t, c.Close(t.Context()))
	require.Equal(t, "0", s.sh(replica+"dbsize"))
}

// Catches a client that follows a redirect to a server that nobody named.
func TestRedirect(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	a, b, bus := s.freePort(), s.freePort(), s.freePort()
	clustered := []string{"--cluster-enabled", "yes", "--cluster-config-file"}
	named := s.redis("127.0.0.1", a, slices.Concat(clustered, []string{"a.conf", "--cluster-port", s.freePort()})...)
	other := s.redis("127.0.0.1", b, slices.Concat(clustered, []string{"b.conf", "--cluster-port", bus})...)
	s.sh(other + "cluster addslotsrange 0 16383; " + named + "cluster meet 127.0.0.1 " + b + " " + bus)
	s.await(named + "get k 2>&1 | grep -q MOVED")
	require.Contains(t, s.coup(255, "run", "--endpoints", "redis://127.0.0.1:"+a), "127.0.0.1:"+b)
	require.NotContains(t, s.sh(other+"info commandstats"), "cmdstat_set")
}

// Catches a write that a replica accepts, and that then counts as lost.
func TestWritableReplica(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	a, b := s.freePort(), s.freePort()
	s.redis("127.0.0.1", a)
	s.await(s.redis("127.0.0.1", b, "--replicaof", "127.0.0.1", a, "--replica-read-only", "no") + inSync)
	s.coup(0, append([]string{"run", "--endpoints", "redis://127.0.0.1:" + a + ",redis://127.0.0.1:" + b,
		"--duration", "3s"}, light...)...)
}

// Catches a doctor that accepts a user who could not run any workload.
func TestRedisDoctor(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	port := s.freePort()
	cli, url := s.redis("127.0.0.1", port), "redis://app@127.0.0.1:"+port
	s.sh(cli + "acl setuser app on '>" + password + "' '~coup_*' +@all -role -get")
	code, output := s.start("doctor", "--endpoints", url).wait()
	require.NotZero(t, code)
	require.Contains(t, output, "NOPERM")
	s.sh(cli + "acl setuser app +get")
	s.coup(0, "doctor", "--endpoints", url)
	require.Equal(t, "0", s.sh(cli+"dbsize"))
}
