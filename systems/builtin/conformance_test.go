package builtin_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/builtin"
	"coup/systems/conformance"
)

// programVariable names a raftnode binary that was built before entering the namespaces.
const programVariable = "COUP_BUILTIN_TEST_RAFTNODE"

// TestMain runs all tests in namespaces where the nodes are reachable. It builds the binaries first, because there is
// no network access inside.
func TestMain(m *testing.M) {
	netns.Init()
	if netns.Inside() || cluster.RequireCapabilities(netns.Capabilities(context.Background())) != nil {
		os.Exit(m.Run())
	}
	code, err := enter()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func enter() (code int, err error) {
	dir, err := os.MkdirTemp("", "coup-builtin-test-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "raftnode")
	build := exec.Command("go", "build", "-C", "../..", "-o", program, "./cmd/raftnode")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	for _, name := range others() {
		system, err := builtin.Find(name)
		if err != nil {
			return 0, err
		}
		if _, err := system.Program(context.Background(), ""); err != nil {
			return 0, err
		}
	}
	if err := os.Setenv(programVariable, program); err != nil {
		return 0, err
	}
	return netns.Enter()
}

// others returns the third-party systems to test. They are optional because building them takes minutes.
func others() []string {
	if os.Getenv("COUP_OUTSIDE") == "" {
		return nil
	}
	return []string{"etcd", "nats", "hashicorp"}
}

// Against a real node, each system's client reports the outcomes of its operations correctly. Catches one that reports
// fail for an operation that took effect, or ok for one that did not, which causes false alarms and hides lost writes.
func TestClientsOutside(t *testing.T) {
	if !netns.Inside() {
		t.Skip("no network namespaces")
	}
	for _, name := range append([]string{"raftnode"}, others()...) {
		t.Run(name, func(t *testing.T) {
			system, err := builtin.Find(name)
			require.NoError(t, err)
			given := ""
			if name == "raftnode" {
				given = os.Getenv(programVariable)
			}
			program, err := system.Program(t.Context(), given)
			require.NoError(t, err)
			for _, load := range []string{"registers", "set", "log"} {
				t.Run(load, func(t *testing.T) { conforms(t, system, program, load) })
			}
		})
	}
}

// start starts nodes, and waits for a leader.
func start(t *testing.T, system systems.System, program, load string, nodes int) (systems.Settings,
	cluster.Cluster, leading) {
	settings := systems.Settings{Workload: load, Timeout: 500 * time.Millisecond, Clients: 1}
	settings.Cluster = cluster.Options{Run: "conformance", Nodes: nodes, Software: system,
		Binary: program, Dir: t.TempDir()}
	require.NoError(t, system.Check(settings))
	c, err := netns.Start(t.Context(), settings.Cluster)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	connection, err := system.Connect(settings, c.Nodes)
	require.NoError(t, err)
	t.Cleanup(connection.Close)
	view := leading{connection, c}
	require.Eventually(t, func() bool { return len(view.Leaders(t.Context())) == 1 }, time.Minute, 50*time.Millisecond)
	return settings, c, view
}

// leading is the view of a cluster that faults use.
type leading struct {
	systems.Connection
	cluster cluster.Cluster
}

// Ask implements nemesis.Observer.
func (l leading) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	n, err := systems.Find(l.cluster.Nodes(), node)
	if reported := l.Observe(ctx, n); err == nil && reported.Error != "" {
		err = errors.New(reported.Error)
	}
	return nemesis.Standing{}, err
}

// Leaders implements nemesis.View.
func (l leading) Leaders(ctx context.Context) (all []string) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // a server may not respond before it has a leader
	defer cancel()
	for _, n := range l.cluster.Nodes() {
		if reported := l.Observe(ctx, n); reported.Error == "" && reported.Leader == n.ID {
			all = append(all, n.ID)
		}
	}
	return all
}

// Each supported membership fault adds and removes members, and ends with the original membership. Catches admin
// commands that a system interprets differently, and a false alarm for a node that exits after its removal.
func TestMembersOutside(t *testing.T) {
	if !netns.Inside() || len(others()) == 0 {
		t.Skip("builds other people's systems, for minutes: set COUP_OUTSIDE=1")
	}
	for name, list := range map[string]string{"etcd": "grow,shrink,swap,replace", "nats": "grow,shrink,swap,replace",
		"hashicorp": "grow,shrink,swap,replace,remove-leader,readd"} {
		t.Run(name, func(t *testing.T) {
			system, err := builtin.Find(name)
			require.NoError(t, err)
			program, err := system.Program(t.Context(), "")
			require.NoError(t, err)
			_, c, view := start(t, system, program, "registers", 3)
			faults, err := catalogue.Parse(list)
			require.NoError(t, err)
			for _, f := range faults {
				require.NoError(t, f.Check(c))
				require.Eventually(t, func() bool { return len(view.Leaders(t.Context())) == 1 }, time.Minute, 50*time.Millisecond)
				installed, outcome := f.Install(t.Context(), c, view, rand.New(rand.NewPCG(1, 2)))
				require.Equal(t, nemesis.ResultInstalled, outcome.Result, "%s: %s", f.Name, outcome.Reason)
				healed := installed.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, "%s: %s", f.Name, healed.Reason)
			}
			require.Empty(t, c.(cluster.ExitReporter).Unexpected())
		})
	}
}

// The membership of third-party systems changes only if the user selects such faults or their group. Catches a group
// that is rejected, and servers that are removed although they cannot rejoin.
func TestWhichSystemsSupportMembershipChanges(t *testing.T) {
	for _, c := range []struct{ system, faults, want string }{
		{"etcd", "membership", "grow shrink swap replace concurrent-reconfig"},
		{"etcd", "all,swap", "swap"},
		{"etcd", "all", ""},
		{"nats", "membership", "grow shrink swap replace concurrent-reconfig"},
		{"nats@v2.10.22", "membership", ""},
	} {
		system, err := builtin.Find(c.system)
		require.NoError(t, err)
		selection, err := catalogue.Choose(c.faults)
		require.NoError(t, err)
		chosen, _, _ := selection.On(netns.DryRun(t.Context(), 5, system))
		var names []string
		for _, f := range chosen {
			if f.Class == nemesis.ClassMembership {
				names = append(names, f.Name)
			}
		}
		require.Equal(t, c.want, strings.Join(names, " "), "%s of %s", c.faults, c.system)
	}
}

// conforms starts one node, and runs the conformance kit on a client for it.
func conforms(t *testing.T, system systems.System, program, load string) {
	nodes, lookups := 1, 0
	if strings.HasPrefix(system.Name(), "nats") {
		nodes, lookups = 3, 1 // a single server never elects a leader
	}
	settings, c, _ := start(t, system, program, load, nodes)
	problems, err := conformance.Kit{
		URL: c.Nodes()[0].ClientURL, Workload: load, Lookups: lookups,
		Connect: func(nodes func() []cluster.Node) (systems.Connection, error) { return system.Connect(settings, nodes) },
	}.Problems(t.Context())
	require.NoError(t, err)
	require.Empty(t, problems)
}
