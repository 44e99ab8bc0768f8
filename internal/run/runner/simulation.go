package runner

import (
	"context"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/format"
	"coup/internal/judge"
)

// A Simulation is a World with its own cluster and virtual clock. It can inspect its nodes' internal state, so it finds
// violations that no client could observe.
type Simulation interface {
	World
	Cluster() cluster.Cluster
	// Settle stops all background faults permanently, and checks that the nodes then make progress. If they do not,
	// Failure describes why.
	Settle() error
	// Failure returns the first violated guarantee, or nil. A failure ends the World.
	Failure() *Failure
	// Close ends the World.
	Close()
}

// A Failure is a guarantee that a node violated in a Simulation.
type Failure struct {
	// Check names the violated check: an invariant from "I1" to "I16", a liveness property from "L1" to "L4", "stale"
	// for a stale read, "orders" for a node whose actions do not match what it reports, "space" for a node that keeps
	// data that it should discard, or another name.
	Check string
	Text  string        // a sentence
	At    time.Duration // since the run began
}

func (f Failure) reason() record.Reason { return judge.SimulatorCheck(f.Check, f.Text, f.At) }

// settle replaces the wait for health.CatchUp in a Simulation, because the background faults must be stopped, and
// because a Simulation can check more than its nodes report.
func (l *loop) settle(s Simulation) bool {
	begun := l.begin("settle")
	err := s.Settle()
	if err == nil && s.Failure() == nil {
		l.done("settle", "all nodes converged", begun)
		return true
	}
	l.failed("settle", "", begun)
	if s.Failure() == nil {
		l.problem("The simulation did not settle: %v.", err)
	}
	return false
}

// startSimulation creates the Simulation of the setup and its loop, or returns nil.
func (r *running) startSimulation(ctx, killCtx context.Context) *loop {
	step := "start " + format.Of(r.Options.Nodes, "node")
	begun := time.Now()
	r.Observer.Step(Step{Name: step, State: StepBegan})
	world, err := r.Simulate(r.Run.Dir())
	if err != nil {
		r.Observer.Step(Step{Name: step, Detail: "failed", State: StepFailed, Took: time.Since(begun)})
		r.problem("The simulation could not be created: %v.", err)
		return nil
	}
	r.Observer.Step(Step{Name: step, State: StepDone, Took: time.Since(begun)})
	r.cluster = world.Cluster()
	r.world = world
	if !r.fit() {
		return nil
	}
	faults := r.Options.scriptsOn(r.cluster, r.Faults, nil)
	l := newLoop(world, r.Options, subject{nodes: names(r.cluster)}, faults, r, r.Observer)
	l.stop, l.kill = ctx, killCtx
	r.stopLater(l.live.watch(r.Run, true))
	return l
}

func names(c cluster.Cluster) (names []string) {
	for _, node := range c.Nodes() {
		names = append(names, node.ID)
	}
	return names
}
