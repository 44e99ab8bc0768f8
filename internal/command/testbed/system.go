package testbed

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/docker"
	"coup/internal/format"
	"coup/internal/results/migrate"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/file"
	"coup/systems/raftnode"
	"coup/workload"
)

// OwnName returns the --system name of the system passed to Main, or "" if there is none.
func (b *Testbed) OwnName() string {
	if b.Own == nil {
		return ""
	}
	return b.Own.Name()
}

// FindSystem returns the system that --system names. If containers are given, it attaches to them as the nodes.
func (b *Testbed) FindSystem(name string, containers ...string) (systems.System, error) {
	return b.findSystem(name, containers, nil)
}

// FindRecordedSystem is like FindSystem, for the system of a stored run, whose file passes through the migrations.
func (b *Testbed) FindRecordedSystem(name string, containers ...string) (systems.System, error) {
	return b.findSystem(name, containers, migrate.SystemFile)
}

// A conversion changes the text of a system file before it is decoded. It may be nil.
type conversion = func([]byte) []byte

func (b *Testbed) findSystem(name string, containers []string, convert conversion) (systems.System, error) {
	if b.Endpoints.Given() {
		return b.findSystemAtEndpoints(name, containers, convert)
	}
	if b.NamesPods() {
		return b.findSystemInPods(name, containers, convert)
	}
	if len(containers) > 0 {
		path, err := builtin.File(name)
		if err != nil {
			return nil, err
		}
		if path != "" {
			return file.ReadAttached(path, cluster.Attachment{Containers: containers}, convert)
		}
		s, err := b.FindSystem(name)
		if err != nil {
			return nil, err
		}
		return systems.Attach(s, cluster.Attachment{Containers: containers}), nil
	}
	if b.Own != nil && name == b.Own.Name() {
		return b.Own, nil
	}
	if file.Is(name) && convert != nil {
		return file.ReadAttached(name, cluster.Attachment{}, convert)
	}
	return builtin.Find(name)
}

// CheckOwnWorkload rejects a user's workload on a system that comes with coup. Such a system knows workloads by name,
// so its clients would misread the operations of one that replaces a built-in workload, and the system would get the
// blame. raftnode is the exception, because it chooses its client by the model.
func (b *Testbed) CheckOwnWorkload(o runner.Options) error {
	if b.Endpoints.Given() && o.System == "" && workload.IsUserDefined(o.Workload) {
		return fmt.Errorf("--workload: this program defines its own %s, which needs a system file with a client program",
			o.Workload)
	}
	if !workload.IsUserDefined(o.Workload) || file.Is(o.System) ||
		slices.Contains([]string{"", raftnode.Name, b.OwnName()}, o.System) {
		return nil
	}
	return fmt.Errorf("--workload: this program defines its own %s, which the clients of %s do not support: "+
		"choose another workload, or run the command with coup", cmp.Or(o.Workload, workload.Default), o.System)
}

// DefaultNodes returns the size of a new cluster without --nodes. That is usual, unless the system or --hosts sets it.
func (b *Testbed) DefaultNodes(s systems.System, usual int) int {
	traits := s.Traits()
	machines := max(0, len(b.Machines.Names)-len(traits.Services))
	return cmp.Or(traits.Nodes, machines, usual)
}

// CountNodes sets o.Nodes if the system or --hosts determines the cluster size. chosen means that the user passed
// --nodes.
func (b *Testbed) CountNodes(ctx context.Context, o *runner.Options, s systems.System, chosen bool) (err error) {
	to, must := s.Traits().Attached, s.Traits().Nodes
	switch {
	case to == nil && !chosen:
		o.Nodes = b.DefaultNodes(s, o.Nodes)
		return nil
	case to == nil && must != 0 && o.Nodes != must:
		return fmt.Errorf("--nodes %d: the system file of %s specifies %s: omit --nodes", o.Nodes, s.Name(),
			format.Of(must, "node"))
	case to == nil:
		return nil
	}
	if chosen {
		return fmt.Errorf("--nodes: the running instances of %s are the nodes: omit --nodes", s.Name())
	}
	if e := to.Endpoints; e != nil {
		o.Endpoints, o.Nodes = e, len(e.Writers)+len(e.Readers)
		return nil
	}
	if to.Pods != nil {
		return b.countPods(ctx, o)
	}
	if o.Nodes = len(b.Machines.Names); o.Nodes > 0 {
		return nil
	}
	if to.OnMachines() {
		return fmt.Errorf("--hosts: %s is already running on other machines: give their SSH destinations, as in --hosts a,b,user@c", s.Name())
	}
	o.Nodes, err = docker.Attachable(ctx, *to)
	return err
}

// PrepareProgram finds or builds the system's program. A first build takes minutes, and shows its progress.
func (b *Testbed) PrepareProgram(ctx context.Context, s systems.System, given string) (path string, err error) {
	err = b.WithProgress(ctx, func(ctx context.Context) error {
		path, err = s.Program(ctx, given)
		return err
	})
	return path, err
}

// WithProgress calls do with a context that shows the progress of any build.
func (b *Testbed) WithProgress(ctx context.Context, do func(context.Context) error) error {
	if b.Building == nil {
		return do(ctx)
	}
	report, done := b.Building()
	defer done()
	return do(systems.WithProgress(ctx, report))
}
