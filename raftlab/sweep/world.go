package sweep

import (
	"errors"

	"coup/internal/runner"
	"coup/raftlab/sim"
	"coup/raftnode/actionlog"
)

// World adapts a simulated cluster to runner.Simulation.
type World struct{ *sim.World }

// NewWorld returns the simulated cluster for a run. If unchecked is true, the invariant checker is disabled. If actions
// is not nil, it receives the action log.
func NewWorld(o runner.Options, unchecked bool, actions func(actionlog.Action)) (World, error) {
	return newWorld(o, unchecked, actions, nil)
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
