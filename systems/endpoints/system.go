package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"coup/checker/model"
	"coup/cluster"
	"coup/history"
	"coup/internal/secret"
	"coup/systems"
	"coup/systems/file"
	"coup/workload"
	"coup/workload/sqlspec"
)

// A System is the system behind some endpoints. Its system file, which may be empty, says what it guarantees, and may
// name a client program. Without one, coup uses its own client for the protocol.
type System struct {
	*file.System
	protocol   *protocol // nil if coup does not know it
	targets    []*target // the writers come first
	secrets    secret.Redactor
	warnf      func(format string, args ...any)
	selection  string
	faultsText []byte
	accepted   []string // some of Risks
	idle       idleClients
	effects    sync.Map              // has the maintenance operations that have changed the catalog
	harm       atomic.Pointer[error] // see noteHazards

	mu        sync.Mutex
	namespace string // of the latest cluster
	clients   int    // how many work at a time
	sql       sqlRun
}

var _ systems.System = (*System)(nil)

// builtIn reports whether the clients are coup's own. Those of the workload sql always are, as Check finds out.
func (s *System) builtIn() bool { return len(s.Client) == 0 || s.sqlState().chosen }

// DefaultFaults returns the selection of the faults file, or else the faults of the system file, in the syntax of
// --faults.
func (s *System) DefaultFaults() string { return s.selection }

// FaultsText returns the content of the faults file without secrets, or nil if there is none.
func (s *System) FaultsText() []byte { return s.faultsText }

// DefaultWorkload returns the workload to run if the user names none. For coup's own clients that is one in which no
// later write hides a lost one.
func (s *System) DefaultWorkload() string {
	if s.builtIn() {
		return s.Workloads()[0]
	}
	return systems.WorkloadOf(s, "")
}

// Traits implements cluster.Software.
func (s *System) Traits() cluster.Traits {
	t := s.System.Traits()
	t.Leader = t.Leader || s.builtIn()
	return t
}

// defaultIsolation is the level of coup's own clients. SQL has none that promises more.
const defaultIsolation = "serializable"

// Isolation implements systems.Isolating.
func (s *System) Isolation() string {
	if s.builtIn() {
		return cmp.Or(s.System.Isolation(), defaultIsolation)
	}
	return s.System.Isolation()
}

// OwnClient implements systems.OwnClient.
func (s *System) OwnClient() string {
	if s.builtIn() {
		return ""
	}
	return s.secrets.Text(s.System.OwnClient())
}

// DeclaredOperations implements systems.Declarer.
func (s *System) DeclaredOperations() []string {
	if state := s.sqlState(); state.chosen {
		return state.database.Kinds()
	} else if s.builtIn() {
		return []string{string(history.Delete)}
	}
	return s.System.DeclaredOperations()
}

// Warnings returns a sentence for each setting that is valid, but risky or probably a mistake.
func (s *System) Warnings() (warnings []string) {
	for _, warning := range s.System.Warnings() {
		warnings = append(warnings, s.secrets.Text(warning))
	}
	if !s.builtIn() {
		warnings = append(warnings, "coup cannot keep a client program from following a redirect to another server, and "+
			"writing there. The kits confine only Python's own sockets, and in Go kit.Dial and net/http's default transport.")
	}
	if !s.canRemove() {
		warnings = append(warnings, "The client program does not declare clean-up, so the keys of this run will remain. "+
			"run.json has their key_prefix.")
	}
	for _, words := range s.Commands() {
		if line := strings.Join(words, " "); s.secrets.Text(line) != line {
			return append(warnings, "A command has a secret among its arguments, where other users of this machine can "+
				"read it. Use $"+PasswordVariable+" in a script instead.")
		}
	}
	return warnings
}

// Check implements systems.System.
func (s *System) Check(o systems.Settings) error {
	if len(o.Cluster.NodeArguments) > 0 {
		return &systems.OptionError{Option: "node-flag", Problem: "coup does not start endpoints: omit it"}
	}
	for _, t := range s.targets {
		if _, err := tlsConfig(t.endpoint); err != nil {
			return fmt.Errorf("%s: %w", t.URL, err)
		}
	}
	if load, err := workload.Find(o.Workload); err == nil && s.targets[len(s.targets)-1].Reader &&
		!slices.ContainsFunc(model.Does(load.Model()), func(f history.F) bool { return f == history.Txn || !f.Changes() }) {
		return &systems.OptionError{Option: "readers", Problem: "the workload " + load.Name() + " has no reads: omit it"}
	}
	sql := o.Workload == sqlspec.Workload && !workload.IsUserDefined(o.Workload)
	s.mu.Lock()
	s.sql.chosen, s.clients = sql, o.Clients+o.Readers
	s.mu.Unlock()
	if sql {
		return s.checkSQL(o)
	}
	if !s.builtIn() {
		return s.secrets.Error(s.System.Check(o))
	}
	return cmp.Or(systems.CheckWorkload(s.Name(), o, s.Workloads()...),
		systems.CheckWorkload(s.protocol.name, o, s.protocol.workloads...),
		systems.CheckDeclared(s.Name(), o, s.DeclaredOperations()))
}

// MaintenanceOperations implements systems.MaintenanceProvider.
func (s *System) MaintenanceOperations() []systems.Maintenance {
	all := append(s.System.MaintenanceOperations(), s.schemaChanges()...)
	for i, m := range all {
		if m.Do != nil {
			all[i].Do = func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
				return s.secrets.Error(m.Do(ctx, at, nodes))
			}
		}
	}
	return all
}

// Connect implements systems.System.
func (s *System) Connect(o systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	namespace, err := namespaceOf(o.Cluster.KeyPrefix)
	if err != nil {
		return nil, err
	}
	var inner systems.Connection
	switch {
	case s.sqlState().chosen:
		inner, err = s.connectSQL(o, namespace)
	case s.builtIn():
		d := newDirect(s, namespace, load{cmp.Or(o.Workload, workload.Default), cmp.Or(o.Isolation, s.Isolation())})
		if inner = d; o.FailoverLoss {
			d.watchRivals()
		}
	default:
		inner, err = s.System.Connect(o, nodes)
	}
	if err != nil {
		return nil, s.secrets.Error(err)
	}
	return &connection{Connection: inner, system: s, primaries: map[string]bool{}}, nil
}

var errUnknownNode = errors.New("there is no such endpoint")

// target returns the target of a node, or nil.
func (s *System) target(node string) *target {
	if i := slices.IndexFunc(s.targets, func(t *target) bool { return t.node == node }); i >= 0 {
		return s.targets[i]
	}
	return nil
}

// writers returns the targets that are not readers.
func (s *System) writers() []*target { return s.targets[:len(s.Traits().Endpoints().Writers)] }

// nodes returns the targets as nodes.
func (s *System) nodes() (all []cluster.Node) {
	for _, t := range s.targets {
		all = append(all, t.asNode())
	}
	return all
}

// describe returns what a client program or a command needs to know about a node.
func (s *System) describe(node string) *file.Endpoint {
	t := s.target(node)
	if t == nil {
		return nil
	}
	p := t.Endpoint
	for _, other := range s.targets {
		p.Allowed = append(p.Allowed, other.addresses()...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.Namespace = s.namespace
	return &p
}

// useNamespace sets the namespace that client programs are told about.
func (s *System) useNamespace(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.namespace = name
}
