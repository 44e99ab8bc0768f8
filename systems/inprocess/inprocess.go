// Package inprocess is a system under test that lives in coup's own process and takes almost no time: a set of
// registers on one node. Benchmarks use it to measure coup's overhead, and tests use it to perform whole runs.
package inprocess

import (
	"context"
	"sync"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Name is the name of both the environment and the system.
const Name = "in-process"

// Cluster is a cluster with a single node that has no process of its own.
type Cluster struct{}

func (Cluster) Environment() string                 { return Name }
func (Cluster) Nodes() []cluster.Node               { return []cluster.Node{{ID: "n1"}} }
func (Cluster) Collect(context.Context, bool) error { return nil }
func (Cluster) Close(context.Context) error         { return nil }

// Registers is the in-memory system under test. It also serves as its own connection and client.
type Registers struct {
	systems.System // nil; a run calls only the methods defined below
	mu             sync.Mutex
	held           map[string]history.Value
}

// NewRegisters returns a system whose registers are all absent.
func NewRegisters() *Registers { return &Registers{held: map[string]history.Value{}} }

func (*Registers) Name() string                       { return Name }
func (*Registers) Traits() cluster.Traits             { return cluster.Traits{} }
func (*Registers) ExitPatterns() systems.ExitPatterns { return systems.CommonExitPatterns() }
func (r *Registers) Client() workload.Client          { return r }
func (*Registers) Close()                             {}
func (r *Registers) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return r, nil
}
func (*Registers) Observe(_ context.Context, node cluster.Node) record.Observation {
	return record.Observation{Node: node.ID}
}

// Do implements workload.Client.
func (r *Registers) Do(_ context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	done.Type = history.OK
	r.mu.Lock()
	defer r.mu.Unlock()
	held := r.held[op.Key]
	switch wanted := op.Value.(type) {
	case history.Pair:
		if held != history.Value(history.Int(wanted[0])) {
			done.Type, done.Error, done.Held = history.Fail, history.ErrorMismatch, held
			if held == nil {
				done.Held = history.Absent{}
			}
			return done
		}
		r.held[op.Key] = history.Int(wanted[1])
	case nil:
		done.Value = held
	default:
		r.held[op.Key] = wanted
	}
	return done
}
