package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"coup/cluster"
	"coup/docker"
	"coup/internal/format"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/file"
	"coup/systems/raftnode"
	"coup/workload"
)

// ownName returns the --system name of the system passed to Main, or "" if there is none.
func (a *app) ownName() string {
	if a.own == nil {
		return ""
	}
	return a.own.Name()
}

// findSystem returns the system that --system names. If containers are given, it attaches to them as the nodes.
func (a *app) findSystem(name string, containers ...string) (systems.System, error) {
	if a.namesPods() {
		return a.findSystemInPods(name, containers)
	}
	if len(containers) > 0 {
		path, err := builtin.File(name)
		if err != nil {
			return nil, err
		}
		if path != "" {
			return file.ReadFor(path, containers)
		}
		s, err := a.findSystem(name)
		if err != nil {
			return nil, err
		}
		return systems.Attach(s, cluster.Attachment{Containers: containers}), nil
	}
	if a.own != nil && name == a.own.Name() {
		return a.own, nil
	}
	return builtin.Find(name)
}

// checkOwnWorkload rejects a user's workload on a system that comes with coup. Such a system knows workloads by name,
// so its clients would misread the operations of one that replaces a built-in workload, and the system would get the
// blame. raftnode is the exception, because it chooses its client by the model.
func (a *app) checkOwnWorkload(o runner.Options) error {
	if !workload.IsUserDefined(o.Workload) || file.Is(o.System) ||
		slices.Contains([]string{"", raftnode.Name, a.ownName()}, o.System) {
		return nil
	}
	return fmt.Errorf("--workload: this program defines its own %s, which the clients of %s do not support: "+
		"choose another workload, or run the command with coup", cmp.Or(o.Workload, workload.Default), o.System)
}

// countNodes sets o.Nodes if the system or --hosts determines the cluster size. chosen means that the user passed
// --nodes.
func (a *app) countNodes(ctx context.Context, o *runner.Options, s systems.System, chosen bool) (err error) {
	to, must := s.Traits().Attached, s.Traits().Nodes
	switch {
	case to == nil && must == 0:
		if beside := len(s.Traits().Services); !chosen && len(a.machines.Names) > beside {
			o.Nodes = len(a.machines.Names) - beside
		}
		return nil
	case to == nil && chosen && o.Nodes != must:
		return fmt.Errorf("--nodes %d: the system file of %s specifies %s: omit --nodes", o.Nodes, s.Name(),
			format.Of(must, "node"))
	case to == nil:
		o.Nodes = must
		return nil
	}
	if chosen {
		return fmt.Errorf("--nodes: the running instances of %s are the nodes: omit --nodes", s.Name())
	}
	if to.Pods != nil {
		return a.countPods(ctx, o)
	}
	if o.Nodes = len(a.machines.Names); o.Nodes > 0 {
		return nil
	}
	if to.OnMachines() {
		return fmt.Errorf("--hosts: %s is already running on other machines: give their SSH destinations, as in --hosts a,b,user@c", s.Name())
	}
	o.Nodes, err = docker.Attachable(ctx, *to)
	return err
}

// prepareProgram finds or builds the system's program. A first build takes minutes, and shows its progress on standard
// error.
func (a *app) prepareProgram(ctx context.Context, s systems.System, given string) (path string, err error) {
	err = a.reporting(ctx, func(ctx context.Context) error {
		path, err = s.Program(ctx, given)
		return err
	})
	return path, err
}

// reporting calls do with a context that shows the progress of any build on standard error.
func (a *app) reporting(ctx context.Context, do func(context.Context) error) error {
	t := a.terminal(os.Stderr)
	defer t.Erase()
	report, stop := repeatProgress(t.Status)
	defer stop()
	return do(systems.WithProgress(ctx, report))
}
