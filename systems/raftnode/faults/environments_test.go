package faults_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/docker"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/client"
	"coup/systems/raftnode"
)

// insideVariable makes the test binary enter namespaces before it runs its tests.
const insideVariable = "COUP_NEMESIS_TEST_INSIDE"

func TestMain(m *testing.M) {
	netns.Init()
	if os.Getenv(insideVariable) != "" && !netns.Inside() {
		code, err := netns.Enter()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
		os.Exit(code)
	}
	if os.Getenv(buildsVariable) != "" {
		os.Exit(m.Run()) // the parent test process cleans up
	}
	os.Exit(runIn(m))
}

// buildsVariable names the directory of built programs. Processes inside namespaces use it too.
const buildsVariable = "COUP_NEMESIS_TEST_BUILDS"

// runIn runs the tests, and removes all that they built, images included.
func runIn(m *testing.M) int {
	dir, err := os.MkdirTemp("", "coup-nemesis-test-")
	if err == nil {
		err = errors.Join(os.Chmod(dir, 0o755), os.Setenv(buildsVariable, dir))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	code := m.Run()
	for agent, nodes := range imaged.of {
		for node := range nodes {
			if err := docker.RemoveImages(context.Background(), node, agent); err != nil {
				fmt.Fprintln(os.Stderr, err)
				code = max(code, 1)
			}
		}
	}
	return code
}

// imaged lists the binaries for which images were built.
var imaged = struct {
	sync.Mutex
	of map[string]map[string]bool
}{of: map[string]map[string]bool{}}

// inNamespaces runs a test with real nodes in network namespaces. It re-executes the test binary inside the namespaces,
// where the named subtests must pass.
func inNamespaces(t *testing.T, program string, o cluster.Options, try func(cluster.Cluster), subtests ...string) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	if netns.Inside() {
		o.Binary, o.Software = build(t, program), raftnode.System{}
		c, err := netns.Start(t.Context(), o)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
		try(c)
		return
	}
	if err := cluster.RequireCapabilities(netns.Capabilities(t.Context())); err != nil {
		t.Skip("no network namespaces: ", err)
	}
	build(t, program) // build outside, because modules cannot be fetched from inside
	child := exec.Command("/proc/self/exe", "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), insideVariable+"=yes")
	out, err := child.CombinedOutput()
	require.NoError(t, err, string(out))
	for _, name := range subtests {
		require.Contains(t, string(out), "--- PASS: "+t.Name()+"/"+name)
	}
}

// inDocker runs a test with real nodes in containers.
func inDocker(t *testing.T, program string, o cluster.Options, try func(cluster.Cluster)) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	if netns.Inside() {
		t.Skip("published ports are out of reach in here")
	}
	if err := docker.Ping(t.Context()); err != nil {
		t.Skip("no Docker engine: ", err)
	}
	node, agent := build(t, program), build(t, "../../../docker/agent/program")
	imaged.Lock()
	if imaged.of[agent] == nil {
		imaged.of[agent] = map[string]bool{}
	}
	imaged.of[agent][node] = true
	imaged.Unlock()
	o.Run, o.Binary, o.Software = fmt.Sprintf("%s-%d", o.Run, os.Getpid()), node, raftnode.System{}
	c, err := docker.Environment{Agent: agent}.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	try(c)
}

// This test queries the nodes directly. Catches faults whose proofs succeed although they have no effect on real
// processes and links, and faults that leave something broken.
func TestFaultsInNamespaces(t *testing.T) {
	t.Parallel()
	inNamespaces(t, "../../../cluster/netns/testdata/node", cluster.Options{Run: "faults", Nodes: 5, Dir: t.TempDir()},
		func(c cluster.Cluster) { tryAll(t, c) }, "crash-bridge", "half-open")
}

// Like TestFaultsInNamespaces, but in containers.
func TestFaultsInDocker(t *testing.T) {
	t.Parallel()
	inDocker(t, "../../../cluster/netns/testdata/node", cluster.Options{Run: "faults", Nodes: 3, Dir: t.TempDir()},
		func(c cluster.Cluster) { tryAll(t, c) })
}

var building sync.Mutex

// build builds a program once, optionally as another version. The build ID is specific to this test, so that no other
// test uses the same images.
func build(t *testing.T, source string, version ...string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	dir := os.Getenv(buildsVariable)
	path := filepath.Join(dir, strings.Join(append([]string{filepath.Base(source)}, version...), "-"))
	if _, err := os.Stat(path); err == nil {
		return path
	}
	own, err := os.MkdirTemp(dir, "") // process IDs are not unique across namespaces
	require.NoError(t, err)
	fresh := filepath.Join(own, filepath.Base(source))
	flags := "-s -w -buildid=" + dir
	if len(version) > 0 {
		flags += " -X coup/internal/version.stamp=" + version[0]
	}
	cmd := exec.Command("go", "build", "-ldflags", flags, "-o", fresh, source)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	require.NoError(t, os.Rename(fresh, path))
	return path
}

// load keeps writing at these nodes until the function that it returns is called. Without writes no
// disk fails, and no snapshot is taken.
func load(t *testing.T, nodes *client.Client, names []string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for _, id := range names {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = nodes.Write(ctx, id, fmt.Sprintf("load-%d", i%100), fmt.Sprint(id, i))
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	return func() { cancel(); writers.Wait() }
}

type n1Leads struct{}

func (n1Leads) Leaders(context.Context) []string { return []string{"n1"} }

func tryAll(t *testing.T, c cluster.Cluster) {
	for _, fault := range catalogue.All() {
		t.Run(fault.Name, func(t *testing.T) {
			if err := fault.Check(c); err != nil {
				t.Skip(err)
			}
			before := awaitWhole(t, c)
			ctx, cancel := context.WithCancel(t.Context())
			installed, out := fault.Install(ctx, c, n1Leads{}, rand.New(rand.NewPCG(7, 7)))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			switch {
			case fault.Name == "crash-bridge":
				requireLinks(t, c, out.Links, out.Targets...)
			case out.Degradation != nil:
				requireBad(t, c, out)
			case len(out.Links) > 0:
				requireLinks(t, c, out.Links)
			default:
				for _, n := range c.Nodes() {
					_, err := ask(n)
					require.Equal(t, slices.Contains(out.Targets, n.ID), err != nil, "%s: %v", n.ID, err)
				}
			}
			if restless, ok := installed.(nemesis.Periodic); ok {
				restless.Act(ctx) // heals, or moves to another node
				switch fault.Name {
				case "crash-bridge":
					awaitLife(t, c, out.Targets[0])
				case "flapping":
					requireLinks(t, c, nil)
				}
				restless.Act(ctx) // injects the fault again
			}
			cancel()
			healed := installed.Heal(ctx)
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Equal(t, nemesis.ResultHealed, installed.Heal(ctx).Result, "healing twice")

			after := awaitWhole(t, c)
			for _, n := range c.Nodes() {
				deaths := 0
				if slices.Contains(out.Targets, n.ID) && strings.HasPrefix(fault.Name, "kill") {
					deaths = 1
				}
				if slices.Contains(out.Targets, n.ID) && fault.Name == "crash-bridge" {
					require.Equal(t, 2, healed.Crashes)
					deaths = healed.Crashes
				}
				require.Equal(t, before[n.ID]+deaths, after[n.ID], "lives of %s", n.ID)
			}
			require.Empty(t, c.(cluster.ExitReporter).Unexpected())
		})
	}
}

// requireBad checks degraded links by sending requests between the nodes. TCP gets through all of them, unless hardly
// any packet passes or connections are refused.
func requireBad(t *testing.T, c cluster.Cluster, out nemesis.Outcome) {
	switch d := out.Degradation; {
	case d.Kind == cluster.Silence:
		requireLinks(t, c, out.Links)
	case d.Kind == cluster.Refuse, d.Kind == cluster.Limit:
		// The nodes reuse connections and shape no traffic, so the faults' own measurements are the only evidence.
	default:
		requireLinks(t, c, nil)
	}
	for i, l := range out.Links { // measurements of additional addresses follow these
		require.Equal(t, l, out.Measurements[i].Link)
	}
}

// awaitLife waits until a node responds. It has counted its start by then.
func awaitLife(t *testing.T, c cluster.Cluster, id string) {
	at := slices.IndexFunc(c.Nodes(), func(n cluster.Node) bool { return n.ID == id })
	require.Eventually(t, func() bool {
		_, err := ask(c.Nodes()[at])
		return err == nil
	}, 10*time.Second, 10*time.Millisecond)
}

// ask returns how often the node has been started.
func ask(n cluster.Node) (lives int, err error) {
	client := http.Client{Timeout: time.Second}
	response, err := client.Get(n.ClientURL)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	var a struct{ Lives int }
	err = json.NewDecoder(response.Body).Decode(&a)
	return a.Lives, err
}

// awaitWhole waits until each node responds to clients and to every other node. It returns how often each was started.
func awaitWhole(t *testing.T, c cluster.Cluster) map[string]int {
	t.Helper()
	lives := map[string]int{}
	for _, n := range c.Nodes() {
		require.Eventually(t, func() bool {
			count, err := ask(n)
			lives[n.ID] = count
			return err == nil
		}, 30*time.Second, 20*time.Millisecond, "%s never answers", n.ID)
	}
	requireLinks(t, c, nil)
	return lives
}

// requireLinks waits until requests between nodes fail on exactly the partitioned links. A request needs both
// directions.
func requireLinks(t *testing.T, c cluster.Cluster, cut []cluster.Link, leaveOut ...string) {
	t.Helper()
	client := http.Client{Timeout: 5 * time.Second}
	var wrong []string
	require.Eventually(t, func() bool {
		wrong = nil
		var mu sync.Mutex
		var group sync.WaitGroup
		for _, a := range c.Nodes() {
			for _, b := range c.Nodes() {
				if a == b || slices.Contains(leaveOut, a.ID) || slices.Contains(leaveOut, b.ID) {
					continue
				}
				group.Go(func() {
					there, back := cluster.Link{From: a.ID, To: b.ID}, cluster.Link{From: b.ID, To: a.ID}
					isCut := slices.Contains(cut, there) || slices.Contains(cut, back)
					passes := fetches(&client, a, b)
					for again := 0; !passes && !isCut && again < 10; again++ { // it may have lost a packet
						passes = fetches(&client, a, b)
					}
					if passes == isCut {
						mu.Lock()
						defer mu.Unlock()
						wrong = append(wrong, fmt.Sprintf("%s: passes %v", there, passes))
					}
				})
			}
		}
		group.Wait()
		return len(wrong) == 0
	}, 20*time.Second, 10*time.Millisecond, "links cut: %v; wrong: %v", cut, &wrong)
}

// fetches reports whether a node got a response from another.
func fetches(client *http.Client, from, to cluster.Node) bool {
	response, err := client.Get(from.ClientURL + "/fetch?url=http://" + to.Address + ":4100/")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}
