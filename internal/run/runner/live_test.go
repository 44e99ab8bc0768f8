package runner

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

// failingLater is a one-node system that is correct for ten seconds. Its objects are sequences of numbers.
type failingLater struct {
	*inprocess.Registers
	bug   string
	from  time.Time
	log   string // path of the node's log
	mu    sync.Mutex
	lists map[string][]history.Value
}

func (s *failingLater) has(bug string) bool { return s.bug == bug && time.Now().After(s.from) }

func (s *failingLater) Client() workload.Client { return s }

func (s *failingLater) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return s, nil
}

func (s *failingLater) Observe(_ context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID, Role: "leader", Leader: node.ID, Term: 2, Vote: node.ID}
	if s.has("changes its vote") {
		o.Vote = "n2"
	}
	if s.has("logs a panic") {
		_ = os.MkdirAll(filepath.Dir(s.log), 0o755)
		_ = os.WriteFile(s.log, []byte("panic: index out of range\n\ngoroutine 7 [running]:\n"), 0o644)
	}
	return o
}

func (s *failingLater) Do(_ context.Context, op workload.Op) history.Event {
	time.Sleep(time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	done, list := op.Invocation(0), s.lists[op.Key]
	done.Type = history.OK
	switch op.F.String() {
	case "read":
		done.Value = history.ListOf(list...)
	case "dequeue":
		if len(list) > 0 {
			done.Value, s.lists[op.Key] = list[0], list[1:]
		}
	case "generate", "take":
		done.Value = history.Int(len(list))
		fallthrough
	default:
		if !s.has("loses writes") {
			s.lists[op.Key] = append(list, op.Value)
		}
	}
	return done
}

func init() {
	workload.Register(workload.Definition{Name: "test-tickets", Operations: []workload.Operation{{Name: "take", Final: true}},
		Model: porcupine.Model{Init: func() any { return history.Int(0) }, Step: func(state, _, output any) (bool, any) {
			return output.(history.Output).Unknown || output.(history.Output).Value == state, state.(history.Int) + 1
		}}})
}

// progressLog keeps the last progress report.
type progressLog struct {
	Silent
	last Progress
}

func (o *progressLog) Progress(p Progress) { o.last = p }

// Catches a checker whose violation does not stop the run or reach the observer, and a correct run that is stopped.
func TestEveryCheckerStopsARun(t *testing.T) {
	for _, c := range []struct {
		workload, bug, checker string
		stop                   bool
		environment            string
	}{
		{"queue", "loses writes", checker.NameObjects, true, ""},
		{"unique-ids", "loses writes", checker.NameObjects, true, ""},
		{"test-tickets", "loses writes", checker.NameObjects, true, ""},
		{"test-tickets", "loses writes", checker.NameObjects, true, simulatedEnvironment},
		{"test-tickets", "loses writes", checker.NameObjects, false, ""},
		{"log", "changes its vote", checker.NameVotes, true, ""},
		{"log", "logs a panic", checker.NameProcesses, true, ""},
		{"queue", "", "", true, ""},
		{"test-tickets", "", "", true, simulatedEnvironment},
	} {
		t.Run(c.workload+" "+c.bug, func(t *testing.T) {
			o := Defaults()
			o.Nodes, o.Results, o.Rate, o.Duration, o.Keys = 1, t.TempDir(), 20, 20*time.Second, 2
			o.Workload, o.StopAtViolation, o.Environment = c.workload, c.stop, c.environment
			synctest.Test(t, func(t *testing.T) {
				observer := new(progressLog)
				system := &failingLater{Registers: inprocess.NewRegisters(), bug: c.bug, from: time.Now().Add(10 * time.Second),
					lists: map[string][]history.Value{}}
				done, err := Run(t.Context(), t.Context(), Setup{Options: o, System: system, Observer: observer,
					Start: func(_ context.Context, o cluster.Options) (cluster.Cluster, error) {
						system.log = filepath.Join(o.Dir, "nodes", "n1", "node.log")
						return inprocess.Cluster{}, nil
					}}, nil)
				require.NoError(t, err)
				require.Equal(t, c.stop && c.bug != "", observer.last.Now < 18*time.Second, observer.last.Now)
				require.Greater(t, observer.last.Judged, 10*time.Second)
				if !c.stop {
					require.NotNil(t, observer.last.Violation)
				}
				if c.bug == "" {
					require.Equal(t, record.Pass, done.Report.Verdict, done.Report.Reasons)
					return
				}
				require.Equal(t, record.Violation, done.Report.Verdict, done.Report.Reasons)
				require.Equal(t, c.checker, done.Report.Reasons[0].Checker)
			})
		})
	}
}

// Catches a run that is stopped by a violation that a later record excuses.
func TestRecheckNeedsAViolationTwice(t *testing.T) {
	var found []record.Reason
	r := recheck{virtual: true, prepare: func() checkTask { return func() []record.Reason { return found } }}
	verdicts := []record.Verdict{record.Violation, record.Inconclusive, record.Violation, record.Violation}
	for i, verdict := range verdicts {
		found = []record.Reason{{Verdict: verdict, Checker: checker.NameObjects}}
		require.Equal(t, i == 3, r.poll(time.Duration(i+1)*time.Minute, injecting()) != nil, i)
	}
}

func injecting(faults ...record.Injection) func() []record.Injection {
	return func() []record.Injection { return faults }
}

// A membership change can take many seconds to inject. Until it is recorded, the elections of the new voters look
// illegal. Catches a run that is stopped for that, and a real violation that later injections keep from stopping it.
func TestRecheckWaitsForTheRecordOfASlowInjection(t *testing.T) {
	for _, explained := range []bool{true, false} {
		found := []record.Reason{{Verdict: record.Violation, Checker: checker.NameVotes}}
		r := recheck{virtual: true, prepare: func() checkTask { return func() []record.Reason { return found } }}
		for minute := range time.Duration(5) {
			require.Nil(t, r.poll(minute*time.Minute, injecting(record.Injection{ID: 1})))
		}
		if explained {
			found = nil
		}
		require.Equal(t, explained, r.poll(time.Hour, injecting(record.Injection{ID: 2})) == nil)
	}
}

// Catches a tolerated anomaly that hides another one among those that a verdict only counts.
func TestOnlyToleratedAnomaliesAreIgnored(t *testing.T) {
	tolerated := []record.AnomalyKind{record.AnomalyWatchGap}
	var found record.Finding
	for range record.MaxReasons + 1 {
		found.Add(record.Anomaly{Kind: record.AnomalyWatchGap}, "skipped")
	}
	counts := func(r record.Reason) bool { return !hasOnly(r, tolerated) }
	require.False(t, slices.ContainsFunc(record.TimedReasons(record.Violation, found), counts))
	found.Add(record.Anomaly{Kind: record.AnomalyRevisions}, "went back")
	require.True(t, slices.ContainsFunc(record.TimedReasons(record.Violation, found), counts))
}

func TestASlowRecheckDoesNotDelayTheStopForMinutes(t *testing.T) {
	r := recheck{urgent: true}
	r.finish(8*time.Second, nil)
	require.Equal(t, 24*time.Second, r.next)
}

// A removable is a cluster that notes when its data is saved, and when it is removed.
type removable struct {
	inprocess.Cluster
	steps *[]string
}

func (c removable) Collect(_ context.Context, data bool) error {
	if data {
		*c.steps = append(*c.steps, "save the data")
	}
	return nil
}

func (c removable) Close(context.Context) error {
	*c.steps = append(*c.steps, "remove")
	return nil
}

// Catches a violation that waits for the removal of the cluster, and a pass that does not.
func TestAViolationIsReportedBeforeTheClusterIsRemoved(t *testing.T) {
	for bug, want := range map[string][]string{"loses writes": {"violation", "save the data", "remove"}, "": {"remove"}} {
		o := Defaults()
		o.Nodes, o.Results, o.Rate, o.Duration, o.Keys = 1, t.TempDir(), 20, 20*time.Second, 2
		o.Workload, o.StopAtViolation = "queue", true
		synctest.Test(t, func(t *testing.T) {
			var steps []string
			system := &failingLater{Registers: inprocess.NewRegisters(), bug: bug, from: time.Now().Add(10 * time.Second),
				lists: map[string][]history.Value{}}
			_, err := Run(t.Context(), t.Context(), Setup{Options: o, System: system,
				Proven: func(c Conclusion) { steps = append(steps, string(c.Report.Verdict)) },
				Start: func(context.Context, cluster.Options) (cluster.Cluster, error) {
					return removable{steps: &steps}, nil
				}}, nil)
			require.NoError(t, err)
			require.Equal(t, want, steps)
		})
	}
}

// overtimeLog keeps the purposes of a run's overtime, too.
type overtimeLog struct {
	progressLog
	purposes []string
}

func (o *overtimeLog) Progress(p Progress) {
	o.last = p
	o.purposes = append(o.purposes, p.Overtime)
}

// Catches a run that has failed, but goes on for minutes to test a fault that it lacks.
func TestAFailedRunTakesNoOvertime(t *testing.T) {
	impossible := nemesis.Fault{Name: "impossible", Class: nemesis.ClassNetwork,
		Do: func(context.Context, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			return nil, nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
		}}
	for _, c := range []struct {
		failsAt, endsBy time.Duration
		verdict         record.Verdict
	}{
		{10 * time.Second, 30 * time.Second, record.Violation},
		{35 * time.Second, 42 * time.Second, record.Violation},
		{time.Hour, 2 * time.Minute, record.Inconclusive},
	} {
		o := Defaults()
		o.Nodes, o.Results, o.Rate, o.Keys, o.Workload = 1, t.TempDir(), 20, 2, "test-tickets"
		o.Duration, o.Overtime = 20*time.Second, time.Minute
		synctest.Test(t, func(t *testing.T) {
			observer := new(overtimeLog)
			system := &failingLater{Registers: inprocess.NewRegisters(), bug: "loses writes", from: time.Now().Add(c.failsAt),
				lists: map[string][]history.Value{}}
			done, err := Run(t.Context(), t.Context(), Setup{Options: o, System: system, Observer: observer,
				Faults: []nemesis.Fault{impossible},
				Start:  func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }}, nil)
			require.NoError(t, err)
			require.Equal(t, c.verdict, done.Report.Verdict, done.Report.Reasons)
			require.Less(t, observer.last.Now, c.endsBy)
			require.Greater(t, observer.last.Now, o.Duration)
			require.Equal(t, c.failsAt > o.Duration, slices.Contains(observer.purposes, "for untested faults"))
			require.Equal(t, c.failsAt == 35*time.Second, observer.last.Stopping)
		})
	}
}
