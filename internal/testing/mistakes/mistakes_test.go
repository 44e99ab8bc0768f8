//go:build linux

package mistakes

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/couptest"
	"coup/internal/command/cli"
	"coup/internal/judge"
	"coup/internal/results/rundir"
)

// A setup is a script that uses testdata/edits.sh, and a regular expression for the output of the run that follows.
type setup struct{ name, script, output string }

const goKit = "coup init --language go; "

var mistakes = []setup{
	{"python/missing program", `coup init; edit coup.toml '/^start/s/python3/my-server/'`, "my-server"},
	{"python/misspelled key", `coup init; edit coup.toml 's/^nodes/node/'`, `node\b.*nodes`},
	{"python/missing module", `coup init; edit coup_server.py 's/^import os/import nowhere/'`, "No module named"},
	{"python/missing argument", `coup init; edit coup.toml 's/, "{data}"//'`, "IndexError"},
	{"python/localhost", `coup init; edit coup.toml 's/"{address}"/"127.0.0.1"/'`, `only on 127.0.0.1:4100\.`},
	{"python/other port", `coup init; edit coup.toml 's/"{port}"/"7000"/'`, "7000, and not on port 4100"},
	{"python/rejected login", `rejects '> 0' 'wrong password'`, "wrong password"},
	{"python/syntax error", `coup init; method 'def ('`, "SyntaxError"},
	{"python/exception", `coup init; edit coup_client.py 's/self.send/self.sned/'`, "sned"},
	{"python/exception in role", `coup init; method 'def role(self): return leader'`, "NameError"},
	{"python/no leader", `coup init; method 'def role(self): return "follower"'; echo 'ready = "5s"' >>coup.toml`,
		"has not formed"},
	{"python/debug output", `coup init; edit coup_client.py 's/self.send/print("sending"); &/'`, "JSON.*sending"},
	{"python/UDP without ready", `udp_server`, "UDP.*ready"},
	{"go/compile error", goKit + `edit coup_client.go 's/r.Key/r.Name/'`, "r.Name undefined"},
	{"go/missing argument", goKit + `edit coup.toml 's/, "{data}"//'`, "index out of range"},
	{"go/localhost", goKit + `edit coup.toml 's/"{address}:/"127.0.0.1:/'`, "only on 127.0.0.1:4100"},
	{"go/TLS", goKit + `edit coup_client.go 's/r.URL/"https"+r.URL[4:]/'`, "HTTP response to HTTPS client"},
	{"go/panic", goKit + `edit coup_client.go 's/old, value :=/r.Nodes["a"] = ""; &/'`, "nil map"},
	{"redis/no password", `redis --requirepass secret`, "NOAUTH.*REDIS_PASSWORD"},
	{"redis/wrong password", `redis --requirepass secret; export REDIS_PASSWORD=other`, "WRONGPASS"},
	{"redis/protected mode", `redis --protected-mode yes`, "DENIED.*protected mode"},
	{"redis/other port", `redis --port 7000`, "port = 7000"},
	{"redis/unknown flag", `redis --colour red`, "Bad directive"},
	{"redis/no commands", `redis --rename-command GET G --rename-command SET S --rename-command EVAL E`,
		"unknown command"},
	{"redis/no compare-and-set", `redis --rename-command EVAL E --rename-command WATCH W; FLAGS="--duration 6s"`, "basic"},
	{"redis/HTTP server", `redis; edit coup.toml 's/^exec .*/exec python3 -m http.server {port}/'`, "wrong protocol"},
	{"etcd/no password", `etcd_with_password`, "user name is empty.*ETCDCTL_USER"},
	{"etcd/wrong password", `etcd_with_password; export ETCDCTL_USER=root:other`, "authentication failed"},
	{"etcd/no gateway", `single_etcd; edit coup.toml 's/"etcd",/& "--enable-grpc-gateway=false",/'`, "/v3/kv.*404"},
	{"etcd/format of peers", `protocol etcd; edit coup.toml '/^peer/d'`, "URL"},
	{"postgresql/no password", `postgresql_with_password`, "no password supplied.*PGPASSWORD"},
	{"postgresql/wrong password", `postgresql_with_password; export PGPASSWORD=other`, "authentication failed"},
	{"postgresql/missing database", `protocol postgresql; export PGDATABASE=shop`, `"shop" does not exist`},
	{"postgresql/only local clients", `protocol postgresql; edit coup_start.sh 's/0.0.0.0.0/samehost/'`, "pg_hba.conf"},
	{"postgresql/other port", `protocol postgresql; edit coup.toml 's/"{port}"/"5433"/'`, "port = 5433"},
	{"mariadb/no password", `mariadb_with_password`, "Access denied.*MYSQL_PWD"},
	{"mariadb/no privilege", `protocol mariadb; export MYSQL_DATABASE=shop`, "Access denied.*shop"},
	{"model/mutation", `model mutation`, "model.*state"},
	{"model/read-only", `model read-only`, "ReadOnly"},
	{"model/panic", `model panic`, "interface conversion"},
}

// unusual has correct setups that resemble mistakes.
var unusual = []setup{
	{name: "python/peer port first", script: `coup init
		edit coup_server.py 's/^Server(/import socket, time; p = socket.create_server(("", 7000)); time.sleep(18); &/'`},
	{name: "python/unknown error at first", script: `rejects '< 20' E42`},
	{name: "python/rejected login at first", script: `rejects '< 35' 'wrong password'; echo 'ready = "1m"' >>coup.toml`},
	{name: "python/database created late", script: `rejects '< 10' 'unknown database'`},
	{name: "python/queue.py", script: `coup init; mv coup_server.py queue.py; edit coup.toml 's/coup_server/queue/'`},
	{name: "mariadb/strict umask", script: `umask 077; protocol mariadb`},
	{name: "postgresql/strict umask", script: `umask 077; protocol postgresql`},
	{name: "python/UDP", script: `udp_server; method 'def ready(self): self.read("probe")'`},
	{name: "redis/password", script: `redis --requirepass sécret; export REDIS_PASSWORD=sécret`},
	{name: "redis/few commands", script: `redis --rename-command EVAL E --rename-command ROLE R --rename-command INFO I`},
	{name: "etcd/password", script: `etcd_with_password; export ETCDCTL_USER=root ETCDCTL_PASSWORD=secret`},
	{name: "postgresql/password", script: `postgresql_with_password; export PGPASSWORD=secret`},
	{name: "mariadb/password", script: `mariadb_with_password; export MYSQL_PWD=secret`},
	{name: "model/correct", script: `model none`},
}

// inGate has the setups that run even without the variable COUP_SETUP_TESTS.
var inGate = map[string]bool{"python/other port": true, "python/rejected login": true,
	"python/database created late": true, "python/queue.py": true}

func TestSetupsInNamespaces(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	all, bin := os.Getenv("COUP_SETUP_TESTS") != "", t.TempDir()
	build := exec.Command("go", "build", "-o", bin, "coup/cmd/coup")
	if all {
		build.Args = append(build.Args, "./testdata/tester")
	}
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	each := func(group string, setups []setup, flags string, check func(t *testing.T, r result)) {
		for _, s := range setups {
			if all || inGate[s.name] {
				t.Run(group+"/"+s.name, func(t *testing.T) {
					t.Parallel()
					check(t, s.run(t, bin, flags))
				})
			}
		}
	}
	each("mistake", mistakes, "", func(t *testing.T, r result) {
		require.Contains(t, []int{cli.ExitUsage, cli.ExitHarness, record.Inconclusive.ExitCode()}, r.code)
		require.NotRegexp(t, `\[\[known_failures|suspect|FAILED`, r.output)
		// A run in which some operations work goes on, because it may still find a violation.
		if info, _, err := judge.Load(r.dir); err == nil && all && r.code == cli.ExitHarness {
			limit := 15 * time.Second
			if f := info.SetupError; f != nil && f.Grace > 0 && strings.Contains(r.output, "may be a setup error") {
				limit = f.Grace + 5*time.Second // the mistake was named meanwhile
			}
			require.Less(t, timeToVerdict(info), limit)
		}
	})
	const short = "--faults none --duration 5s"
	each("unusual", unusual, short, func(t *testing.T, r result) { require.Zero(t, r.code) })
	stops := []setup{{"python/password expires", `rejects '> 6' 'password expired'`, "most frequent.*password expired"}}
	each("outage", stops, "--faults none --duration 10s", func(t *testing.T, r result) {
		require.Equal(t, record.Unavailable.ExitCode(), r.code)
	})
}

// timeToVerdict returns how long a run went on after its servers had initialized, without stalls of the machine.
func timeToVerdict(info rundir.Info) time.Duration {
	if f := info.SetupError; f != nil && f.Nodes[0].ServesOn > 0 {
		return f.Nodes[0].Quiet
	}
	took := info.Timeline.End - info.Timeline.Load
	for _, stall := range info.Stalls {
		took -= stall.Length()
	}
	return took
}

type result struct {
	code        int
	output, dir string
}

func (s setup) run(t *testing.T, bin, flags string) result {
	edits, err := os.ReadFile("testdata/edits.sh")
	require.NoError(t, err)
	shell := exec.CommandContext(t.Context(), "sh", "-ec", string(edits)+"{ "+s.script+"\n} >/dev/null\n"+
		"exec ${PROGRAM:-coup} run --env netns --rate 40 --concurrency 2 $FLAGS "+flags)
	shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "PROGRAM=", "FLAGS=",
		"PATH="+bin+":/usr/bin:"+os.Getenv("PATH")+":/usr/sbin")
	out, _ := shell.CombinedOutput()
	t.Logf("%s", out)
	output := strings.Join(strings.Fields(string(out)), " ")
	require.Regexp(t, s.output, output)
	return result{shell.ProcessState.ExitCode(), output, filepath.Join(shell.Dir, "results/runs/latest")}
}
