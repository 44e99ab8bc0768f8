package player

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/maintenance"
)

// combinedRest is the time between two maintenance calls, which are to overlap the next steps.
const combinedRest = 40 * time.Millisecond

// maintenanceCalls is an action that repeats a maintenance operation.
type maintenanceCalls struct {
	*maintenance.Caller
	action   *nemesis.ScriptAction
	stop     func()          // ends the repetition
	stopped  bool            // by a step
	returned context.Context // is done once the last call has returned, at the time end
	end      time.Duration
}

// operation returns the maintenance operation with a name, or nil.
func (o playOptions) operation(name string) *maintenance.Operation {
	if i := slices.IndexFunc(o.maintenance, func(f nemesis.Fault) bool { return f.Maintenance == name }); i >= 0 {
		return maintenance.OperationOf(o.maintenance[i])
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
		at = slices.Concat(at, nemesis.Without(p.nodes, at...))
	}
	if operation.On == nemesis.RoleLeader { // it may start an election each time
		rest = maintenance.CallInterval
	}
	p.disturb()
	scene := *p.scene
	scene.Leader = playerCluster{p, ctx}.LatestLeader()
	scene.Rand = p.ownRand()
	returned, done := context.WithCancel(context.Background())
	m := &maintenanceCalls{Caller: operation.Begin(context.WithoutCancel(ctx), &scene),
		action: p.beginNamed("", s.nodes...), returned: returned}
	m.action.Operation = operation.Name
	m.stop = m.Repeat(func() []string { return at }, rest)
	p.calls = append(p.calls, m)
	go func() {
		defer done()
		m.Running.Wait()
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
func (p *player) endMaintenance(ctx context.Context, healed bool) (all []nemesis.MaintenanceCall) {
	for _, m := range p.calls {
		install, heal := &m.action.Install, &m.action.Heal
		if m.stop(); healed {
			unwatch := context.AfterFunc(ctx, m.Abandon)
			<-m.returned.Done()
			unwatch()
			m.Abandon()
			heal.Result, heal.Start, heal.End = nemesis.ResultHealed, m.end, m.end
		}
		install.Maintenance = append(install.Maintenance, m.TakeReturned()...)
		if install.Result, install.Reason = nemesis.ResultInstalled, ""; !nemesis.AnySucceeded(install.Maintenance) {
			install.Outcome = install.Unless(errors.New("no call succeeded"))
		}
		all = append(all, install.Maintenance...)
	}
	return all
}
