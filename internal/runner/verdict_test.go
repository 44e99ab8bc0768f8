package runner

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// Catches a verdict that ignores something that the run observed, recorded or was notified of.
func TestTheVerdictIsOfWhatHappened(t *testing.T) {
	for name, c := range map[string]struct {
		happen func(w *fakeSimulation, interrupt func()) // called at 10 s
		want   checker.Verdict
	}{
		"nothing": {func(*fakeSimulation, func()) {}, checker.Pass},
		"a broken invariant": {func(w *fakeSimulation, _ func()) {
			w.failure, w.ended = &Failure{Check: "I7", Text: "n1 voted twice", At: w.now}, true
		}, checker.Violation},
		"what was written is lost": {func(w *fakeSimulation, _ func()) { w.forget = true }, checker.Violation},
		"a world that is broken": {func(w *fakeSimulation, _ func()) { w.unsettled = errors.New("no such node") },
			checker.Harness},
		"nothing works any more": {func(w *fakeSimulation, _ func()) { w.refuse = func(int) bool { return true } },
			checker.Unavailable},
		"an interrupt": {func(_ *fakeSimulation, interrupt func()) { interrupt() }, checker.Inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			w := &fakeSimulation{fakeWorld: newFakeWorld()}
			w.at(10*time.Second, func() { c.happen(w, interrupt) })
			o := testOptions()
			o.Results = t.TempDir()
			done, err := Run(ctx, t.Context(), Setup{
				Options: o, Faults: []nemesis.Fault{(&fakeFault{name: "stop", world: w.fakeWorld}).fault()}, Observer: unwatched{},
				Simulate: func(string) (Simulation, error) { return w, nil },
			})
			require.NoError(t, err)
			require.NoError(t, done.Unwritten)
			require.Equal(t, c.want, done.Report.Verdict, "%v", done.Report.Reasons)
		})
	}
}

// In this world, clients get responses from a node that the nemesis sees as dead. Catches a run that trusts the
// nemesis.
func TestAFaultIsInForceForClientsToo(t *testing.T) {
	faults, err := nemesis.Parse("kill-leader")
	require.NoError(t, err)
	trial := Trial{Options: testOptions(), Faults: faults, World: &fakeSimulation{fakeWorld: newFakeWorld()}}
	report := trial.Judge(t.Context(), trial.Play(t.Context()))
	require.Equal(t, checker.Harness, report.Verdict, "%v", report.Reasons)
	require.Regexp(t, "n1 responded at .* although kill-leader had stopped it", report.Reasons[0].Text)
}

// forgetful is a system in which every register is absent, whatever was written.
type forgetful struct{ *registers }

func (f forgetful) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return f, nil
}

func (f forgetful) Client() workload.Client {
	return clientFunc(func(ctx context.Context, op workload.Op) history.Event {
		done := f.Do(ctx, op)
		if op.F == history.Read {
			done.Value = nil
		}
		return done
	})
}

// crashing is a cluster whose only node has exited on its own.
type crashing struct {
	lone
	said string // logged instead of a panic
}

func (c crashing) Unexpected() []cluster.Death {
	said := cmp.Or(c.said, "panic: index out of range")
	return []cluster.Death{{Node: "n1", Exit: "exit status 2", Log: []string{said}}}
}

// Catches an unknown node argument that is blamed on the suite or the system, and a crash that is blamed on the user.
func TestANodeThatRefusesItsArguments(t *testing.T) {
	for said, mistake := range map[string]bool{
		"unknown flag: --electoin-timeout":       true,
		"panic: --electoin-timeout of a nil map": false,
		"listen: address already in use":         false,
	} {
		o := ofASecond(t)
		o.NodeFlags = []string{"--trace", "--electoin-timeout=3s"}
		done, err := Run(t.Context(), t.Context(), Setup{
			Options: o, System: &registers{held: map[string]history.Value{}}, Observer: unwatched{},
			Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return crashing{said: said}, nil },
		})
		if !mistake {
			require.NoError(t, err)
			require.Contains(t, done.Report.Reasons[0].Text, said)
			continue
		}
		var refused *NodeFlagError
		require.ErrorAs(t, err, &refused)
		require.Equal(t, "--node-flag=--electoin-timeout=3s: n1 does not start with this flag: "+said, err.Error())
	}
}

// described is a system whose start command comes from the user's file.
type described struct{ *registers }

func (described) Arguments() []string { return []string{"./server", "--nonsense=3", "-v"} }

// Catches a mistake in a system file that is blamed on the suite, and a machine problem that is blamed on the file.
func TestANodeThatRefusesTheArgumentsOfItsFile(t *testing.T) {
	for said, mistake := range map[string]bool{
		"unknown flag: --nonsense":                  true,
		"flag provided but not defined: -nonsense":  true,
		"error: unexpected argument '--nonsense=3'": true,
		"no nonsense was found":                     false,
		"--nonsense: no space left on device":       false,
	} {
		done, err := Run(t.Context(), t.Context(), Setup{
			Options: ofASecond(t), System: described{&registers{held: map[string]history.Value{}}}, Observer: unwatched{},
			Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return crashing{said: said}, nil },
		})
		if mistake {
			require.EqualError(t, err, "start in the system file: --nonsense=3: n1 does not start with this flag: "+said)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, checker.Harness, done.Report.Verdict)
	}
}

// ofASecond returns the options for a one-second run on an in-process node.
func ofASecond(t *testing.T) Options {
	o := Defaults()
	o.Nodes, o.Duration, o.Results = 1, time.Second, t.TempDir()
	o.Rate, o.WarmUp, o.Overtime = 2000, 0, time.Second // enough for the slowest machine
	return o
}

// Catches a run that passes although a node crashed.
func TestACrashIsInTheVerdict(t *testing.T) {
	done, err := Run(t.Context(), t.Context(), Setup{
		Options: ofASecond(t), System: &registers{held: map[string]history.Value{}}, Observer: unwatched{},
		Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return crashing{}, nil },
	})
	require.NoError(t, err)
	require.Equal(t, checker.Violation, done.Report.Verdict, "%v", done.Report.Reasons)
	require.Contains(t, done.Report.Reasons[0].Text, "n1 exited unexpectedly")
}

// Catches a soak that passes although it was interrupted or one of its windows failed, and one that continues after
// that.
func TestTheVerdictOfASoak(t *testing.T) {
	sound := func() *registers { return &registers{held: map[string]history.Value{}} }
	for name, c := range map[string]struct {
		cluster   cluster.Cluster
		system    systems.System
		duration  time.Duration
		interrupt bool // after the first window
		want      checker.Verdict
	}{
		"to its end":       {lone{}, sound(), time.Second, false, checker.Pass},
		"interrupted":      {lone{}, sound(), time.Hour, true, checker.Inconclusive},
		"a broken promise": {lone{}, forgetful{sound()}, time.Hour, false, checker.Violation},
		"a crash":          {crashing{}, sound(), time.Hour, false, checker.Violation},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			o := ofASecond(t)
			o.Duration = c.duration
			report, err := Soak{
				Setup: Setup{
					Options: o, System: c.system, Observer: unwatched{},
					Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return c.cluster, nil },
				},
				Window: time.Second,
				Told: func(w SoakWindow) {
					if c.interrupt || w.Number > 1 { // no case should reach a second window
						interrupt()
					}
				},
			}.Run(ctx, t.Context())
			require.NoError(t, err)
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			require.Len(t, report.Windows, 1)
		})
	}
}
