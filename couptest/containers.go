package couptest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/docker"
	"coup/docker/agent"
	"coup/internal/campaign/exactreplay"
	"coup/internal/run/runner"
	"coup/systems"
)

// A place is the environment in which a plan's nodes run.
type place struct {
	name   string
	nodes  int // number of existing nodes; 0 if the environment creates them
	dryRun func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster
	start  func(context.Context, cluster.Options) (cluster.Cluster, error)
	leave  func()
	// program returns the path of the node program; see systems.System.
	program  func(ctx context.Context, given string) (string, error)
	observer runner.Observer    // may be nil
	order    *exactreplay.Order // set only for a simulated run
	// abortable is true if canceling the context ends the run immediately, without healing faults or checking.
	abortable bool
}

func init() {
	if len(os.Args) < 2 || os.Args[1] != agent.Command {
		return
	}
	// This program was started as the agent in a helper container next to a node.
	if err := agent.Main(context.Background(), agent.Address, os.Args[2:]...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// place selects the environment for the plan. If the plan names containers, it also attaches p.System to them.
func (p *Plan) place(ctx context.Context) (at place, err error) {
	if p.Budget > 0 {
		return at, errors.New("couptest.Test does only one run: remove Budget from the plan")
	}
	if len(p.Containers) == 0 && p.DiskHelper {
		return at, errors.New("DiskHelper applies only to Containers: remove DiskHelper from the plan")
	}
	if len(p.Containers) == 0 {
		return place{name: "netns", dryRun: netns.DryRun, start: netns.Start, leave: func() {},
			program: p.System.Program, observer: observer{}}, nil
	}
	if p.Nodes > 0 {
		return at, errors.New("each container is one node: remove Nodes from the plan")
	}
	to := cluster.Attachment{Containers: p.Containers}
	p.System = systems.Attach(p.System, to)
	if at.nodes, err = docker.Attachable(ctx, to); err != nil {
		return at, err
	}
	program, leave, err := helper(ctx)
	if err != nil {
		return at, err
	}
	on := docker.Environment{Agent: program, DiskHelper: p.DiskHelper}
	return place{name: "docker", nodes: at.nodes, dryRun: on.DryRun, start: on.Start,
		leave: leave, program: p.System.Program, observer: observer{}}, nil
}

// helper returns the agent program that runs next to each node. That is the current executable if containers can run
// it, and otherwise a small program that is built with the go command.
func helper(ctx context.Context) (program string, remove func(), err error) {
	self, err := os.Executable()
	if err != nil || docker.Runs(self) == nil {
		return self, func() {}, err
	}
	dir, err := os.MkdirTemp("", "coup-helper-")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	program = filepath.Join(dir, "helper")
	build := exec.CommandContext(ctx, "go", "build", "-o", program, agent.Package)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildmode=exe", "GOOS=linux", "GOARCH="+runtime.GOARCH)
	if output, err := build.CombinedOutput(); err != nil {
		remove()
		return "", nil, fmt.Errorf("build the helper program for the containers: %w: %s", err, output)
	}
	return program, remove, nil
}
