package file

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/cluster/buildlog"
	"coup/internal/namespace"
	"coup/systems"
)

// Check implements systems.System.
func (s *System) Check(o systems.Settings) error {
	s.probe = o
	s.probe.Clients = 1
	s.probe.Readers = 0
	plain := o
	plain.ValueSize = 0 // checked below, against what the client declares
	if err := cmp.Or(systems.CheckWorkload(s.Name(), o, s.description.Workloads...),
		systems.RejectRaftnodeOptions(s.Name(), plain), systems.CheckLimits(s, o)); err != nil {
		return err
	}
	if s.builtInClient = false; s.usesSQL(o) {
		return cmp.Or(systems.RejectRaftnodeOptions(s.Name(), o), s.checkSQL(o))
	}
	if o.Clients > maxClients {
		return &systems.OptionError{Option: "concurrency",
			Problem: fmt.Sprintf("each client is a separate process or thread: use at most %d", maxClients)}
	}
	if s.Missing(context.Background(), false) != nil { // then name everything that is missing, in one command
		return &systems.ClientError{Err: s.Missing(context.Background(), !s.containers())}
	}
	command, err := s.clientCommand()
	if err != nil {
		return err
	}
	p, err := launchProgram(command, s.dir)
	if err != nil {
		return &systems.ClientError{Err: err}
	}
	s.leads, s.scans = slices.Contains(p.declared, requestRole), slices.Contains(p.declared, scans)
	p.end()
	s.declared, s.concurrent = nil, p.concurrent
	for _, word := range p.declared {
		s.declared = append(s.declared, string(word))
	}
	return cmp.Or(systems.CheckDeclared(s.Name(), o, s.declared), s.checkMembershipRequests())
}

// DeclaredOperations implements systems.Declarer.
func (s *System) DeclaredOperations() []string {
	if s.database != nil {
		return slices.Concat(s.declared, s.database.Kinds())
	}
	return s.declared
}

// maxClients is the maximum number of concurrent client programs.
const maxClients = 100

// Connect implements systems.System.
func (s *System) Connect(o systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	name := namespace.Of(o.Cluster.KeyPrefix)
	s.admins.namespace.Store(name)
	if s.usesSQL(o) {
		s.database.UseNamespace(name)
		return s.database.Connect(o, nodes), nil
	}
	command, err := s.clientCommand()
	if err != nil {
		return nil, err
	}
	from := &launcher{command: command, dir: s.dir, shares: s.concurrent}
	c, err := newConnection(from, max(1, o.Clients)+o.Readers, nodes)
	if err != nil {
		return nil, err
	}
	c.transport, c.endpoint, c.namespace = s.transport, s.describe, name
	return c, nil
}

func (s *System) clientCommand() (command []string, err error) {
	// The client is started to ask what it supports, which happens before the nodes' programs are built.
	if name := s.Client[0]; s.Programs[name] != nil && s.made[name] == "" {
		if err := s.buildProgram(buildlog.WithResults(context.Background(), s.probe.Results), name); err != nil {
			return nil, err
		}
	}
	path, err := s.program(s.Client[0])
	if err != nil {
		return nil, err
	}
	command = []string{path}
	for _, word := range s.Client[1:] {
		command = append(command, s.resolve(word))
	}
	return command, nil
}
