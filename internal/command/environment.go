package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"coup/cluster"
	"coup/docker"
	"coup/internal/cli"
	"coup/systems"
	"coup/systems/file"
)

// environments are where nodes can run, in the order in which --env auto tries them. Another one is a file with its
// row, and its name here: flags, refusals, coup doctor, clean and faults go through this table.
func (a *app) environments() []environment {
	return []environment{a.inDocker(), inNamespaces, inSimulator, a.onHosts()}
}

// environment is where nodes can run.
type environment struct {
	name string
	// capabilities are what it needs, at least one, as found by starting a node there. It is usable if none is missing
	// that is not optional.
	capabilities func(context.Context) []cluster.Capability
	// start starts a cluster; nil of the simulator.
	start func(context.Context, cluster.Options) (cluster.Cluster, error)
	// dryRun returns a cluster of that many nodes of a system that nobody has started, to be asked what it could do.
	dryRun func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster
	// clean removes what killed runs left behind, or only lists it. It is nil where nothing can be left.
	clean func(context.Context, docker.CleanOptions) ([]string, error)
	// doubt says, inside, what may keep a system's nodes from starting there, and what to do. It is nil where nothing
	// does.
	doubt func(systems.System) error
	// inside reports whether this process is where the nodes can be reached, and enter runs this command again there. Both
	// are nil where that is everywhere.
	inside  func() bool
	enterIt func() (code int, err error)

	why string // it was chosen, in a few words; empty when the command line named it
}

// simulated is the environment that is always there.
const simulated = "sim"

// reasonVariable hands the reason for choosing an environment on to the same command inside it.
const reasonVariable = "COUP_ENVIRONMENT_REASON"

// named joins the names of environments for a person: "docker, netns or sim".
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

// atHand are the environments that can be asked what they can do: machines must be named first.
func (a *app) atHand() []environment {
	return slices.DeleteFunc(a.environments(),
		func(e environment) bool { return e.name == hostsName && len(a.machines.Names) == 0 })
}

func anyOf(environment) bool    { return true }
func realOf(e environment) bool { return e.start != nil }

// findEnvironment is the row of that name. More are other names that would do.
func (a *app) findEnvironment(name string, more ...string) (environment, error) {
	i := slices.IndexFunc(a.environments(), func(e environment) bool { return e.name == name })
	if i < 0 {
		return environment{}, cli.Usagef("--env: unknown environment %q: use %s", name, named(anyOf, more...))
	}
	return a.environments()[i], nil
}

// missing says what keeps nodes from running there; nil when one was started.
func (e environment) missing(ctx context.Context) error {
	if e.inside != nil && e.inside() {
		return nil
	}
	return cluster.Lacking(e.capabilities(ctx))
}

// chooseFor finds the environment that --env names, for a system. One that comes as an image runs in containers, unless
// the user names namespaces and has its programs.
func (a *app) chooseFor(ctx context.Context, name string, runs systems.System) (environment, error) {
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
		name = dockerName
	}
	if described, ok := runs.(*file.System); ok && name == "auto" {
		// A script, and what is linked with libraries, runs on this machine and in no empty container.
		program, err := described.Program(ctx, "")
		if err == nil && docker.Runs(program) != nil && inNamespaces.missing(ctx) == nil {
			name = inNamespaces.name
		}
	}
	return a.chooseEnvironment(ctx, name)
}

// chooseEnvironment finds the environment that --env names. An environment that cannot be used here
// is refused with the reason, and with what would help.
func (a *app) chooseEnvironment(ctx context.Context, name string) (environment, error) {
	if a.containers.DiskHelper && name != "auto" && name != dockerName {
		return environment{}, cli.Usagef("--disk-helper applies only to containers, not to --env %s", name)
	}
	if a.containers.DiskHelper {
		name = dockerName
	}
	if name == "auto" && len(a.machines.Names) > 0 {
		name = hostsName
	}
	if name != "auto" {
		e, err := a.findEnvironment(name, "auto")
		if err != nil {
			return e, err
		}
		if err := e.missing(ctx); err != nil {
			return environment{}, fmt.Errorf("%s cannot be used here: %w. Run `coup doctor` to see what is missing", name, err)
		}
		return e, nil
	}
	for _, e := range a.environments() {
		if e.inside != nil && e.inside() {
			e.why = os.Getenv(reasonVariable)
			return e, nil
		}
	}
	var reasons []string
	for _, e := range a.environments() {
		err := e.missing(ctx)
		if ctx.Err() != nil {
			return environment{}, ctx.Err()
		}
		if err == nil {
			if e.why = strings.Join(reasons, "; "); e.why == "" {
				e.why = "the first available environment"
			}
			return e, nil
		}
		reasons = append(reasons, fmt.Sprintf("%s cannot be used: %v", e.name, err))
	}
	return environment{}, errors.New(strings.Join(reasons, "; "))
}

// real refuses the simulator to a command that needs real nodes.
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

// enter runs this command again where the environment needs it, and then ends it by an exitCode. It
// returns nil where the command can go on.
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
	return cli.ExitCode(code)
}
