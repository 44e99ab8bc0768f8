package runner

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"coup/cluster"
	"coup/internal/namespace"
	"coup/systems"
)

// IsolateKeys gives the run a unique key prefix if it attaches to existing nodes. Otherwise values from earlier runs
// would look like values that no client wrote. If the nodes may have the user's data, the prefix is a namespace.
func (s *Setup) IsolateKeys(now time.Time) {
	if t := traits(s.System); t.Endpoints() != nil || t.Preexisting() {
		s.Options.KeyPrefix = namespace.NewPrefix()
	} else if t.Attached != nil {
		s.Options.KeyPrefix = "k" + strconv.FormatInt(now.UnixMilli(), 36) + "-"
	} else if namespace.Of(s.Options.KeyPrefix) != "" { // a replay, on nodes that coup starts
		s.Options.KeyPrefix = ""
	}
}

// A namespaceRemover is a system that can remove the data of a run from nodes that outlive it.
type namespaceRemover interface {
	RemoveNamespace(context.Context, systems.Settings, []cluster.Node) error
}

// removeBound is how long the removal of a namespace may take.
const removeBound = 20 * time.Second

// removeNamespace removes what the run has written to nodes that were already running, also after an interrupt.
// Endpoints do that when their cluster is closed, and a soak keeps its data so that it can be resumed.
func (r *running) removeNamespace(killCtx context.Context) {
	system, removes := r.System.(namespaceRemover)
	name := namespace.Of(r.Options.KeyPrefix)
	if !removes || name == "" || r.connection == nil || r.System.Traits().Endpoints() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(killCtx, removeBound)
	defer cancel()
	begun := time.Now()
	if err := system.RemoveNamespace(ctx, r.Options.Settings(), r.cluster.Nodes()); err != nil {
		r.Observer.Step(Step{Name: "remove the run's data", State: StepFailed, Took: time.Since(begun),
			Detail: fmt.Sprintf("the schema or the keys named %s remain: %v", name, err)})
	}
}
