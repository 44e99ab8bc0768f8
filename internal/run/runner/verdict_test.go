package runner

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems/inprocess"
)

// Catches a verdict that ignores something that the run observed, recorded or was notified of.
func TestTheVerdictReflectsTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		happen func(w *fakeSimulation, interrupt func()) // called at 10 s
		want   record.Verdict
	}{
		"nothing": {func(*fakeSimulation, func()) {}, record.Pass},
		"a broken invariant": {func(w *fakeSimulation, _ func()) {
			w.failure, w.ended = &Failure{Check: "I7", Text: "n1 voted twice", At: w.now}, true
		}, record.Violation},
		"what was written is lost": {func(w *fakeSimulation, _ func()) { w.forget = true }, record.Violation},
		"a world that is broken": {func(w *fakeSimulation, _ func()) { w.unsettled = errors.New("no such node") },
			record.Harness},
		"nothing works any more": {func(w *fakeSimulation, _ func()) { w.refuse = func(int) bool { return true } },
			record.Unavailable},
		"an interrupt": {func(_ *fakeSimulation, interrupt func()) { interrupt() }, record.Inconclusive},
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
				Options: o, Faults: []nemesis.Fault{(&fakeFault{name: "stop", world: w.fakeWorld}).fault()}, Observer: Silent{},
				Simulate: func(string) (Simulation, error) { return w, nil },
			}, nil)
			require.NoError(t, err)
			require.NoError(t, done.Unwritten)
			require.Equal(t, c.want, done.Report.Verdict, "%v", done.Report.Reasons)
		})
	}
}

// In this world, clients get responses from a node that the nemesis sees as dead. Catches a run that trusts the
// nemesis.
func TestClientsContradictAFalseProof(t *testing.T) {
	faults, err := catalogue.Parse("kill-leader")
	require.NoError(t, err)
	trial := Trial{Options: testOptions(), Faults: faults, World: &fakeSimulation{fakeWorld: newFakeWorld()}}
	report := trial.Judge(t.Context(), trial.Play(t.Context()))
	require.Equal(t, record.Harness, report.Verdict, "%v", report.Reasons)
	require.Regexp(t, "n1 responded at .* although kill-leader had stopped it", report.Reasons[0].Text)
}

// crashing is a cluster whose only node has exited on its own.
type crashing struct {
	inprocess.Cluster
	response string // logged instead of a panic
}

func (c crashing) Unexpected() []cluster.Death {
	response := cmp.Or(c.response, "panic: index out of range")
	return []cluster.Death{{Node: "n1", Exit: "exit status 2", Log: []string{response}}}
}

// Catches an unknown node argument that is blamed on the suite or the system, and a crash that is blamed on the user.
func TestANodeThatRefusesItsArguments(t *testing.T) {
	for response, mistake := range map[string]bool{
		"unknown flag: --electoin-timeout":       true,
		"panic: --electoin-timeout of a nil map": false,
		"listen: address already in use":         false,
	} {
		o := oneSecondOptions(t)
		o.NodeFlags = []string{"--trace", "--electoin-timeout=3s"}
		done, err := Run(t.Context(), t.Context(), Setup{
			Options: o, System: inprocess.NewRegisters(), Observer: Silent{},
			Start: func(context.Context, cluster.Options) (cluster.Cluster, error) {
				return crashing{response: response}, nil
			},
		}, nil)
		if !mistake {
			require.NoError(t, err)
			require.Contains(t, done.Report.Reasons[0].Text, response)
			continue
		}
		var refused *NodeFlagError
		require.ErrorAs(t, err, &refused)
		require.Equal(t, "--node-flag=--electoin-timeout=3s: n1 does not start with this flag: "+response, err.Error())
	}
}

// described is a system whose start command comes from the user's file.
type described struct{ *inprocess.Registers }

func (described) Arguments() []string { return []string{"./server", "--nonsense=3", "-v"} }

// Catches a mistake in a system file that is blamed on the suite, and a machine problem that is blamed on the file.
func TestANodeThatRefusesTheArgumentsOfItsFile(t *testing.T) {
	for response, mistake := range map[string]bool{
		"unknown flag: --nonsense":                  true,
		"flag provided but not defined: -nonsense":  true,
		"error: unexpected argument '--nonsense=3'": true,
		"no nonsense was found":                     false,
		"--nonsense: no space left on device":       false,
	} {
		done, err := Run(t.Context(), t.Context(), Setup{
			Options: oneSecondOptions(t), System: described{inprocess.NewRegisters()}, Observer: Silent{},
			Start: func(context.Context, cluster.Options) (cluster.Cluster, error) {
				return crashing{response: response}, nil
			},
		}, nil)
		if mistake {
			require.EqualError(t, err, "start in the system file: --nonsense=3: n1 does not start with this flag: "+response)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, record.Harness, done.Report.Verdict)
	}
}

// oneSecondOptions returns the options for a one-second run on an in-process node.
func oneSecondOptions(t *testing.T) Options {
	o := Defaults()
	o.Nodes, o.Duration, o.Results = 1, time.Second, t.TempDir()
	o.Rate, o.WarmUp, o.Overtime = 2000, 0, time.Second // enough for the slowest machine
	return o
}

// Catches a run that passes although a node crashed.
func TestACrashIsInTheVerdict(t *testing.T) {
	done, err := Run(t.Context(), t.Context(), Setup{
		Options: oneSecondOptions(t), System: inprocess.NewRegisters(), Observer: Silent{},
		Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return crashing{}, nil },
	}, nil)
	require.NoError(t, err)
	require.Equal(t, record.Violation, done.Report.Verdict, "%v", done.Report.Reasons)
	require.Contains(t, done.Report.Reasons[0].Text, "n1 exited unexpectedly")
}
