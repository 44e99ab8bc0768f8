package runner

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

// usersStore is a system with a user's own client.
type usersStore struct {
	*inprocess.Registers
	do func(workload.Op) history.Event
}

func (usersStore) OwnClient() string         { return "the client" }
func (s usersStore) Client() workload.Client { return s }

func (s usersStore) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return s, nil
}

func (s usersStore) Do(_ context.Context, op workload.Op) history.Event {
	time.Sleep(time.Millisecond)
	return s.do(op)
}

type inProcessTrio struct{ inprocess.Cluster }

func (inProcessTrio) Nodes() []cluster.Node {
	return []cluster.Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
}

// firstRun tests a store that performs its operations with do.
func firstRun(t *testing.T, do func(workload.Op) history.Event) (report checker.Report, took time.Duration) {
	o := Defaults()
	o.Nodes = 3
	o.Seed = 1
	o.Results = t.TempDir()
	o.Duration = 30 * time.Second
	o.Rate = 100
	o.StopAtViolation = true
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		done, err := Run(t.Context(), t.Context(), Setup{Options: o, System: usersStore{do: do}, Observer: Silent{},
			Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return inProcessTrio{}, nil }}, nil)
		require.NoError(t, err)
		report = done.Report
		took = time.Since(begun)
	})
	return report, took
}

// Catches a run that stops at so short a history that stale reads explain it too.
func TestNodesThatDoNotReplicateAreNamed(t *testing.T) {
	copies := map[string]*inprocess.Registers{}
	for _, n := range (inProcessTrio{}).Nodes() {
		copies[n.ID] = inprocess.NewRegisters()
	}
	report, took := firstRun(t, func(op workload.Op) history.Event { return copies[op.Node].Do(t.Context(), op) })
	require.Equal(t, record.Violation, report.Verdict)
	require.Contains(t, report.Reasons[0].Hint, "only the values that were written through it")
	require.Less(t, took, 5*time.Second, "in virtual time")
}

func TestAnErrorForMissingKeysIsNotAnOutage(t *testing.T) {
	registers := inprocess.NewRegisters()
	report, took := firstRun(t, func(op workload.Op) history.Event {
		done := op.Invocation(0)
		done.Type = history.Info
		done.Error = "HTTP 400"
		if op.Node == "n1" && op.Key != "k5" { // the final reads include k5, which may have been written
			done = registers.Do(t.Context(), op)
		}
		if op.F == history.Read && done.Value == nil {
			done.Type = history.Fail
			done.Error = "HTTP 500: Internal Server Error"
		}
		return done
	})
	require.Equal(t, record.Harness, report.Verdict, report.Reasons)
	for _, r := range report.Reasons {
		require.NotContains(t, r.Text, "final reads never succeeded")
	}
	require.Contains(t, report.Reasons[0].Text, "must return null")
	require.Less(t, took, 45*time.Second, "in virtual time")
}

// refusingWrites returns a store that serves reads at once, and changes only after a delay.
func refusingWrites(delay time.Duration) func(workload.Op) history.Event {
	registers := inprocess.NewRegisters()
	begun := sync.OnceValue(time.Now)
	return func(op workload.Op) history.Event {
		if time.Since(begun()) >= delay || op.F == history.Read {
			return registers.Do(context.Background(), op)
		}
		done := op.Invocation(0)
		done.Type = history.Info
		done.Error = "HTTP 409: not leader"
		return done
	}
}

// Catches a whole run of faults, and minutes of final reads, on nodes that answer reads but never formed a cluster.
func TestAClusterThatServesOnlyReadsIsASetupError(t *testing.T) {
	report, took := firstRun(t, refusingWrites(time.Hour))
	require.Equal(t, record.Harness, report.Verdict, report.Reasons)
	require.Contains(t, report.Reasons[0].Text, "reads succeed, but none of")
	require.Contains(t, report.Reasons[0].Text, "HTTP 409: not leader")
	require.Contains(t, report.Reasons[0].Text, "omit_self")
	require.Less(t, took, 35*time.Second, "in virtual time")
}

// Catches an outage, or a setup error, for nodes that answer reads before their first election is over.
func TestTheWarmUpWaitsForTheFirstWrite(t *testing.T) {
	report, _ := firstRun(t, refusingWrites(20*time.Second))
	require.Equal(t, record.Pass, report.Verdict, report.Reasons)
}
