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
	"coup/internal/exactreplay"
	"coup/internal/runner"
	"coup/systems"
)

// place is where the nodes of a plan are.
type place struct {
	name   string
	nodes  int // that are there already; 0 where the place makes them
	dryRun func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster
	start  func(context.Context, cluster.Options) (cluster.Cluster, error)
	leave  func()
	// program finds what a node runs; see systems.System.
	program  func(ctx context.Context, given string) (string, error)
	observer runner.Observer    // nil for nobody
	order    *exactreplay.Order // of a simulated run; nil for any other
	// abortable says that the end of the context ends the run at once, without healing faults and checking.
	abortable bool
}

func init() {
	if len(os.Args) < 2 || os.Args[1] != agent.Command {
		return
	}
	// This program is in a container beside a node.
	if err := agent.Main(context.Background(), agent.Address, os.Args[2:]...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// place has the plan's system be the containers that the plan names, if it names any.
func (p *Plan) place(ctx context.Context) (at place, err error) {
	if p.Budget > 0 {
		return at, errors.New("coup.Test does one run: leave Budget out of the plan")
	}
	if len(p.Containers) == 0 && p.DiskHelper {
		return at, errors.New("only Containers need it: leave DiskHelper out of the plan")
	}
	if len(p.Containers) == 0 {
		return place{name: "netns", dryRun: netns.DryRun, start: netns.Start, leave: func() {},
			program: p.System.Program, observer: observer{}}, nil
	}
	if p.Nodes > 0 {
		return at, errors.New("the containers are the nodes: leave Nodes out of the plan")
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

// helper is the program that runs beside each node: this one if containers can run it, or else a small one that the go
// command builds.
func helper(ctx context.Context) (program string, remove func(), err error) {
	self, err := os.Executable()
	if err != nil || docker.Runs(self) == nil {
		return self, func() {}, err
	}
	folder, err := os.MkdirTemp("", "coup-helper-")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.RemoveAll(folder) }
	program = filepath.Join(folder, "helper")
	build := exec.CommandContext(ctx, "go", "build", "-o", program, agent.Package)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildmode=exe", "GOOS=linux", "GOARCH="+runtime.GOARCH)
	if said, err := build.CombinedOutput(); err != nil {
		remove()
		return "", nil, fmt.Errorf("build the program that runs beside containers: %w: %s", err, said)
	}
	return program, remove, nil
}
