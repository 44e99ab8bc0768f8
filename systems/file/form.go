package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/startup"
	"coup/cluster"
	"coup/history"
	"coup/internal/process"
	"coup/systems"
	"coup/workload"
)

const (
	formStepTime    = 30 * time.Second // for each step of a formation, unless the file sets the time for a start
	formRequestTime = 5 * time.Second
	formPause       = 100 * time.Millisecond
	// formKey has the form of a workload's keys, which a client may rely on, but no workload gets that far.
	formKey = "k2000000000"
	// failedWrite precedes the client's error for a write to formKey.
	failedWrite = "a write failed: "
)

var _ cluster.Forming = (*System)(nil)

// Form implements cluster.Forming. Joining nodes start one at a time, each once the cluster has a leader, because many
// try to join only once.
func (s *System) Form(ctx context.Context, nodes cluster.Starter) error {
	var ids []string
	for _, n := range nodes.Nodes() {
		ids = append(ids, n.ID)
	}
	if !s.Formation.joins() || len(ids) == 1 {
		return nodes.StartNodes(ctx, ids...)
	}
	connection, err := s.Connect(s.probe, nodes.Nodes)
	if err != nil {
		return err
	}
	defer connection.Close()
	f := &former{system: s, nodes: nodes, connection: connection}
	for i := range ids {
		if err := f.join(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// A former lets the initial nodes join a cluster.
type former struct {
	system     *System
	nodes      cluster.Starter
	connection systems.Connection
	started    int // the number of nodes that have been started
	leader     cluster.Node
}

// join starts the node with an index, and returns once the cluster works with it.
func (f *former) join(ctx context.Context, i int) error {
	steps := []func(context.Context, int) error{f.start, f.addMember, f.awaitResponse, f.awaitLeader}
	if f.system.AddedFirst() {
		slices.Reverse(steps[:2])
	}
	for _, step := range steps {
		if err := step(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

func (f *former) start(ctx context.Context, i int) error {
	f.started++
	return f.nodes.StartNodes(ctx, f.nodes.Nodes()[i].ID)
}

func (f *former) addMember(ctx context.Context, i int) error {
	if i == 0 || !f.system.Formation.AddMember {
		return nil
	}
	return f.await(ctx, i, "the request add-member did not succeed", func(ctx context.Context) error {
		nodes := f.nodes.Nodes()
		_, err := f.system.adminRequest(ctx, nodes, f.leader, memberRequest(addMember, nodes[i]))
		if err != nil {
			_ = f.findLeader(ctx) // for the next attempt
		}
		return err
	})
}

func (f *former) awaitResponse(ctx context.Context, i int) error {
	return f.await(ctx, i, "it did not respond on {address} and {port}", func(ctx context.Context) error {
		if o := f.connection.Observe(ctx, f.nodes.Nodes()[i]); o.Error != "" {
			return errors.New(o.Error)
		}
		return nil
	})
}

func (f *former) awaitLeader(ctx context.Context, i int) error {
	if i == 0 {
		return f.await(ctx, i, "it did not form a cluster of its own (see formation.bootstrap)", f.findLeader)
	}
	return f.await(ctx, i, "the cluster did not work with it (see formation.join)", f.findLeader)
}

// findLeader looks for the leader among the nodes that have been started.
func (f *former) findLeader(ctx context.Context) (first error) {
	for _, n := range f.nodes.Nodes()[:f.started] {
		err := f.leads(ctx, n)
		if err == nil {
			f.leader = n
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

// leads returns why a node cannot admit another one yet, as far as the client can tell.
func (f *former) leads(ctx context.Context, n cluster.Node) error {
	if f.system.leads {
		if o := f.connection.Observe(ctx, n); o.Role != "leader" {
			return errors.New(cmp.Or(o.Error, `no node has the role "leader"`))
		}
	} else if workload.UsesRegisters(f.system.probe.Workload) {
		write := workload.Op{F: history.Write, Key: formKey, Value: history.Int(1), Node: n.ID}
		if slices.Contains(f.system.declared, workload.LargeValues) {
			write.Value = history.Text("1")
		}
		if done := f.connection.Client().Do(ctx, write); done.Type != history.OK {
			return errors.New(failedWrite + done.Error)
		}
	}
	return nil
}

// await repeats try until it succeeds. It fails if a node exits, if the errors show a mistake in the setup, or with the
// given problem of the node with index i if the time for a start passes.
func (f *former) await(ctx context.Context, i int, problem string, try func(context.Context) error) error {
	limit := cmp.Or(f.system.Traits().Start, formStepTime) + f.system.failover
	begun := time.Now()
	facts := startup.Facts{Ready: f.system.Traits().Start, Grace: limit, Port: f.system.Traits().ServingPort()}
	var failures startup.Tally
	for {
		attempt, cancel := context.WithTimeout(ctx, formRequestTime)
		failure := try(attempt)
		cancel()
		if failure == nil {
			return nil
		}
		nodes := f.nodes.Nodes()
		for _, n := range nodes[:f.started] {
			if state, err := f.nodes.Process(ctx, n.ID); err == nil && state.State == "dead" {
				return &cluster.StartError{Node: n.ID, Err: errors.New("it exited while the cluster was forming")}
			}
		}
		facts.Waited = time.Since(begun)
		failures.Add(strings.TrimPrefix(failure.Error(), failedWrite), facts.Waited)
		facts.Nodes = []startup.Node{{ID: nodes[i].ID, Error: failures.Main()}}
		if facts.Hopeless() {
			return &cluster.StartError{Node: nodes[i].ID, Err: &startup.HopelessError{Facts: facts}}
		}
		if facts.Waited > limit {
			return &cluster.StartError{Node: nodes[i].ID, Err: fmt.Errorf("%s within %v: %w", problem, limit, failure)}
		}
		if err := process.Sleep(ctx, formPause); err != nil {
			return err
		}
	}
}
