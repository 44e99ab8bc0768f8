package maintenance

import (
	"context"
	"sync"
	"time"

	"coup/nemesis"
)

// A Tracker is a View that remembers what faults have learned about the maintenance operations of a cluster.
type Tracker interface {
	// MaintenanceState returns the same value for all faults of a cluster, or nil.
	MaintenanceState() *State
}

// State holds what faults have learned about the maintenance operations of one cluster. It is safe for
// concurrent use.
type State struct {
	// OutageLimit is how long an operation that has stopped working is retried.
	OutageLimit time.Duration
	// NewLogLines returns the lines that a node has logged since the previous call for it. It may be nil.
	NewLogLines func(ctx context.Context, node string) []string

	mu         sync.Mutex
	operations map[string]operationState
}

// operationState is what is known about one operation.
type operationState struct {
	effect  string          // its observed effect; empty if none was seen
	probes  int             // how often its calls succeeded without one
	routine map[string]bool // the activity of plain load
	proof   effectProof     // the latest one, even if the effect has vanished since
	probed  time.Time       // when coup last looked for the effect
	// lag is the time from the end of a call to its background work, or 0. lagKnown means that coup has waited for that.
	lag      time.Duration
	lagKnown bool

	worked      bool // a call has succeeded
	onFollowers bool // one has succeeded on a follower, so no follower needs to refuse it
	throttled   bool // a probe's call was refused just after one had succeeded
	abandoned   bool // retries have failed for the whole outage limit
}

func maintenanceStateOf(v nemesis.View) *State {
	if t, tracks := v.(Tracker); tracks && t.MaintenanceState() != nil {
		return t.MaintenanceState()
	}
	return new(State)
}

// known returns what is known about the operation.
func (r *Caller) known() operationState {
	r.state.mu.Lock()
	defer r.state.mu.Unlock()
	o := r.state.operations[r.Name]
	if c, sees := r.scene.Cluster.(interface{ MaintenanceEffect(string) string }); sees && o.effect == "" {
		o.effect = c.MaintenanceEffect(r.Name) // an environment without files and logs may have other evidence
	}
	return o
}

// learn changes what is known about the operation.
func (r *Caller) learn(change func(*operationState)) {
	r.state.mu.Lock()
	defer r.state.mu.Unlock()
	if r.state.operations == nil {
		r.state.operations = map[string]operationState{}
	}
	o := r.state.operations[r.Name]
	change(&o)
	r.state.operations[r.Name] = o
}
