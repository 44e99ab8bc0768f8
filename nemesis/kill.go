package nemesis

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"coup/cluster"
)

var (
	Killing = ending("send SIGKILL to", "killed", ToKill, killTargets, "process", "kill")
	// rebooting reboots the machines of the targets.
	rebooting = ending("simulate a power loss by rebooting the machines of", "restarted", toAdminister, rebootTargets)
)

// killLeader injects [KillLeader].
func killLeader(ctx context.Context, s *Scene) (Installed, Outcome) {
	targets := theLeader(s)
	if err := Killing.claim(s.View, targets); err != nil {
		return nil, Skipped(err)
	}
	d, after, err := KillNodes(ctx, s.Cluster, targets)
	return d.installed(after, err)
}

func killTargets(ctx context.Context, c cluster.Cluster, targets []string) (Installed, Outcome) {
	d, after, err := KillNodes(ctx, c, targets)
	return d.installed(after, err)
}

func rebootTargets(ctx context.Context, c cluster.Cluster, targets []string) (Installed, Outcome) {
	d, after, err := endNodes(ctx, c, targets, c.(cluster.Rebooter).Reboot)
	return d.installed(after, err)
}

// ending returns an Action that terminates processes with hit. Healing restarts them.
func ending(does, did string, use Ability, hit func(context.Context, cluster.Cluster, []string) (Installed, Outcome),
	groups ...string) Action {
	return Action{
		does: does, did: did, Hit: hit,
		Fault: Fault{Class: ClassProcess, Groups: groups, Proof: killProof, Halts: true, Uses: []Ability{use}},
	}
}

// KillNodes kills nodes and verifies that they are dead. Healing the first result restarts them.
func KillNodes(ctx context.Context, c cluster.Cluster, nodes []string) (*dead, map[string]cluster.ProcessState, error) {
	return endNodes(ctx, c, nodes, c.(cluster.Killer).Kill)
}

// ensureDead kills a node that may have exited by itself. Such a node loses its unsynced data too.
func ensureDead(ctx context.Context, c cluster.Killer, id string) error {
	if err := c.Kill(ctx, id); !errors.Is(err, os.ErrProcessDone) || cluster.IsLossError(err) {
		return err
	}
	return nil
}

// endNodes terminates nodes by calling end, and verifies that they are dead.
func endNodes(ctx context.Context, c cluster.Cluster, nodes []string, end func(context.Context, string) error) (*dead,
	map[string]cluster.ProcessState, error) {
	m := Executor{c}
	before, err := m.states(ctx, nodes)
	d := &dead{Executor: m, targets: nodes, before: before}
	if err == nil {
		var mu sync.Mutex
		err = m.Each(nodes, func(id string) error {
			err := end(ctx, id)
			if _, refused := errors.AsType[*cluster.RefusedError](err); refused {
				mu.Lock()
				defer mu.Unlock()
				d.refused++
				delete(d.before, id) // its process stays the same
				return err
			}
			if err == nil || cluster.IsLossError(err) {
				return err
			}
			if state, unknown := m.Process(ctx, id); unknown == nil && state.State == "dead" {
				return nil // it exited by itself just before
			}
			return err
		})
	}
	if err != nil {
		return d, nil, err
	}
	after, err := m.InState(ctx, nodes, "dead")
	return d, after, err
}

// dead is an active fault that has terminated some nodes.
type dead struct {
	Executor
	targets []string
	before  map[string]cluster.ProcessState
	refused int // the number of targets that the cluster refused to terminate
}

// installed returns the result of the injection, given that of endNodes. It was skipped if every target was refused.
func (d *dead) installed(after map[string]cluster.ProcessState, err error) (Installed, Outcome) {
	if err != nil && d.refused == len(d.targets) {
		return nil, Skipped(err)
	}
	return d, Outcome{Result: ResultInstalled, Targets: d.targets, Processes: after}.Unless(err)
}

// Heal implements Installed. It restarts the nodes and verifies that each has a new PID. Permanently lost nodes are
// exempt.
func (d *dead) Heal(ctx context.Context) Outcome {
	ctx, cancel := d.Healing(ctx)
	defer cancel()
	outcome := Outcome{Result: ResultHealed, Targets: d.targets}
	err := d.Each(d.targets, func(id string) error { return d.Revive(ctx, id) })
	if err == nil {
		lost := func(id string) bool { return cluster.IsLost(d.Cluster, id) }
		outcome.Processes, err = d.InState(ctx, slices.DeleteFunc(slices.Clone(d.targets), lost), "running")
	}
	for id, now := range outcome.Processes {
		if before, known := d.before[id]; err == nil && known && before.State != "dead" && now.PID == before.PID {
			err = fmt.Errorf("%s still has pid %d: it was never killed", id, now.PID)
		}
	}
	return outcome.Unless(err)
}

// Revive starts a node if it is dead and not permanently lost. It is not an error if the attempt reveals that the node
// is lost.
func (m Executor) Revive(ctx context.Context, id string) error {
	state, err := m.Process(ctx, id)
	if err != nil || state.State != "dead" || cluster.IsLost(m.Cluster, id) {
		return err
	}
	if err = m.Cluster.(cluster.Killer).Restart(ctx, id); cluster.IsLost(m.Cluster, id) {
		return nil
	}
	return err
}

// Process returns the state of a node's process.
func (m Executor) Process(ctx context.Context, id string) (cluster.ProcessState, error) {
	return m.Cluster.(interface {
		Process(ctx context.Context, node string) (cluster.ProcessState, error)
	}).Process(ctx, id)
}

func (m Executor) states(ctx context.Context, nodes []string) (map[string]cluster.ProcessState, error) {
	var mu sync.Mutex
	all := make(map[string]cluster.ProcessState, len(nodes))
	err := m.Each(nodes, func(id string) error {
		state, err := m.Process(ctx, id)
		mu.Lock()
		defer mu.Unlock()
		all[id] = state
		return err
	})
	return all, err
}

// InState waits up to ProofTime until all of the nodes' processes are in the state want. It returns the last states
// that it saw.
func (m Executor) InState(ctx context.Context, nodes []string, want string) (map[string]cluster.ProcessState, error) {
	return m.statesWithin(ctx, ProofTime, nodes, is(want))
}

// is returns a check for statesWithin that accepts only the state want.
func is(want string) func(id, state string) error {
	return func(id, state string) error {
		if state != want {
			return fmt.Errorf("%s should be %s, but is %s", id, want, state)
		}
		return nil
	}
}

// statesWithin waits up to bound until right accepts the state of every process.
func (m Executor) statesWithin(ctx context.Context, bound time.Duration, nodes []string,
	right func(id, state string) error) (all map[string]cluster.ProcessState, err error) {
	err = m.ProveWithin(ctx, bound, func(ctx context.Context) error {
		var failure error
		if all, failure = m.states(ctx, nodes); failure != nil {
			return failure
		}
		for _, id := range nodes {
			if failure = right(id, all[id].State); failure != nil {
				return failure
			}
		}
		return nil
	})
	return all, err
}

// InStateWithin is like InState, with bound as the timeout.
func (m Executor) InStateWithin(ctx context.Context, bound time.Duration, nodes []string,
	want string) (map[string]cluster.ProcessState, error) {
	return m.statesWithin(ctx, bound, nodes, is(want))
}

// Include makes Heal also restart nodes that were killed later.
func (d *dead) Include(nodes []string) {
	d.targets = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.targets, nodes))))
}
