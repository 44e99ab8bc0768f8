package command

import (
	"context"
	"fmt"
	"os"
	"time"

	"coup/cluster"
	"coup/docker"
	"coup/internal/format"
	"coup/internal/runner"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/file"
)

// ownName is its name, as --system has it; empty for none.
func (a *app) ownName() string {
	if a.own == nil {
		return ""
	}
	return a.own.Name()
}

// findSystem finds the system that --system names. Its nodes are these containers, if there are any.
func (a *app) findSystem(name string, containers ...string) (systems.System, error) {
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

// countNodes has the options say how many nodes there are, where the system or the machines decide that. chosen: the
// user named a number.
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
	if o.Nodes = len(a.machines.Names); o.Nodes > 0 {
		return nil
	}
	if to.OnMachines() {
		return fmt.Errorf("--hosts: %s is already running on other machines: give their SSH destinations, as in --hosts a,b,user@c", s.Name())
	}
	o.Nodes, err = docker.Attachable(ctx, *to)
	return err
}

// prepareProgram finds the system's program, or builds it. A first build takes minutes, and says on standard error how
// far it is.
func (a *app) prepareProgram(ctx context.Context, s systems.System, given string) (path string, err error) {
	err = a.reporting(ctx, func(ctx context.Context) error {
		path, err = s.Program(ctx, given)
		return err
	})
	return path, err
}

// reporting does something that may build a program.
func (a *app) reporting(ctx context.Context, do func(context.Context) error) error {
	t, began := a.terminal(os.Stderr), time.Now()
	defer t.Erase()
	return do(systems.WithProgress(ctx, func(text string) { t.Status(time.Since(began), text) }))
}
