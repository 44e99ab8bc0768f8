package testbed

import (
	"context"
	"fmt"
	"os"

	"coup/cluster"
	"coup/docker"
	"coup/internal/usage"
	"coup/systems"
)

// The names of the environments, besides kubernetes.Name.
const (
	Docker     = "docker"
	Namespaces = "netns"
	Simulator  = "sim" // the one environment that is always available
	Hosts      = "hosts"
)

// An Environment is a place where nodes can run.
type Environment struct {
	Name string
	// Capabilities probes the environment's requirements by starting a node, and returns at least one. The environment
	// is usable if all that are not optional are met.
	Capabilities func(context.Context) []cluster.Capability
	// Start starts a cluster. It is nil for the simulator.
	Start func(context.Context, cluster.Options) (cluster.Cluster, error)
	// DryRun returns an unstarted cluster with the given size and software, to find out which faults it would support.
	DryRun func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster
	// Clean removes or lists the resources that killed runs left behind. It is nil if the environment cannot leave any.
	Clean func(context.Context, docker.CleanOptions) ([]string, error)
	// Warn returns a warning, with a remedy, if a system's nodes may fail to start here. It is called inside the
	// environment, and may be nil.
	Warn func(systems.System) error
	// inside reports whether this process can reach the nodes, and enterIt executes the command again where it can.
	// Both are nil if the nodes are reachable from anywhere.
	inside  func() bool
	enterIt func() (code int, err error)

	Why string // why it was chosen; empty if the user named it
}

// A NotCleanedError is the reason why Environment.Clean did nothing. It is not a failure.
type NotCleanedError struct{ error }

// Missing returns why nodes cannot run in the environment, or nil if they can.
func (e Environment) Missing(ctx context.Context) error {
	if e.inside != nil && e.inside() {
		return nil
	}
	return cluster.RequireCapabilities(e.Capabilities(ctx))
}

// Disposable reports whether coup can create any number of real clusters in the environment.
func (e Environment) Disposable() bool { return e.Name == Namespaces || e.Name == Docker }

// RequireRealNodes returns an error if e is the simulator. It is for commands that need real nodes.
func (e Environment) RequireRealNodes(command string) error {
	switch {
	case e.Start != nil:
		return nil
	case e.Why == "":
		return usage.Errorf("--env: %s needs real nodes: use %s", command, Names(Real, "auto"))
	}
	return fmt.Errorf(
		"%s needs real nodes, but no environment for them works here: %s. Run `coup doctor` to see what is missing", command,
		e.Why)
}

// reasonVariable passes the reason for choosing an environment to the command when it is executed again inside it.
const reasonVariable = "COUP_ENVIRONMENT_REASON"

// Entered reports whether Enter has started this process, which then repeats what the first one has done.
func Entered() bool {
	_, set := os.LookupEnv(reasonVariable)
	return set
}

// Enter executes this program again inside the environment if that is necessary, and returns its exit code. If entered
// is false, the work can continue in this process.
func (e Environment) Enter() (code int, entered bool, err error) {
	if e.inside == nil || e.inside() {
		return 0, false, nil
	}
	if err := os.Setenv(reasonVariable, e.Why); err != nil {
		return 0, false, err
	}
	if code, err = e.enterIt(); err != nil {
		return 0, false, fmt.Errorf("%s could not be entered: %w", e.Name, err)
	}
	return code, true, nil
}

// RemoveLeftovers removes the clusters of killed runs.
func (e Environment) RemoveLeftovers(ctx context.Context) (err error) {
	if e.Clean != nil {
		_, err = e.Clean(ctx, docker.CleanOptions{})
	}
	return err
}
