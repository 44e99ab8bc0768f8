package command

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"coup/cluster"
	"coup/docker"
	"coup/internal/command/cli"
	"coup/internal/kubernetes"
	"coup/systems"
	"coup/systems/raftnode"
)

// environments returns all environments. To add one, define it in its own file and list it here. Flags, error messages,
// and the doctor, clean and faults commands all use this list.
func (a *app) environments() []environment {
	return []environment{a.inDocker(), inNamespaces, inSimulator, a.onHosts(), a.inPods()}
}

// An environment is a place where nodes can run.
type environment struct {
	name string
	// capabilities probes the environment's requirements by starting a node, and returns at least one. The environment
	// is usable if all that are not optional are met.
	capabilities func(context.Context) []cluster.Capability
	// start starts a cluster. It is nil for the simulator.
	start func(context.Context, cluster.Options) (cluster.Cluster, error)
	// dryRun returns an unstarted cluster with the given size and software, to find out which faults it would support.
	dryRun func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster
	// clean removes or lists the resources that killed runs left behind. It is nil if the environment cannot leave any.
	clean func(context.Context, docker.CleanOptions) ([]string, error)
	// warn returns a warning, with a remedy, if a system's nodes may fail to start here. It is called inside the
	// environment, and may be nil.
	warn func(systems.System) error
	// inside reports whether this process can reach the nodes, and enterIt executes the command again where it can.
	// Both are nil if the nodes are reachable from anywhere.
	inside  func() bool
	enterIt func() (code int, err error)

	why string // why it was chosen; empty if the user named it
}

// simulated names the simulator, the one environment that is always available.
const simulated = "sim"

// reasonVariable passes the reason for choosing an environment to the command when it is executed again inside it.
const reasonVariable = "COUP_ENVIRONMENT_REASON"

// named lists the matching environments, followed by more, in the form "docker, netns or sim".
func named(which func(environment) bool, more ...string) string {
	var names []string
	for _, e := range new(app).environments() { // names do not depend on flags
		if which(e) {
			names = append(names, e.name)
		}
	}
	names = append(names, more...)
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// reachableEnvironments returns the environments that can be probed. Those of hosts and pods need flags that name some.
func (a *app) reachableEnvironments() []environment {
	return slices.DeleteFunc(a.environments(), func(e environment) bool {
		return e.name == hostsName && len(a.machines.Names) == 0 || e.name == kubernetes.Name && !a.namesPods()
	})
}

// onlyEnvironment returns just the environment that --env or the flags for pods select, and otherwise all.
func (a *app) onlyEnvironment(name string, all []environment) ([]environment, error) {
	if a.namesPods() && name != "" && name != kubernetes.Name {
		return nil, a.checkPodFlags(name)
	} else if a.namesPods() {
		name = kubernetes.Name
	}
	if name == "" {
		return all, nil
	}
	e, err := a.findEnvironment(name)
	return []environment{e}, err
}

func anyOf(environment) bool    { return true }
func realOf(e environment) bool { return e.start != nil }

// findEnvironment returns the environment with the given name. more lists further valid values for the error message.
func (a *app) findEnvironment(name string, more ...string) (environment, error) {
	i := slices.IndexFunc(a.environments(), func(e environment) bool { return e.name == name })
	if i < 0 {
		return environment{}, cli.Usagef("--env: unknown environment %q: use %s", name, named(anyOf, more...))
	}
	return a.environments()[i], nil
}

// missing returns why nodes cannot run in the environment, or nil if they can.
func (e environment) missing(ctx context.Context) error {
	if e.inside != nil && e.inside() {
		return nil
	}
	return cluster.RequireCapabilities(e.capabilities(ctx))
}

// chooseFor resolves --env for a system. A system that comes as an image runs in containers. If its programs are
// available without the image, it can also run in netns or on hosts, and auto falls back to netns when Docker is
// unusable.
func (a *app) chooseFor(ctx context.Context, name string, runs systems.System) (environment, error) {
	if err := a.checkPodFlags(name); err != nil {
		return environment{}, err
	}
	if a.namesPods() {
		return a.resolve(ctx, kubernetes.Name, runs)
	}
	if name == "auto" && len(a.machines.Names) > 0 {
		name = hostsName
	}
	if u, can := runs.(systems.Unpackable); can && (name == inNamespaces.name || name == hostsName) &&
		runs.Traits().Containers && runs.Traits().Attached == nil {
		if err := u.Unpack(); err != nil {
			return environment{}, cli.Usagef("--env %s: %w", name, err)
		}
	} else if can && name == "auto" && runs.Traits().Containers && runs.Traits().Attached == nil &&
		a.inDocker().missing(ctx) != nil && u.Unpack() == nil {
		name = inNamespaces.name
	}
	if to := runs.Traits().Attached; to != nil && (to.OnMachines() || name == hostsName) {
		if name != "" && name != "auto" && name != hostsName {
			return environment{}, cli.Usagef("--env: %s is already running on other machines: use --env %s, not %s",
				runs.Name(), hostsName, name)
		}
		if to.Compose != "" {
			return environment{},
				cli.Usagef("--hosts: start %s on the machines with `docker compose up -d`, and set project instead of compose in the system file",
					to.Compose)
		}
		return a.chooseEnvironment(ctx, hostsName)
	}
	if runs.Traits().Containers {
		if name != "" && name != "auto" && name != dockerName {
			return environment{}, cli.Usagef("--env: %s runs in containers: use --env %s, not %s", runs.Name(), dockerName, name)
		}
		e, err := a.resolve(ctx, dockerName, runs)
		if err == nil && name == "auto" {
			e.why = "the system runs in containers" + leftOut(gapsOf(e.capabilities(ctx), runs.Traits().Failpoints))
		}
		return e, err
	}
	return a.resolve(ctx, name, runs)
}

// chooseEnvironment resolves --env for raftnode.
func (a *app) chooseEnvironment(ctx context.Context, name string) (environment, error) {
	return a.resolve(ctx, name, raftnode.System{})
}

// resolve returns the named environment. If that is unusable on this machine, the error gives the reason and a remedy.
func (a *app) resolve(ctx context.Context, name string, runs systems.System) (environment, error) {
	if a.containers.DiskHelper && name != "auto" && name != dockerName {
		return environment{}, cli.Usagef("--disk-helper applies only to containers, not to --env %s", name)
	}
	if a.containers.DiskHelper {
		name = dockerName
	}
	if name == "auto" && len(a.machines.Names) > 0 {
		name = hostsName
	}
	if name == "auto" {
		return a.chooseAuto(ctx, runs)
	}
	e, err := a.findEnvironment(name, "auto")
	if err != nil {
		return e, err
	}
	if err := a.checkPodFlags(name); err != nil {
		return e, err
	}
	if err := e.missing(ctx); err != nil && name == kubernetes.Name {
		return environment{}, fmt.Errorf("the pods cannot be tested: %w. Run `coup doctor --env %s` with the same flags "+
			"to see all that is missing", err, name)
	} else if err != nil {
		return environment{}, fmt.Errorf("%s cannot be used here: %w. Run `coup doctor` to see what is missing", name, err)
	}
	return e, nil
}

// real returns an error if e is the simulator. It is for commands that need real nodes.
func (e environment) real(command string) error {
	switch {
	case e.start != nil:
		return nil
	case e.why == "":
		return cli.Usagef("--env: %s needs real nodes: use %s", command, named(realOf, "auto"))
	}
	return fmt.Errorf(
		"%s needs real nodes, but no environment for them works here: %s. Run `coup doctor` to see what is missing", command,
		e.why)
}

// enter executes the command again inside the environment if that is necessary, and returns its result as a
// cli.ExitCode. It returns nil if the command can continue in this process.
func (e environment) enter() error {
	if e.inside == nil || e.inside() {
		return nil
	}
	if err := os.Setenv(reasonVariable, e.why); err != nil {
		return err
	}
	code, err := e.enterIt()
	if err != nil {
		return fmt.Errorf("%s could not be entered: %w", e.name, err)
	}
	return cli.ExitCode(exitCodeOfChild(code))
}
