package testbed

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"coup/cluster"
	"coup/cluster/packet"
	"coup/docker"
	"coup/internal/usage"
	"coup/systems"
	"coup/systems/file"
	"coup/systems/raftnode"
)

// powerLoss names the gap that outweighs all others: without it, a system that never syncs passes.
const powerLoss = "power loss"

// chooseAuto resolves --env auto for a system that is not tied to one environment.
func (b *Testbed) chooseAuto(ctx context.Context, runs systems.System) (Environment, error) {
	for _, e := range b.Environments() {
		if e.inside != nil && e.inside() {
			e.Why = os.Getenv(reasonVariable)
			return e, nil
		}
	}
	containers := b.inDocker()
	probe := containers.Capabilities
	containers.Capabilities = func(ctx context.Context) []cluster.Capability {
		if err := b.runsInContainers(ctx, runs); err != nil {
			return []cluster.Capability{{Name: "program", Detail: err.Error()}}
		}
		return probe(ctx)
	}
	e, err := bestOf(ctx, inNamespaces, containers, runs.Traits().Failpoints, b.PreferDocker)
	if e.Name == Simulator && runs.Name() != raftnode.Name {
		return Environment{}, usage.Wrap(e.RequireRealNodes(runs.Name()))
	}
	return e, err
}

// runsInContainers returns an error if the user's program is a script or a dynamically linked binary, which runs on
// this machine but not in an empty container.
func (b *Testbed) runsInContainers(ctx context.Context, runs systems.System) error {
	switch runs.(type) {
	case *file.System, *systems.Server:
		if program, err := b.PrepareProgram(ctx, runs, ""); err == nil {
			return docker.Runs(program)
		}
	}
	return nil
}

// bestOf returns the environment that can test the most, or the simulator if neither works. Containers win a tie, and
// win whenever they work if they are preferred. failpoints means that the nodes break their own disks and clocks.
func bestOf(ctx context.Context, namespaces, containers Environment, failpoints, preferContainers bool) (Environment,
	error) {
	order := []Environment{namespaces, containers}
	if preferContainers {
		slices.Reverse(order)
	}
	var best *Environment
	var bestGaps, unusable []string
	for _, e := range order {
		capabilities := e.Capabilities(ctx)
		if ctx.Err() != nil {
			return Environment{}, ctx.Err()
		}
		if err := cluster.RequireCapabilities(capabilities); err != nil {
			unusable = append(unusable, fmt.Sprintf("%s cannot be used: %v", e.Name, err))
			continue
		}
		if gaps := gapsOf(capabilities, failpoints); best == nil || len(gaps) <= len(bestGaps) {
			best, bestGaps = &e, gaps
		}
		// Probing containers takes seconds, and only power loss is worth that.
		if preferContainers || len(bestGaps) == 0 || !failpoints && !slices.Contains(bestGaps, powerLoss) {
			break
		}
	}
	if best == nil {
		e := inSimulator
		e.Why = strings.Join(unusable, "; ")
		return e, nil
	}
	switch {
	case len(unusable) > 0:
		best.Why = unusable[0]
	case preferContainers:
		best.Why = "this command prefers containers"
	default:
		best.Why = "it can test the most here"
	}
	best.Why += leftOut(bestGaps)
	return *best, nil
}

// leftOut returns a clause that names the gaps, or "" if there are none.
func leftOut(gaps []string) string {
	if len(gaps) == 0 {
		return ""
	}
	return "; not tested: " + strings.Join(gaps, ", ")
}

// gapsOf lists what an environment with these capabilities cannot test.
func gapsOf(capabilities []cluster.Capability, failpoints bool) (gaps []string) {
	has := func(names ...string) bool {
		return failpoints || slices.ContainsFunc(capabilities,
			func(c cluster.Capability) bool { return c.OK && slices.Contains(names, c.Name) })
	}
	if !has("power", "disks") {
		gaps = append(gaps, powerLoss, "disk faults")
	}
	if !has("clocks") {
		gaps = append(gaps, "clock faults")
	}
	for _, d := range packet.Unsupported(capabilities) {
		gaps = append(gaps, string(d))
	}
	if packet.OffersTraps(capabilities) != nil {
		gaps = append(gaps, "late messages")
	}
	return gaps
}
