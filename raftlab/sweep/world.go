package sweep

import (
	"bufio"
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"coup/internal/run/runner"
	"coup/raftlab/sim"
	"coup/raftnode/actionlog"
)

// World adapts a simulated cluster to runner.Simulation.
type World struct{ *sim.World }

// newSimulatedWorld returns the simulated cluster for a run. If unchecked is true, the invariant checker is disabled.
// If actions is not nil, it receives the action log.
func newSimulatedWorld(o runner.Options, unchecked bool, actions func(actionlog.Action)) (World, error) {
	return newWorld(o, unchecked, actions, nil)
}

// Simulator returns the runner.Setup.Simulate for a run. Call closeLog after the run, to complete its action log.
func Simulator(o runner.Options) (simulate func(dir string) (runner.Simulation, error), closeLog func() error) {
	logged := func() error { return nil }
	simulate = func(dir string) (runner.Simulation, error) {
		if !o.ActionLog {
			return newSimulatedWorld(o, false, nil)
		}
		file, err := os.Create(filepath.Join(dir, "actions.ndjson"))
		if err != nil {
			return nil, err
		}
		buffer := bufio.NewWriterSize(file, 1<<20)
		lines, failed := actionlog.NewWriter(buffer), error(nil)
		logged = func() error { return errors.Join(failed, buffer.Flush(), file.Close()) }
		return newSimulatedWorld(o, false, func(a actionlog.Action) { failed = cmp.Or(failed, lines.Write(a)) })
	}
	return simulate, func() error { return logged() }
}

func newWorld(o runner.Options, unchecked bool, actions func(actionlog.Action), script *sim.Script) (World, error) {
	w, err := sim.New(sim.Options{
		Seed: o.Seed, Like: o.Like, Workload: o.Workload, Nodes: o.Nodes, OpTimeout: o.OpTimeout, Trouble: o.Trouble,
		Store: o.Store, Unchecked: unchecked, Actions: actions, Script: script,
	})
	return World{w}, err
}

// Failure implements runner.Simulation.
func (w World) Failure() *runner.Failure {
	var failure *sim.Failure
	if !errors.As(w.Err(), &failure) {
		return nil
	}
	return &runner.Failure{Check: failure.Check, Text: failure.Text, At: failure.At}
}

var _ runner.Simulation = World{}
