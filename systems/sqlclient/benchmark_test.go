//go:build linux

package sqlclient

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/txn"
	"coup/history"
)

const benchmarkClients = 10

// BenchmarkThroughput compares the workload with pgbench's default transaction at the same isolation level. They take
// turns on one server, which does not sync. The metric ratio is that of the statements in committed transactions per
// second, so it allows for their different lengths. Run it with -benchtime 3x.
func BenchmarkThroughput(b *testing.B) {
	const pgbenchStatements = 7
	s := newServer(b, PostgreSQL)
	s.start()
	pgbench := func(level string, arguments ...string) []byte {
		c := exec.Command(s.bin+"/pgbench", append(arguments, "-h", "127.0.0.1", "-p", strconv.Itoa(s.port), "-U", "root",
			"postgres")...)
		c.Env = append(os.Environ(), "PGOPTIONS=-c default_transaction_isolation="+strings.ReplaceAll(level, " ", `\ `))
		out, err := c.CombinedOutput()
		require.NoError(b, err, "%s", out)
		return out
	}
	pgbench(readCommitted, "-i", "-s", strconv.Itoa(benchmarkClients)) // a branch for each client
	for _, isolation := range []string{"read-committed", "serializable"} {
		b.Run(isolation, func(b *testing.B) {
			var theirs, commits, statements float64 // sums of rates
			for b.Loop() {
				out := pgbench(levelFor(isolation), "-n", "-c", strconv.Itoa(benchmarkClients), "-T", "3")
				rate, _ := strconv.ParseFloat(string(regexp.MustCompile(`tps = ([\d.]+)`).FindSubmatch(out)[1]), 64)
				run := s.connect(Config{Isolation: isolation})
				begun := time.Now()
				run.load(benchmarkClients, int(4*rate))
				took := time.Since(begun).Seconds()
				for _, e := range run.events {
					if e.Type == history.OK {
						commits, statements = commits+1/took, statements+float64(strings.Count(e.SQL, "\n")+1)/took
					}
				}
				theirs += rate
				require.NoError(b, run.db.Drop(b.Context(), s.node()))
			}
			b.ReportMetric(theirs/float64(b.N), "pgbench-commits/s")
			b.ReportMetric(commits/float64(b.N), "commits/s")
			b.ReportMetric(statements/(theirs*pgbenchStatements), "ratio")
		})
	}
}

// BenchmarkCheck checks a recorded history, and ten of it in a row on different keys.
func BenchmarkCheck(b *testing.B) {
	s := newServer(b, PostgreSQL)
	s.start()
	run := s.connect(Config{Isolation: "snapshot-isolation"})
	run.load(benchmarkClients, 12_000) // a default run of a minute
	once, err := history.Ops(run.events)
	require.NoError(b, err)
	renamed := func(v history.Value, round int) history.Value {
		if v == nil {
			return nil
		}
		v, err := history.DecodeValue([]byte(strings.ReplaceAll(fmt.Sprint(v), `"k`, fmt.Sprintf(`"%d-k`, round))))
		require.NoError(b, err)
		return v
	}
	for _, rounds := range []int{1, 10} {
		var ops []history.Op
		for round := range rounds {
			shift := time.Duration(round) * (run.events[len(run.events)-1].Time + 1)
			for _, op := range once {
				op.In, op.Out, op.Invoke = renamed(op.In, round), renamed(op.Out, round), op.Invoke+shift
				if op.Return != history.Never {
					op.Return += shift
				}
				ops = append(ops, op)
			}
		}
		b.Run(fmt.Sprint(len(ops), " transactions"), func(b *testing.B) {
			for b.Loop() {
				h := txn.New()
				for i := range ops {
					require.NoError(b, h.Add(&ops[i]))
				}
				h.Check()
			}
		})
	}
}
