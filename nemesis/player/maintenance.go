package player

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/maintenance"
	"coup/nemesis/script"
)

// This file has the steps that perform maintenance operations, and that wait for moments of their work.

// combinedRest is the time between two maintenance calls, which are to overlap the next steps.
const combinedRest = 40 * time.Millisecond

// playerMaintenance holds the maintenance of a script.
type playerMaintenance struct {
	// shared, unless nil, makes all calls. It belongs to a built-in fault, which records them itself.
	shared  *maintenance.Caller
	actions []*maintenanceCalls // of all other scripts
	stops   []func()            // each ends a repetition

	// These describe the latest step call or begin.
	caller *maintenance.Caller // nil before the first
	node   string              // one that it has called
	took   time.Duration       // by the latest step call
	begun  <-chan struct{}     // is closed once the calls of the latest step begin have returned; nil before the first
}

// maintenanceCalls is the action of a step that performs a maintenance operation.
type maintenanceCalls struct {
	*maintenance.Caller
	action   *nemesis.ScriptAction
	stopped  bool            // it begins no further call
	returned context.Context // is done once the last call has returned, at the time end
	end      time.Duration
}

// operation returns the maintenance operation with a name, or nil.
func (p *player) operation(name string) *maintenance.Operation {
	if shared := p.maintenance.shared; shared != nil {
		return shared.Operation
	}
	if i := slices.IndexFunc(p.own, func(f nemesis.Fault) bool { return f.Maintenance == name }); i >= 0 {
		return maintenance.OperationOf(p.own[i])
	}
	return nil
}

// callsWorkload reports whether the script makes a single call of an operation of the workload.
func (p *player) callsWorkload() bool {
	if shared := p.maintenance.shared; shared != nil {
		return shared.F != ""
	}
	return slices.ContainsFunc(p.script.Steps, func(s script.Step) bool {
		operation := p.operation(s.Operation)
		return (s.Form == script.Call || s.Form == script.BeginCall) && operation != nil && operation.F != ""
	})
}

// perform lets do make or start the calls of a step, and records them as one action.
func (p *player) perform(ctx context.Context, s selected, do func(*maintenance.Caller) error) error {
	operation := p.operation(s.Operation)
	switch {
	case p.maintenance.shared != nil:
		return do(p.maintenance.shared)
	case operation == nil:
		return fmt.Errorf("the system has no maintenance operation %s", s.Operation)
	case p.isMaintaining():
		return errors.New("other maintenance is still running")
	}
	p.disturb()
	scene := *p.scene
	scene.Leader = playerCluster{p, ctx}.LatestLeader()
	scene.Rand = p.ownRand()
	returned, done := context.WithCancel(context.Background())
	m := &maintenanceCalls{Caller: operation.Begin(context.WithoutCancel(ctx), &scene),
		action: p.beginNamed("", s.nodes...), stopped: !slices.Contains(script.Repetitions, s.Form), returned: returned}
	m.action.Operation = operation.Name
	p.maintenance.actions = append(p.maintenance.actions, m)
	err := do(m.Caller)
	await := func() {
		defer done()
		m.Running.Wait()
		m.end = p.now()
	}
	if s.Form == script.Call {
		await()
		p.disturb()
	} else {
		go await()
	}
	return err
}

// repeat is like perform for calls that go on until stop is called. The script needs one of them to succeed.
func (p *player) repeat(ctx context.Context, s selected, start func(*maintenance.Caller) (stop func())) error {
	return p.perform(ctx, s, func(r *maintenance.Caller) error {
		r.RequireAnother()
		p.maintenance.stops = append(p.maintenance.stops, start(r))
		return nil
	})
}

// maintain repeats an operation on a node, or wherever it can run.
func (p *player) maintain(ctx context.Context, s selected) error {
	return p.repeat(ctx, s, func(r *maintenance.Caller) func() {
		at, rest := s.nodes, combinedRest
		if r.On != "" {
			at = slices.Concat(at, nemesis.Without(p.nodes, at...))
		}
		if r.On == nemesis.RoleLeader { // it may start an election each time
			rest = maintenance.CallInterval
		}
		return r.Repeat(func() []string { return at }, rest)
	})
}

func (p *player) maintainEvery(ctx context.Context, s selected) error {
	return p.repeat(ctx, s, func(r *maintenance.Caller) func() {
		return r.Repeat(func() []string { return s.nodes }, s.Time)
	})
}

func (p *player) queueCalls(ctx context.Context, s selected) error {
	return p.repeat(ctx, s, func(r *maintenance.Caller) func() { return r.Queue(ctx, s.nodes[0]) })
}

// callOnce is like perform for one call on each node. Present nodes stand in for those that lack the operation's role
// or refuse it, and then get the step's name.
func (p *player) callOnce(ctx context.Context, s selected, do func(*maintenance.Caller) ([]string, error)) error {
	return p.perform(ctx, s, func(r *maintenance.Caller) error {
		r.Prefer(s.nodes, slices.DeleteFunc(slices.Clone(p.nodes), p.isAbsent))
		r.SetIdle(p.resumeClients != nil)
		called, err := do(r)
		if len(called) > 0 {
			p.resolver.Name(s.Name, called)
			p.maintenance.caller, p.maintenance.node = r, called[0]
		}
		return err
	})
}

func (p *player) call(ctx context.Context, s selected) error {
	return p.callOnce(ctx, s, func(r *maintenance.Caller) (called []string, err error) {
		called, p.maintenance.took, err = r.Complete(ctx, len(s.nodes))
		return called, err
	})
}

func (p *player) beginCall(ctx context.Context, s selected) error {
	return p.callOnce(ctx, s, func(r *maintenance.Caller) (called []string, err error) {
		called, p.maintenance.begun, err = r.Aim(ctx, len(s.nodes))
		return called, err
	})
}

// waitInCall waits for a part of the time that the latest step call took, or until the begun calls have returned.
func (p *player) waitInCall(_ context.Context, s selected) error {
	m := &p.maintenance
	if m.begun == nil || m.took == 0 {
		return errors.New(`it needs an earlier "call" and "begin"`)
	}
	select {
	case <-m.begun:
	case <-time.After(m.took * time.Duration(s.Count) / 100):
	case <-p.healing.Done():
	}
	m.caller.MarkInterrupted()
	return nil
}

func (p *player) waitForWork(ctx context.Context, _ selected) error {
	if err := p.checkDiskVisible(); err != nil {
		return err
	}
	p.maintenance.caller.AwaitBackgroundWork(ctx, p.maintenance.node)
	return nil
}

func (p *player) waitForQuiet(ctx context.Context, s selected) error {
	if p.resumeClients == nil {
		return errors.New("the clients are not stopped")
	}
	if err := p.checkDiskVisible(); err != nil {
		return err
	}
	p.maintenance.caller.AwaitQuietDisk(ctx, p.maintenance.node, s.Time)
	return nil
}

// checkDiskVisible returns an error unless a node has been called, and coup sees its file operations.
func (p *player) checkDiskVisible() error {
	switch r := p.maintenance.caller; {
	case r == nil:
		return errors.New(`it needs an earlier "call" or "begin"`)
	case !r.SeesDisks():
		return errors.New("coup cannot see the file operations of the nodes")
	}
	return nil
}

func (p *player) isMaintaining() bool {
	return slices.ContainsFunc(p.maintenance.actions, (*maintenanceCalls).isRunning)
}

// stopMaintenance begins no further call.
func (p *player) stopMaintenance(context.Context, selected) error {
	p.stopRepetitions()
	return nil
}

func (p *player) stopRepetitions() {
	for _, stop := range p.maintenance.stops {
		stop()
	}
	for _, m := range p.maintenance.actions {
		m.stopped = true
	}
}

// isRunning reports whether the last call has yet to return.
func (m *maintenanceCalls) isRunning() bool { return m.returned.Err() == nil }

// endMaintenance returns all calls that have returned. Once the cluster is healed, it waits for the others.
func (p *player) endMaintenance(ctx context.Context, healed bool) (all []nemesis.MaintenanceCall) {
	p.stopRepetitions()
	for _, m := range p.maintenance.actions {
		install, heal := &m.action.Install, &m.action.Heal
		if healed {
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
