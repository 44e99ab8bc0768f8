package nemesis

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"coup/cluster"
)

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
	observe := journalOf(ctx).observing(id)
	state, err := m.Cluster.(interface {
		Process(ctx context.Context, node string) (cluster.ProcessState, error)
	}).Process(ctx, id)
	if err == nil {
		observe(state)
	}
	return state, err
}

// EndProcess calls end, which terminates the process of a running node, and records that in the journal.
func (m Executor) EndProcess(ctx context.Context, kind ActionKind, id string,
	end func(context.Context, string) error) error {
	entry := BeginAction(ctx, kind, id)
	if err := end(ctx, id); err != nil || entry == nil {
		return err
	}
	states, err := m.States(ctx, []string{id})
	entry.ProveState(states, cmp.Or(err, InExactState("dead")(id, states[id].State)))
	return nil
}

// States returns the states of the nodes' processes.
func (m Executor) States(ctx context.Context, nodes []string) (map[string]cluster.ProcessState, error) {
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
	return m.StatesWithin(ctx, ProofTime, nodes, InExactState(want))
}

// InExactState returns a check for statesWithin that accepts only the state want.
func InExactState(want string) func(id, state string) error {
	return func(id, state string) error {
		if state != want {
			return fmt.Errorf("%s should be %s, but is %s", id, want, state)
		}
		return nil
	}
}

// StatesWithin waits up to bound until right accepts the state of every process.
func (m Executor) StatesWithin(ctx context.Context, bound time.Duration, nodes []string,
	right func(id, state string) error) (all map[string]cluster.ProcessState, err error) {
	err = m.ProveWithin(ctx, bound, func(ctx context.Context) error {
		var failure error
		if all, failure = m.States(ctx, nodes); failure != nil {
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
	return m.StatesWithin(ctx, bound, nodes, InExactState(want))
}
