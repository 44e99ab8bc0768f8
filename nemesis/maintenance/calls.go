package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// ErrNothingToMaintain means that coup did not send a maintenance operation of the workload.
var ErrNothingToMaintain = errors.New("the workload had nothing for it to remove")

const (
	// maintenanceTries is how often an injection asks for an operation before it gives up. A correct system may refuse.
	maintenanceTries = 3
	// CallInterval is the time between two calls, in which clients give the operation something to do.
	CallInterval = 250 * time.Millisecond
	// maxRepeats bounds the calls of one loop.
	maxRepeats = 150
	// repeatBackoff, times the number of calls so far, is added after an error, so that a loop outlasts a slow start.
	repeatBackoff = 2 * time.Millisecond
	// queuedCalls is how many calls wait at a node that must be busy with the operation at an unknown moment.
	queuedCalls = 4
	// CatchUpRest is the time between two calls on a node that catches up, which may take only milliseconds.
	CatchUpRest = 15 * time.Millisecond
)

// A Caller makes and records the calls of one injection. It is safe for concurrent use.
type Caller struct {
	*Operation
	scene  *nemesis.Scene
	state  *State
	order  []string // the nodes, in order of preference
	called []string // by the latest Complete

	lasting context.Context // of the calls, which may outlast the injection
	Abandon context.CancelFunc
	Running sync.WaitGroup

	mu          sync.Mutex
	calls       []*nemesis.MaintenanceCall // not yet reported; Outcome is empty while one is in flight
	idle        bool
	succeeded   bool
	lastError   string
	refusing    []string // the nodes that have refused an undisturbed call, and accepted no call since
	lastRefused bool     // no node has accepted a call since such a refusal
	retrying    bool
	aimedFrom   int  // the index in calls of the first one at which a fault is aimed
	missed      bool // the system refused all of those
}

// Begin returns a [Caller] that has made no call yet.
func (m *Operation) Begin(ctx context.Context, s *nemesis.Scene) *Caller {
	order := s.Preferred(nemesis.Shuffled(nemesis.IDs(s.Cluster), s.Rand))
	r := &Caller{Operation: m, scene: s, state: maintenanceStateOf(s.View), order: order}
	r.Prefer(s.PreviousTargets, order)
	r.lasting, r.Abandon = context.WithCancel(context.WithoutCancel(ctx))
	return r
}

// Order returns the nodes in the order in which they are chosen for calls.
func (r *Caller) Order() []string { return slices.Clone(r.order) }

// Prefer makes later calls choose among the preferred nodes first, and then among the others.
func (r *Caller) Prefer(preferred, others []string) {
	among := func(nodes []string) []string { return nemesis.Without(r.order, nemesis.Without(r.order, nodes...)...) }
	r.order = append(among(preferred), among(nemesis.Without(others, preferred...))...)
}

// SetIdle says whether the clients are stopped during the next calls.
func (r *Caller) SetIdle(idle bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = idle
}

// eligible returns those of the nodes that now have the role that the operation needs.
func (r *Caller) eligible(ctx context.Context, nodes []string) []string {
	if r.On == "" || !cluster.TraitsOf(r.scene.Cluster).Leader {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
		now, err := r.scene.Status(ctx, node)
		return err != nil || (now.Leader == node) != (r.On == nemesis.RoleLeader)
	})
}

// choose returns up to n eligible nodes. It waits for an election, which the previous call may have caused.
func (r *Caller) choose(ctx context.Context, n int) (nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, nemesis.ElectionWait+cluster.TraitsOf(r.scene.Cluster).Failover)
	defer cancel()
	for nodes = r.eligible(ctx, r.order); len(nodes) == 0 && nemesis.Pause(ctx, nemesis.ProofPause); {
		nodes = r.eligible(ctx, r.order)
	}
	return nodes[:min(n, len(nodes))]
}

// FirstTwo follows [Caller.Complete]. It returns the first two nodes that have the operation's role, or at least one.
func (r *Caller) FirstTwo(ctx context.Context) []string {
	if r.On == nemesis.RoleLeader { // the call may have moved the leadership
		return r.called
	}
	others := nemesis.Without(r.choose(ctx, 2), r.called...)
	return slices.Concat(r.called, others[:min(1, len(others))])
}

func (r *Caller) now() time.Duration {
	if clock, ok := r.scene.View.(nemesis.RunClock); ok {
		return clock.Elapsed()
	}
	return 0
}

// call performs the operation on a node, and returns an error unless it succeeded.
func (r *Caller) call(node string) error {
	r.mu.Lock()
	c := &nemesis.MaintenanceCall{Node: node, Start: r.now(), Idle: r.idle, Retry: r.retrying}
	if r.calls = append(r.calls, c); r.Blocks {
		c.MayBlock = r.Timeout
	}
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(r.lasting, r.Timeout)
	defer cancel()
	outcome, err := r.send(ctx, node)
	r.mu.Lock()
	defer r.mu.Unlock()
	c.End, c.Outcome, c.Error = r.now(), outcome, cluster.SummarizeOutput(nemesis.ErrorText(err))
	c.Unsent = errors.Is(err, ErrNothingToMaintain)
	r.succeeded, r.lastError = r.succeeded || err == nil, cmp.Or(c.Error, r.lastError)
	if err == nil {
		r.refusing, r.lastRefused = nemesis.Without(r.refusing, node), false
		r.learn(func(o *operationState) { o.worked = true })
	}
	return err
}

func (r *Caller) send(ctx context.Context, node string) (history.Type, error) {
	nodes := r.scene.Cluster.Nodes()
	i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == node })
	switch clients, directs := r.scene.View.(nemesis.WorkloadController); {
	case i < 0:
		return history.Fail, fmt.Errorf("%s has left the cluster", node)
	case r.Request != nil:
		return r.Request(ctx, nodes[i], nodes)
	case r.Command != nil:
		if _, err := r.scene.Cluster.(cluster.Commander).Command(ctx, node, r.Command); err != nil {
			return history.Info, err // a command that failed may have done a part of its work
		}
		return history.OK, nil
	case directs:
		return clients.Maintain(ctx, r.F, node)
	}
	return history.Fail, errors.New("no workload is running")
}

// aim calls the nodes at once, in the background, so that a fault can interrupt them. The result is closed when all
// calls have returned.
func (r *Caller) aim(nodes ...string) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.aimedFrom = len(r.calls)
	done := make(chan struct{})
	r.Running.Go(func() {
		defer close(done)
		_ = nemesis.Executor{Cluster: r.scene.Cluster}.Each(nodes, r.call) // the errors are recorded
	})
	return done
}

// Aim begins a call on up to n nodes. The result returned is closed once all of those calls have returned.
func (r *Caller) Aim(ctx context.Context, n int) (nodes []string, returned <-chan struct{}, err error) {
	if nodes = r.choose(ctx, n); len(nodes) == 0 {
		return nil, nil, errors.New(noRole)
	}
	return nodes, r.aim(nodes...), nil
}

const noRole = "no node had the role that it needs"

// checkAim notes whether the system refused all calls of aim. An error is no refusal if the fault may have caused it,
// as it may have in any case if hit is true.
func (r *Caller) checkAim(hit bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	aimed := r.calls[r.aimedFrom:]
	r.missed = r.aimedFrom > 0 && len(aimed) > 0 && !slices.ContainsFunc(aimed, func(c *nemesis.MaintenanceCall) bool {
		return c.Outcome == "" || c.Outcome == history.OK || c.Outcome == history.Info && (hit || c.Interrupted)
	})
}

// RequireAnother makes the injection count only if a further call succeeds.
func (r *Caller) RequireAnother() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.succeeded = false
}

// Complete performs the operation on up to n nodes at once, and tries again unless a call has succeeded. It returns the
// nodes and the duration of the last try.
func (r *Caller) Complete(ctx context.Context, n int) (nodes []string, took time.Duration, err error) {
	for try := 1; ; try++ {
		nodes = r.choose(ctx, n)
		r.called = nodes
		begun := time.Now()
		failure := nemesis.Executor{Cluster: r.scene.Cluster}.Each(nodes, r.callUndisturbed)
		if took = max(1, time.Since(begun)); r.accepted() {
			return nodes, took, nil
		}
		if len(nodes) == 0 || try == maintenanceTries || took >= r.Timeout/2 || !nemesis.Pause(ctx, CallInterval) {
			return nodes, took, cmp.Or(failure, errors.New(noRole))
		}
		r.order = append(nemesis.Without(r.order, nodes...), nodes...) // another node may accept it
	}
}

// Repeat makes two callers go through the eligible ones among the nodes, in the background, until stop is called.
func (r *Caller) Repeat(nodes func() []string, rest time.Duration) (stop func()) {
	ctx, stop := context.WithTimeout(r.lasting, reconfig.Patience)
	for caller := range 2 {
		r.Running.Go(func() {
			for turn := caller; turn < maxRepeats && ctx.Err() == nil; turn++ {
				if at := r.eligible(ctx, nodes()); len(at) == 0 || r.call(at[turn%len(at)]) != nil {
					nemesis.Pause(ctx, time.Duration(turn)*repeatBackoff)
				}
				nemesis.Pause(ctx, rest)
			}
		})
	}
	return stop
}

// Queue keeps several calls in flight on a lagging node, in the background, until stop is called or the node has
// received what it missed. A later call could repair their damage.
func (r *Caller) Queue(ctx context.Context, node string) (stop func()) {
	missed, before := r.scene.Committed(ctx), uint64(0)
	if now, err := r.scene.Status(ctx, node); err == nil {
		before = now.Commit
	}
	done := func(ctx context.Context) bool {
		now, err := r.scene.Status(ctx, node)
		return err == nil && now.Commit >= missed && missed > before
	}
	ctx, stop = context.WithTimeout(r.lasting, reconfig.Patience)
	for range queuedCalls {
		r.Running.Go(func() {
			for turn := 0; turn < maxRepeats && ctx.Err() == nil && !done(ctx); turn++ {
				if r.call(node) != nil {
					nemesis.Pause(ctx, time.Duration(turn)*repeatBackoff)
				}
				nemesis.Pause(ctx, CatchUpRest)
			}
		})
	}
	return stop
}

// stopClients stops the clients, if the workload allows that, until resume is called.
func (r *Caller) stopClients(ctx context.Context) (resume func()) {
	// Any other operation should find writes that are as recent as possible.
	if clients, notifies := r.scene.View.(nemesis.WorkloadNotifier); notifies && r.F != "" {
		clients.AnnounceStop(ctx)
	}
	if clients, directs := r.scene.View.(nemesis.WorkloadController); directs {
		resume = clients.StopClients(ctx)
	}
	if resume == nil {
		return func() {}
	}
	r.SetIdle(true)
	restart := resume
	return func() {
		r.SetIdle(false)
		restart()
	}
}

// accepted reports whether a call is in flight or has succeeded.
func (r *Caller) accepted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.succeeded || slices.ContainsFunc(r.calls, func(c *nemesis.MaintenanceCall) bool { return c.Outcome == "" })
}

// MarkInterrupted marks the calls that are in flight.
func (r *Caller) MarkInterrupted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.calls {
		c.Interrupted = c.Outcome == ""
	}
}

// untested returns the value of Outcome.Untested, which is empty once a call of an effective operation has succeeded.
func (r *Caller) untested() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.missed {
		return fmt.Sprintf("did not interrupt %s, because that call was refused: %s", r.Name, r.lastError)
	}
	if r.succeeded && r.known().effect == "" {
		return "ran " + r.Name + ", which had no visible effect"
	}
	if r.succeeded {
		return ""
	}
	return fmt.Sprintf("could not run %s: %s", r.Name, cmp.Or(r.lastError, noRole))
}

// TakeReturned removes the calls that have returned from r.calls, and returns them.
func (r *Caller) TakeReturned() (returned []nemesis.MaintenanceCall) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = slices.DeleteFunc(r.calls, func(c *nemesis.MaintenanceCall) bool {
		if o := r.known(); c.Outcome == history.OK {
			c.Effect, c.NoEffect = o.effect, o.effect == "" && o.probes > 0
		}
		if c.Outcome != "" {
			returned = append(returned, *c)
		}
		return c.Outcome != ""
	})
	return returned
}

// Interrupted is like Beside for a fault that was aimed at the latest calls.
func (r *Caller) Interrupted(fault nemesis.Installed, o nemesis.Outcome) (nemesis.Installed, nemesis.Outcome) {
	r.SetIdle(false)
	if slices.ContainsFunc(o.Targets, func(node string) bool { return o.Processes[node].State != "paused" }) {
		r.Abandon() // a dead node does not respond
		r.Running.Wait()
	}
	r.checkAim(false)
	return r.active(fault, o)
}

// Beside returns a fault that has just been injected, and its outcome, with the calls so far. The injection counts only
// if a further call succeeds.
func (r *Caller) Beside(fault nemesis.Installed, o nemesis.Outcome) (nemesis.Installed, nemesis.Outcome) {
	if o.Result == nemesis.ResultInstalled {
		r.RequireAnother()
	}
	return r.active(fault, o)
}

// giveUp ends an injection that did not get to its fault. Its calls may have had an effect, so it is not skipped.
func (r *Caller) giveUp(nodes []string, reason string) (*maintained, nemesis.Outcome) {
	if nodes == nil {
		nodes = r.called
	}
	return r.active(nil, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: nodes,
		Untested: cmp.Or(r.untested(), "ran "+r.Name+" without the fault: "+reason)})
}

// active adds the calls to a fault that has just been injected, and to its outcome. fault may be nil.
func (r *Caller) active(fault nemesis.Installed, o nemesis.Outcome) (*maintained, nemesis.Outcome) {
	if o.Result == nemesis.ResultSkipped {
		return r.giveUp(o.Targets, o.Reason)
	}
	if fault == nil {
		fault = nemesis.Compose(r.scene.Cluster)
	}
	o.Maintenance = r.TakeReturned()
	return &maintained{Caller: r, fault: fault}, o
}

// maintained is an active fault with maintenance.
type maintained struct {
	*Caller
	fault         nemesis.Installed
	beforeHealing func(context.Context)     // is called once, if it is set
	later         []nemesis.MaintenanceCall // those that returned after the injection
}

// Heal implements Installed. It also waits for the calls in flight, so that none runs into the next fault.
func (m *maintained) Heal(ctx context.Context) nemesis.Outcome {
	defer context.AfterFunc(ctx, m.Abandon)()
	if do := m.beforeHealing; do != nil {
		m.beforeHealing = nil
		do(ctx)
	}
	o := m.fault.Heal(ctx)
	if o.Result == nemesis.ResultHealed {
		m.Running.Wait()
		m.Abandon()
	}
	o.Untested = cmp.Or(o.Untested, m.untested()) // a retry does not test the fault
	if o.Result == nemesis.ResultHealed {
		m.lasting = ctx
		m.retryRefused(ctx)
	}
	m.later = append(m.later, m.TakeReturned()...)
	o.Maintenance = m.later
	return o
}

// Rest implements Periodic.
func (m *maintained) Rest() time.Duration {
	if p, ok := m.fault.(nemesis.Periodic); ok {
		return p.Rest()
	}
	return -1
}

// Act implements Periodic.
func (m *maintained) Act(ctx context.Context) { m.fault.(nemesis.Periodic).Act(ctx) }

// Violation returns the violation that the fault has found in the responses to its own requests, if any.
func (m *maintained) Violation() error {
	if checking, ok := m.fault.(interface{ Violation() error }); ok {
		return checking.Violation()
	}
	return nil
}
