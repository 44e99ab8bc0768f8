package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// combinedRest is the time between two maintenance calls, which are to overlap the next steps.
const combinedRest = 40 * time.Millisecond

// maintenanceCalls is an action that repeats a maintenance operation.
type maintenanceCalls struct {
	*maintainer
	action   *ScriptAction
	stop     func()          // ends the repetition
	stopped  bool            // by a step
	returned context.Context // is done once the last call has returned, at the time end
	end      time.Duration
}

// operation returns the maintenance operation with a name, or nil.
func (o playOptions) operation(name string) *Maintenance {
	if i := slices.IndexFunc(o.maintenance, func(f Fault) bool { return f.Maintenance() == name }); i >= 0 {
		return o.maintenance[i].maintenance
	}
	return nil
}

// maintain repeats an operation on a node, or wherever it can run.
func (p *player) maintain(ctx context.Context, s selected) error {
	operation := p.operation(s.Operation)
	switch {
	case operation == nil:
		return fmt.Errorf("the system has no maintenance operation %s", s.Operation)
	case p.isMaintaining():
		return errors.New("other maintenance is still running")
	}
	at := s.nodes
	rest := combinedRest
	if operation.On != "" {
		at = slices.Concat(at, Without(p.nodes, at...))
	}
	if operation.On == RoleLeader { // it may start an election each time
		rest = maintenanceRest
	}
	p.disturb()
	scene := *p.scene
	scene.Leader = playerCluster{p, ctx}.LatestLeader()
	scene.Rand = p.ownRand()
	returned, done := context.WithCancel(context.Background())
	m := &maintenanceCalls{maintainer: operation.begin(context.WithoutCancel(ctx), &scene),
		action: p.beginNamed("", s.nodes...), returned: returned}
	m.action.Operation = operation.Name
	m.stop = m.repeat(func() []string { return at }, rest)
	p.calls = append(p.calls, m)
	go func() {
		defer done()
		m.running.Wait()
		m.end = p.now()
	}()
	return nil
}

func (p *player) isMaintaining() bool {
	return slices.ContainsFunc(p.calls, (*maintenanceCalls).isRunning)
}

// stopMaintenance begins no further call.
func (p *player) stopMaintenance(context.Context, selected) error {
	for _, m := range p.calls {
		m.stop()
		m.stopped = true
	}
	return nil
}

// isRunning reports whether the last call has yet to return.
func (m *maintenanceCalls) isRunning() bool { return m.returned.Err() == nil }

// endMaintenance returns all calls that have returned. Once the cluster is healed, it waits for the others.
func (p *player) endMaintenance(ctx context.Context, healed bool) (all []MaintenanceCall) {
	for _, m := range p.calls {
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
