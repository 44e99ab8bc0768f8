package nemesis

import (
	"context"
	"errors"
	"time"
)

// combinedRest is the time between two maintenance calls, which are to overlap the actions of other actors.
const combinedRest = 40 * time.Millisecond

// A roundMaintenance is an action that repeats a maintenance operation.
type roundMaintenance struct {
	*maintainer
	action   *RoundAction
	stop     func()          // ends the repetition
	returned context.Context // is done once the last call has returned, at the time end
	end      time.Duration
}

// startMaintenance repeats an operation on a node, or wherever it can run.
func (r *round) startMaintenance(ctx context.Context, actor string, s *Scene, operation *Maintenance,
	node string) *roundMaintenance {
	at, rest := []string{node}, combinedRest
	if operation.On != "" {
		at = append(at, Without(r.nodes, node)...)
	}
	if operation.On == RoleLeader { // it may start an election each time
		rest = maintenanceRest
	}
	returned, done := context.WithCancel(context.Background())
	m := &roundMaintenance{maintainer: operation.begin(ctx, s), action: r.begin(actor, CombinationFault, node),
		returned: returned}
	m.action.Operation = operation.Name
	m.stop, r.maintenance = m.repeat(func() []string { return at }, rest), append(r.maintenance, m)
	go func() {
		defer done()
		m.running.Wait()
		m.end = r.now()
	}()
	return m
}

// endMaintenance returns all calls that have returned. Once the cluster is healed, it waits for the others.
func (r *round) endMaintenance(ctx context.Context, healed bool) (all []MaintenanceCall) {
	for _, m := range r.maintenance {
		install, heal := &m.action.Install, &m.action.Heal
		if m.stop(); healed {
			unwatch := context.AfterFunc(ctx, m.abandon)
			<-m.returned.Done()
			unwatch()
			m.abandon()
			heal.Result, heal.Start, heal.End = ResultHealed, m.end, m.end
		}
		install.Maintenance = append(install.Maintenance, m.takeReturned()...)
		if install.Result, install.Reason = ResultInstalled, ""; !AnySucceeded(install.Maintenance) {
			install.Outcome = install.Unless(errors.New("no call succeeded"))
		}
		all = append(all, install.Maintenance...)
	}
	return all
}
