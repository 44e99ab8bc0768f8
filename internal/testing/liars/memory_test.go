package main

import (
	"container/heap"
	"context"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/workload"
)

// memory is a cluster of the store's three nodes in virtual time. It runs on a single goroutine.
type memory struct {
	workload, lie string
	now           time.Duration
	queue         moments
	nodes         []*node // nil for a dead node
	lives         []int   // how often each node was started
	disk          []entry // the disk of the first node while it is dead
	cuts          map[cluster.Link]bool
	beforeCut     func() error // if not nil, it is called before links are cut, and its error prevents the cut
}

var _ runner.Simulation = (*memory)(nil)

func newMemory(workload, lie string) *memory {
	m := &memory{workload: workload, lie: lie, nodes: make([]*node, 3), lives: make([]int, 3),
		cuts: map[cluster.Link]bool{}}
	for i := range m.nodes {
		m.begin(i)
	}
	return m
}

func (m *memory) begin(i int) {
	n := &node{name: name(i), lie: m.lie, again: m.lives[i] > 0}
	if n.store = newStore(m.lie, nil); i == 0 {
		n.store = newStore(m.lie, m.disk)
	} else {
		n.first = func(e entry) (history.Event, bool) {
			if m.nodes[0] == nil || m.cuts[cluster.Link{From: "n1", To: n.name}] || m.cuts[cluster.Link{From: n.name, To: "n1"}] {
				return history.Event{}, false
			}
			return m.nodes[0].do(e), true
		}
	}
	m.nodes[i] = n
	m.lives[i]++
}

func name(i int) string   { return "n" + string(rune('1'+i)) }
func index(id string) int { return int(id[1] - '1') }

type moment struct {
	at time.Duration
	do func()
}

// moments is a queue ordered by time. Ties are broken in an arbitrary but deterministic order.
type moments []moment

func (m moments) Len() int           { return len(m) }
func (m moments) Less(i, j int) bool { return m[i].at < m[j].at }
func (m moments) Swap(i, j int)      { m[i], m[j] = m[j], m[i] }
func (m *moments) Push(x any)        { *m = append(*m, x.(moment)) }
func (m *moments) Pop() any {
	last := (*m)[len(*m)-1]
	*m = (*m)[:len(*m)-1]
	return last
}

func (m *memory) after(pause time.Duration, do func()) {
	heap.Push(&m.queue, moment{m.now + pause, do})
}

// Now implements runner.World.
func (m *memory) Now() time.Duration { return m.now }

// Wait implements runner.World.
func (m *memory) Wait(until time.Duration) bool {
	if len(m.queue) == 0 || m.queue[0].at > until {
		m.now = max(m.now, until)
		return true
	}
	next := heap.Pop(&m.queue).(moment)
	m.now = max(m.now, next.at)
	next.do()
	return true
}

// Submit implements runner.World.
func (m *memory) Submit(op workload.Op, done func(runner.Completion)) {
	m.after(time.Millisecond+latency(m.lie, op), func() {
		e := op.Invocation(m.now)
		e.Type, e.Error = history.Fail, "unreachable"
		if n := m.nodes[index(asks(m.lie, op.Node))]; n != nil {
			e = n.do(entry{At: m.now, Workload: m.workload, Event: op.Invocation(m.now)})
		}
		m.after(time.Duration(1+m.now%7)*time.Millisecond, func() { done(runner.Completion{Event: e}) })
	})
}

// Inject implements runner.World.
func (m *memory) Inject(_ string, act runner.Action, done func(runner.Injected)) {
	m.after(20*time.Millisecond, func() {
		err := act(context.Background(), m.Cluster(), m)
		done(runner.Injected{Start: m.now, End: m.now, Err: err})
	})
}

// Observe implements runner.World.
func (m *memory) Observe(done func(runner.Round)) {
	m.after(time.Millisecond, func() {
		var round runner.Round
		for i, n := range m.nodes {
			o := record.Observation{Asked: m.now, Time: m.now, Node: name(i), Error: "unreachable"}
			if n != nil {
				o.Error, o.Role, o.Leader = "", roles[min(i, 1)], "n1"
			}
			if first := m.nodes[0]; first != nil && n != nil {
				o.Term = first.store.term()
				o.Server = serverOf(o.Term)
			}
			if !reportsLeader(m.lie) {
				o.Role, o.Leader = "", ""
			}
			round.Nodes = append(round.Nodes, o)
		}
		done(round)
	})
}

// Leaders implements nemesis.View.
func (m *memory) Leaders(context.Context) []string { return []string{"n1"} }

var _ nemesis.View = (*memory)(nil)

// Settle implements runner.Simulation. It restarts dead nodes and restores cut links.
func (m *memory) Settle() error {
	for i, n := range m.nodes {
		if n == nil {
			m.begin(i)
		}
	}
	clear(m.cuts)
	return nil
}

// Failure implements runner.Simulation. It returns nil, because only clients can observe the bugs.
func (m *memory) Failure() *runner.Failure { return nil }

// Close implements runner.Simulation.
func (m *memory) Close() {}

// Cluster implements runner.Simulation.
func (m *memory) Cluster() cluster.Cluster { return members{m} }

// members is the view of the nodes that faults use.
type members struct{ of *memory }

var _ interface {
	cluster.Killer
	cluster.Partitioner
	cluster.Running
} = members{}

func (c members) Environment() string                 { return "memory" }
func (c members) Software() cluster.Software          { return system{lie: c.of.lie} }
func (c members) Collect(context.Context, bool) error { return nil }
func (c members) Close(context.Context) error         { return nil }

func (c members) Nodes() (all []cluster.Node) {
	for i := range c.of.nodes {
		all = append(all, cluster.Node{ID: name(i)})
	}
	return all
}

func (c members) Kill(_ context.Context, id string) error {
	if id == "n1" {
		c.of.disk = c.of.nodes[0].store.log
	}
	c.of.nodes[index(id)] = nil
	return nil
}

func (c members) Restart(_ context.Context, id string) error {
	c.of.begin(index(id))
	return nil
}

func (c members) Process(_ context.Context, id string) (cluster.ProcessState, error) {
	if c.of.nodes[index(id)] == nil {
		return cluster.ProcessState{State: "dead"}, nil
	}
	return cluster.ProcessState{State: "running", PID: 10*c.of.lives[index(id)] + index(id), Processes: 1}, nil
}

// Command runs the commands of a custom fault: kill, restart, or state.
func (c members) Command(ctx context.Context, id string, command func(cluster.Launch) []string) (string, error) {
	switch command(cluster.Launch{})[0] {
	case "kill":
		return "", c.Kill(ctx, id)
	case "restart":
		return "", c.Restart(ctx, id)
	}
	process, err := c.Process(ctx, id)
	return process.State, err
}

func (c members) Cut(_ context.Context, links []cluster.Link) error {
	if c.of.beforeCut != nil {
		if err := c.of.beforeCut(); err != nil {
			return err
		}
	}
	for _, l := range links {
		c.of.cuts[l] = true
	}
	return nil
}

func (c members) Restore(_ context.Context, links []cluster.Link) error {
	for _, l := range links {
		delete(c.of.cuts, l)
	}
	return nil
}

func (c members) Probe(_ context.Context, links []cluster.Link) (all []cluster.Probe, err error) {
	for _, l := range links {
		p := cluster.Probe{Link: l, Sent: 5, Received: 5}
		if c.of.cuts[l] {
			p.Received = 0
		}
		all = append(all, p)
	}
	return all, nil
}
