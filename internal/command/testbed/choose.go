package testbed

import (
	"context"
	"fmt"

	"coup/cluster/kubernetes"
	"coup/internal/usage"
	"coup/systems"
	"coup/systems/endpoints"
	"coup/systems/raftnode"
)

// ChooseFor resolves --env for a system. A system that comes as an image runs in containers. If its programs are
// available without the image, it can also run in netns or on hosts, and auto falls back to netns when Docker is
// unusable.
func (b *Testbed) ChooseFor(ctx context.Context, name string, runs systems.System) (Environment, error) {
	if b.Endpoints.Given() || name == endpoints.Name { // a run's start shows soon enough whether they work
		return b.atEndpoints(), b.CheckEndpoints(name)
	}
	if err := b.CheckPods(name); err != nil {
		return Environment{}, err
	}
	if b.NamesPods() {
		return b.resolve(ctx, kubernetes.Name, runs)
	}
	if name == "auto" && len(b.Machines.Names) > 0 {
		name = Hosts
	}
	if u, can := runs.(systems.Unpackable); can && (name == Namespaces || name == Hosts) &&
		runs.Traits().Containers && runs.Traits().Attached == nil {
		if err := u.Unpack(); err != nil {
			return Environment{}, usage.Errorf("--env %s: %w", name, err)
		}
	} else if can && name == "auto" && runs.Traits().Containers && runs.Traits().Attached == nil &&
		b.inDocker().Missing(ctx) != nil && u.Unpack() == nil {
		name = Namespaces
	}
	if to := runs.Traits().Attached; to != nil && (to.OnMachines() || name == Hosts) {
		if name != "" && name != "auto" && name != Hosts {
			return Environment{}, usage.Errorf("--env: %s is already running on other machines: use --env %s, not %s",
				runs.Name(), Hosts, name)
		}
		if to.Compose != "" {
			return Environment{},
				usage.Errorf("--hosts: start %s on the machines with `docker compose up -d`, and set project instead of compose in the system file",
					to.Compose)
		}
		return b.ChooseEnvironment(ctx, Hosts)
	}
	if runs.Traits().Containers {
		if name != "" && name != "auto" && name != Docker {
			return Environment{}, usage.Errorf("--env: %s runs in containers: use --env %s, not %s", runs.Name(), Docker, name)
		}
		e, err := b.resolve(ctx, Docker, runs)
		if err == nil && name == "auto" {
			e.Why = "the system runs in containers" + leftOut(gapsOf(e.Capabilities(ctx), runs.Traits().Failpoints))
		}
		return e, err
	}
	return b.resolve(ctx, name, runs)
}

// ChooseEnvironment resolves --env for raftnode.
func (b *Testbed) ChooseEnvironment(ctx context.Context, name string) (Environment, error) {
	return b.resolve(ctx, name, raftnode.System{})
}

// resolve returns the named environment. If that is unusable on this machine, the error gives the reason and a remedy.
func (b *Testbed) resolve(ctx context.Context, name string, runs systems.System) (Environment, error) {
	if b.Containers.DiskHelper && name != "auto" && name != Docker {
		return Environment{}, usage.Errorf("--disk-helper applies only to containers, not to --env %s", name)
	}
	if b.Containers.DiskHelper {
		name = Docker
	}
	if name == "auto" && len(b.Machines.Names) > 0 {
		name = Hosts
	}
	if name == "auto" {
		return b.chooseAuto(ctx, runs)
	}
	e, err := b.FindEnvironment(name, "auto")
	if err != nil {
		return e, err
	}
	if err := b.CheckPods(name); err != nil {
		return e, err
	}
	if err := e.Missing(ctx); err != nil && name == kubernetes.Name {
		return Environment{}, fmt.Errorf("the pods cannot be tested: %w. Run `coup doctor --env %s` with the same flags "+
			"to see all that is missing", err, name)
	} else if err != nil {
		return Environment{}, fmt.Errorf("%s cannot be used here: %w. Run `coup doctor --env %[1]s` to see what is missing",
			name, err)
	}
	return e, nil
}
