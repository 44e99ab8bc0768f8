package whole

import (
	"context"
	"fmt"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/run/runner"
	"coup/raftnode/client"
	"coup/systems/raftnode"
	"coup/workload"
)

// A load runs a workload of the real runs on its own keys and lists. It is what exercises the nodes with sessions,
// transactions, key listings and watches.
type load struct {
	world    *world
	kind     workload.Workload
	sessions bool // registers are changed in sessions
	client   *client.Client
	seed     uint64
	fence    *fence // external store, in runs that restore older states; otherwise nil

	clients *runner.Clients
	before  map[int]uint64 // by process: the highest token issued when it began to acquire its lock
	flying  int
	events  []history.Event
}

// reached adapts a client to raftnode.Nodes.
type reached struct{ *client.Client }

// Open implements raftnode.Nodes.
func (r reached) Open(ctx context.Context, node string, ttl time.Duration) (raftnode.Session, error) {
	session, err := r.OpenSession(ctx, node, ttl)
	if err != nil {
		return nil, err
	}
	return session, nil
}

func (l *load) connect() workload.Client {
	if l.sessions && l.kind.Name() == workload.Default {
		return raftnode.NewSessionClient(l.client, l.world.requestTimeout)
	}
	return raftnode.WorkloadClient(l.kind.Name(), reached{l.client})
}

// run generates load until the run is over, and does the final reads once the faults are healed.
func (l *load) run(well <-chan struct{}) {
	w := l.world
	l.clients = runner.NewClients(context.Background(), w.requestTimeout+time.Second, l.connect)
	l.before = map[int]uint64{}
	defer l.clients.Close()
	var nodes []string
	for _, id := range w.ids {
		nodes = append(nodes, string(id))
	}
	g := l.kind.Load(workload.Options{Seed: l.seed, Nodes: nodes, Rate: 20, Concurrency: 4, Keys: 2, KeyPrefix: "load",
		LeaseReads: 20, LocalReads: 30})
	l.drive(g, w.over.Load)
	<-well
	final := g.Final(workload.FinalReadOptions{Seed: l.seed, Nodes: nodes, Until: l.clients.Now() + servesWithin})
	l.drive(final, func() bool { return false })
	// A node with a small byte budget for clients has no room for all the changes that a watch has missed.
	if missing := final.Missing(); len(missing) > 0 && w.bounds.clientBytes == 0 {
		w.fail("%s of workload %s cannot be read within %v although all is well: %s", missing[0], l.kind.Name(), servesWithin,
			l.events[len(l.events)-1].Error)
	}
}

// drive executes a generator's operations until the generator is done or over returns true.
func (l *load) drive(g workload.Generator, over func() bool) {
	for !over() {
		now := l.clients.Now()
		next := workload.Next{Kind: workload.Wait, At: now + time.Second}
		if !l.world.idle.Load() {
			next = g.Next(now)
		}
		if next.Kind == workload.Done {
			break
		}
		if next.Kind == workload.Invoke {
			l.submit(g, next.Op)
		} else {
			l.clients.Wait(min(next.At, now+time.Second))
		}
	}
	for l.flying > 0 {
		l.clients.Wait(l.clients.Now() + time.Second)
	}
}

func (l *load) submit(g workload.Generator, op workload.Op) {
	l.note(op.Invocation(l.clients.Now()))
	l.flying++
	if l.fence != nil {
		l.before[op.Process] = l.fence.now()
		if op.F == history.Release { // it writes as long as it believes that it holds the lock
			l.fence.write(fmt.Sprint("process ", op.Process), uint64(op.Value.(history.Int)), 0)
		}
	}
	l.clients.Submit(op, func(c runner.Completion) {
		l.flying--
		if l.fence != nil && c.F == history.Acquire {
			l.guard(&c.Event)
		}
		c.Time = l.clients.Now()
		l.note(c.Event)
		g.Completed(c.Event)
	})
}

// guard makes a client that acquired the lock write to the fence. A restored state may be older than the responses that
// clients received, so it may hold the lock of a session that has since ended. A client that finds such a lock has
// simply not acquired it, and no response was wrong.
func (l *load) guard(e *history.Event) {
	switch {
	case e.Type == history.OK && e.Error == "":
		l.fence.write(fmt.Sprint("process ", e.Process), uint64(e.Value.(history.Int)), l.before[e.Process])
	case e.Type != history.Info:
		e.Type, e.Value, e.Error = history.Fail, nil, "an older state may have another owner"
	}
}

func (l *load) note(e history.Event) {
	e.Index = int64(len(l.events))
	l.events = append(l.events, e)
}

// judge checks the clients' history against the workload's model.
func (l *load) judge(ctx context.Context) (broken []record.Reason, answered int, err error) {
	ops, err := history.Ops(l.events)
	if err != nil {
		return nil, 0, err
	}
	report := checker.CheckHistory(ctx, ops, nil, checker.Options{Workers: 1, Model: l.kind.Model()})
	for _, reason := range report.Reasons {
		if reason.Verdict == record.Violation {
			broken = append(broken, reason)
		}
	}
	return broken, report.Stats.OK, nil
}
