package runner

import (
	"context"
	"fmt"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/format"
)

// Simulation is a World with its own cluster and clock. It sees into its nodes, so it finds
// violations that no client could see.
type Simulation interface {
	World
	Cluster() cluster.Cluster
	// Settle ends all troubles for good, and checks that the nodes then make progress. Failure
	// returns what they fail in.
	Settle() error
	// Failure is the first broken promise; nil if there is none. The World has ended then.
	Failure() *Failure
	// Close ends the World.
	Close()
}

// Failure is a promise that a node broke in a Simulation.
type Failure struct {
	// "I1" to "I16", "L1" to "L4", "stale" for a stale read, "orders" for a node that does not do what it says, "space"
	// for one that keeps what it is to drop, or another name
	Check string
	Text  string        // a sentence
	At    time.Duration // since the run began
}

// The checkers that report the failures of a Simulation.
const (
	NameInvariants = "invariants"
	NameLiveness   = "liveness"
)

// reason returns the verdict of a failure: unavailable if the cluster did not make progress,
// otherwise violation.
func (f Failure) reason() checker.Reason {
	r := checker.Reason{
		Verdict: checker.Violation, Checker: NameInvariants, Rule: f.Check, At: f.At,
		Text: fmt.Sprintf("%s does not hold at %.3f s: %s", f.Check, f.At.Seconds(), sentence(f.Text)),
	}
	switch {
	case strings.HasPrefix(f.Check, "L"):
		r.Checker = NameLiveness
		if f.Check == "L1" || f.Check == "L2" {
			r.Verdict = checker.Unavailable
		}
	case !strings.HasPrefix(f.Check, "I") && f.Check != "stale" && f.Check != "orders" && f.Check != "space":
		r.Checker = NameProcesses
	}
	return r
}

func sentence(text string) string { return strings.TrimSuffix(text, ".") + "." }

// settle replaces waiting for quiet: troubles would go on otherwise, and a Simulation sees more
// than its nodes report.
func (l *loop) settle(s Simulation) bool {
	begun := l.begin("settle")
	err := s.Settle()
	if err == nil && s.Failure() == nil {
		l.done("settle", "all nodes converged", begun)
		return true
	}
	l.failed("settle", "", begun)
	if s.Failure() == nil {
		l.problem("The world did not settle: %v.", err)
	}
	return false
}

// simulate runs the loop in the Simulation of the setup.
func (r *running) simulate(ctx, killCtx context.Context) {
	step := "start " + format.Of(r.Options.Nodes, "node")
	begun := time.Now()
	r.Observer.Step(Step{Name: step, State: StepBegan})
	world, err := r.Simulate(r.Run.Dir())
	if err != nil {
		r.Observer.Step(Step{Name: step, Detail: "failed", State: StepFailed, Took: time.Since(begun)})
		r.problem("The world could not be made: %v.", err)
		return
	}
	r.Observer.Step(Step{Name: step, State: StepDone, Took: time.Since(begun)})
	r.cluster = world.Cluster()
	r.world = world
	if !r.fit() {
		return
	}
	l := newLoop(world, r.Options, names(r.cluster), r.Faults, r, r.Observer)
	l.stop, l.kill = ctx, killCtx
	l.run()
	r.note(l)
}

func names(c cluster.Cluster) (names []string) {
	for _, node := range c.Nodes() {
		names = append(names, node.ID)
	}
	return names
}
