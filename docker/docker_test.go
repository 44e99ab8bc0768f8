package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	images "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/internal/testing/dockerlock"
	"coup/internal/testing/fakenode"
)

// built holds the binaries that the tests put into images.
var built struct {
	once             sync.Once
	dir, node, agent string
}

// TestMain removes the binaries that needDocker built, and the images that the tests made from them.
func TestMain(m *testing.M) {
	code := m.Run()
	if built.dir != "" {
		if err := errors.Join(RemoveImages(context.Background(), built.node, built.agent),
			os.RemoveAll(built.dir)); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	os.Exit(code)
}

// needDocker returns a Docker client, and builds the binaries if necessary. The build is unique to this process, which
// keeps its images separate from those of concurrent tests.
func needDocker(t *testing.T) *client.Client {
	t.Helper()
	c, err := dial(t.Context())
	if err != nil {
		t.Skip("no Docker engine: ", err)
	}
	built.once.Do(func() {
		built.dir, err = os.MkdirTemp("", "coup-docker-test-")
		require.NoError(t, err)
		built.node, built.agent = filepath.Join(built.dir, "node"), filepath.Join(built.dir, "agent")
		for path, source := range map[string]string{built.node: "../cluster/netns/testdata/node",
			built.agent: "./agent/program"} {
			build := exec.Command("go", "build", "-ldflags", fmt.Sprint("-buildid=", os.Getpid()), "-o", path, source)
			build.Env = append(os.Environ(), "CGO_ENABLED=0")
			out, err := build.CombinedOutput()
			require.NoError(t, err, string(out))
		}
	})
	return c
}

func startCluster(t *testing.T, o cluster.Options) *containers {
	t.Helper()
	return startSoftware(t, fakenode.System{}, o)
}

func startSoftware(t *testing.T, runs cluster.Software, o cluster.Options) *containers {
	t.Helper()
	return startIn(t, Environment{}, runs, o)
}

func startIn(t *testing.T, e Environment, runs cluster.Software, o cluster.Options) *containers {
	t.Helper()
	needDocker(t)
	o.Software, o.Binary, o.Dir = runs, built.node, t.TempDir()
	o.Run = fmt.Sprintf("%s%s-%d", t.Name(), o.Run, os.Getpid())
	e.Agent, e.Library = built.agent, viaDockertest
	c, err := e.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	return c.(*containers)
}

type answer struct {
	ID    string
	Lives int
	Peers string
	Lose  bool
	Extra string
	Join  bool
}

// ask waits until the node responds.
func ask(t *testing.T, n cluster.Node) (a answer) {
	t.Helper()
	client := http.Client{Timeout: time.Second}
	require.Eventually(t, func() bool {
		response, err := client.Get(n.ClientURL)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return json.NewDecoder(response.Body).Decode(&a) == nil
	}, 30*time.Second, 20*time.Millisecond, "%s never answers", n.ID)
	return a
}

// reaches reports whether one node gets a response from another over TCP.
func reaches(t *testing.T, from, to cluster.Node) bool {
	t.Helper()
	client := http.Client{Timeout: 5 * time.Second}
	response, err := client.Get(from.ClientURL + "/fetch?url=http://" + to.Address + ":4100/")
	require.NoError(t, err)
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Catches nodes that get wrong arguments or privileges, or cannot be reached by clients or by each other, and data and
// logs that cannot be copied out.
func TestNodesRespondInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 3, LoseUnsynced: true, PlainDisks: true, NodeArguments: []string{"--extra", "yes"}})
	require.Equal(t, "docker", c.Environment())
	nodes := c.Nodes()
	require.Len(t, nodes, 3)
	peers := fmt.Sprintf("n1=%s,n2=%s,n3=%s", nodes[0].Address, nodes[1].Address, nodes[2].Address)
	for _, n := range nodes {
		require.Equal(t, answer{ID: n.ID, Lives: 1, Lose: true, Extra: "yes", Peers: peers}, ask(t, n))
	}
	require.True(t, reaches(t, nodes[0], nodes[2]))
	require.Empty(t, c.Unexpected())

	for _, container := range []string{c.All()[0].Host.id, c.All()[0].Host.helper.Load().container} {
		found, err := inspect(t.Context(), c.client, container)
		require.NoError(t, err)
		require.False(t, found.HostConfig.Privileged)
		require.Equal(t, []string{"ALL"}, found.HostConfig.CapDrop)
		require.NotEmpty(t, found.HostConfig.LogConfig.Config["max-size"], "its log would fill the disk")
		if container == c.All()[0].Host.id {
			require.Empty(t, found.HostConfig.CapAdd)
		} else {
			require.Len(t, found.HostConfig.CapAdd, 1)
		}
		for _, bindings := range found.NetworkSettings.Ports {
			for _, b := range bindings {
				require.Equal(t, "127.0.0.1", b.HostIP.String())
			}
		}
	}

	require.NoError(t, c.Collect(t.Context(), true))
	log, err := os.ReadFile(filepath.Join(c.Options.Dir, "nodes/n2/node.log"))
	require.NoError(t, err)
	require.Equal(t, "node n2 begins\n", string(log))
	lives, err := os.ReadFile(filepath.Join(c.Options.Dir, "nodes/n2/data/lives"))
	require.NoError(t, err)
	require.Equal(t, "x", string(lives))
	state, err := c.Process(t.Context(), "n2")
	require.NoError(t, err)
	require.Equal(t, "running", state.State, "it goes on after its data was copied")
}

// Catches a cluster that does not start because its run has a long name.
func TestLongNamesInDocker(t *testing.T) {
	t.Run(strings.Repeat("a", 64), func(t *testing.T) {
		c := startCluster(t, cluster.Options{Nodes: 1})
		ask(t, c.Nodes()[0])
	})
}

// Catches a kill that has no effect, a restart with different data, a different address or no packet rules, and an
// intended kill that is reported as a crash.
func TestKillAndRestartInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 2})
	n := c.Nodes()[0]
	ask(t, n)
	ask(t, c.Nodes()[1])
	before, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "running", before.State)
	require.ErrorContains(t, c.Restart(t.Context(), "n1"), "runs")
	cut := []cluster.Link{{From: "n2", To: "n1"}}
	require.NoError(t, c.Cut(t.Context(), cut))

	require.NoError(t, c.Kill(t.Context(), "n1"))
	dead, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, cluster.ProcessState{State: "dead"}, dead)
	require.ErrorIs(t, c.Kill(t.Context(), "n1"), os.ErrProcessDone)

	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Equal(t, 2, ask(t, n).Lives, "it must live on the same data")
	after, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "running", after.State)
	require.NotEqual(t, before.PID, after.PID)
	require.False(t, reaches(t, c.Nodes()[1], n), "the link is still cut")
	require.NoError(t, c.Restore(t.Context(), cut))
	require.True(t, reaches(t, c.Nodes()[1], n))
	require.Empty(t, c.Unexpected())
}

// Catches a pause that does not stop the node.
func TestPauseAndResumeInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 2})
	for _, n := range c.Nodes() {
		ask(t, n)
	}
	require.NoError(t, c.Pause(t.Context(), "n1"))
	state, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "paused", state.State)
	require.False(t, reaches(t, c.Nodes()[1], c.Nodes()[0]))
	require.NoError(t, c.Resume(t.Context(), "n1"))
	require.Equal(t, 1, ask(t, c.Nodes()[0]).Lives)
	require.NoError(t, c.Pause(t.Context(), "n1"), "Close must take a frozen node away too")
}

// Catches a cut in the wrong direction, one that blocks clients, and healing that has no effect.
func TestPartitionAndHealInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 3})
	nodes := c.Nodes()
	for _, n := range nodes {
		ask(t, n)
	}
	links := []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}, {From: "n1", To: "n3"}}
	received := func() (got []int) {
		probes, err := c.Probe(t.Context(), links)
		require.NoError(t, err)
		for _, p := range probes {
			got = append(got, p.Received)
		}
		return got
	}
	expect := func(want ...int) {
		t.Helper()
		require.Eventually(t, func() bool { return slices.Equal(received(), want) }, 10*time.Second, time.Millisecond)
	}
	expect(5, 5, 5)
	require.NoError(t, c.Cut(t.Context(), links[:1]))
	expect(0, 5, 5)
	require.ErrorContains(t, c.Cut(t.Context(), links[:1]), "already cut")
	require.False(t, reaches(t, nodes[0], nodes[1]))
	require.True(t, reaches(t, nodes[0], nodes[2]))
	ask(t, nodes[1])
	require.NoError(t, c.Restore(t.Context(), links[:1]))
	expect(5, 5, 5)
	require.True(t, reaches(t, nodes[0], nodes[1]))
	require.ErrorContains(t, c.Restore(t.Context(), links[:1]), "the fault is not active")
}

// Catches an unreported crash, because a run must not overlook a node that exits on its own. It also catches a node
// that is reported as dead before it can be restarted.
func TestUnexpectedDeathInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 1})
	n := c.Nodes()[0]
	ask(t, n)
	request, err := http.NewRequest(http.MethodPost, n.ClientURL+"/crash", nil)
	require.NoError(t, err)
	if response, err := http.DefaultClient.Do(request); err == nil {
		response.Body.Close()
	}
	require.Eventually(t, func() bool { return len(c.Unexpected()) == 1 }, 20*time.Second, 20*time.Millisecond)
	death := c.Unexpected()[0]
	require.Equal(t, "n1", death.Node)
	require.Equal(t, "exit status 7", death.Exit)
	require.Equal(t, []string{"node n1 begins", "panic: the test asked for it"}, death.Log)
	// A node can be restarted as soon as it is reported as dead.
	for range 5 {
		require.Eventually(t, func() bool {
			state, err := c.Process(t.Context(), death.Node)
			return err == nil && state.State == "dead"
		}, 20*time.Second, time.Millisecond)
		require.NoError(t, c.Restart(t.Context(), death.Node))
		ask(t, n)
		if response, err := http.Post(n.ClientURL+"/crash", "", nil); err == nil {
			response.Body.Close()
		}
	}
}

// left returns the containers, networks and volumes that Docker still has for a run.
func left(t *testing.T, c *client.Client, run string) (all []string) {
	t.Helper()
	of := client.Filters{}.Add("label", labelRun+"="+run)
	containers, err := c.ContainerList(context.Background(), client.ContainerListOptions{All: true, Filters: of})
	require.NoError(t, err)
	for _, x := range containers.Items {
		all = append(all, x.Names...)
	}
	networks, err := c.NetworkList(context.Background(), client.NetworkListOptions{Filters: of})
	require.NoError(t, err)
	for _, x := range networks.Items {
		all = append(all, x.Name)
	}
	return all
}

// volumesOf returns the volumes that a run's containers have mounted.
func volumesOf(t *testing.T, c *client.Client, run string) (names []string) {
	t.Helper()
	of := client.Filters{}.Add("label", labelRun+"="+run)
	containers, err := c.ContainerList(context.Background(), client.ContainerListOptions{All: true, Filters: of})
	require.NoError(t, err)
	for _, x := range containers.Items {
		for _, mount := range x.Mounts {
			names = append(names, mount.Name)
		}
	}
	return names
}

// Catches resources left behind by a closed cluster, or by one whose start was interrupted.
func TestCloseLeavesNothingInDocker(t *testing.T) {
	engine := needDocker(t)
	c := startCluster(t, cluster.Options{Nodes: 2})
	require.NotEmpty(t, left(t, engine, c.Options.Run))
	volumes := volumesOf(t, engine, c.Options.Run)
	require.Len(t, volumes, 4, "one for each node's data, and one for what it did")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, c.Close(cancelled), "an interrupted run closes too")
	require.NoError(t, c.Close(t.Context()))
	require.Empty(t, left(t, engine, c.Options.Run))
	for _, volume := range volumes {
		_, err := engine.VolumeInspect(t.Context(), volume, client.VolumeInspectOptions{})
		require.True(t, errdefs.IsNotFound(err), err)
	}

	for _, when := range []string{"creating a network", "starting"} {
		interrupted, interrupt := context.WithCancel(t.Context())
		run := fmt.Sprintf("interrupted-%d", os.Getpid())
		_, err := Environment{Library: viaDockertest, Agent: built.agent}.Start(interrupted, cluster.Options{
			Run: run, Nodes: 2, Software: fakenode.System{}, Binary: built.node, Dir: t.TempDir(),
			Progress: func(what string) {
				if strings.HasPrefix(what, when) {
					interrupt()
				}
			},
		})
		require.ErrorIs(t, err, context.Canceled)
		require.Empty(t, left(t, engine, run), when)
	}
}

// Catches a cleanup that removes resources in use, or leaves those of a dead run.
func TestCleanRemovesDeadRunsOnlyInDocker(t *testing.T) {
	engine := needDocker(t)
	dockerlock.Hold(t)
	labels, err := runLabels(fmt.Sprintf("alive-%d", os.Getpid()))
	require.NoError(t, err)
	dead, err := runLabels(fmt.Sprintf("dead-%d", os.Getpid()))
	require.NoError(t, err)
	ended, err := cluster.Self()
	require.NoError(t, err)
	ended.PID = 4194304 // no pid is that high
	dead[labelOwner] = ended.String()
	foreign, err := runLabels(fmt.Sprintf("foreign-%d", os.Getpid()))
	require.NoError(t, err)
	foreign[labelOwner], foreign[labelHost] = dead[labelOwner], "elsewhere.example"
	for _, l := range []map[string]string{labels, dead, foreign} {
		network, _, err := createNetwork(t.Context(), engine, containerName(l[labelRun]), l)
		require.NoError(t, err)
		t.Cleanup(func() {
			if len(left(t, engine, l[labelRun])) > 0 {
				_, err := engine.NetworkRemove(context.Background(), network, client.NetworkRemoveOptions{})
				require.NoError(t, err)
			}
		})
	}
	would, err := Environment{Library: viaDockertest}.Clean(t.Context(), CleanOptions{DryRun: true, Images: true})
	require.NoError(t, err)
	require.Contains(t, would, "network "+containerName(dead[labelRun]))
	require.False(t, slices.ContainsFunc(would, func(what string) bool { return strings.HasPrefix(what, "image ") }),
		"a run is alive: %q", would)
	require.NotEmpty(t, left(t, engine, dead[labelRun]))
	removed, err := Environment{Library: viaDockertest}.Clean(t.Context(), CleanOptions{})
	require.NoError(t, err)
	require.Contains(t, removed, "network "+containerName(dead[labelRun]))
	require.Empty(t, left(t, engine, dead[labelRun]))
	require.NotEmpty(t, left(t, engine, labels[labelRun]))
	require.NotEmpty(t, left(t, engine, foreign[labelRun]))
}

// Catches a Docker daemon that is reported as usable although it cannot run a node, and the reverse. It also catches a
// trial that conflicts with or removes another's, since two instances of coup in different containers may have the same
// pid and share a daemon.
func TestCapabilitiesInDocker(t *testing.T) {
	engine := needDocker(t)
	labels, err := runLabels(fmt.Sprintf("trial-%d-%d", os.Getpid(), trials.Load()+1))
	require.NoError(t, err)
	labels[labelOwner], labels[labelHost] = "1-1-1", "elsewhere.example"
	network, _, err := createNetwork(t.Context(), engine, "coup-elsewhere-"+labels[labelRun], labels)
	require.NoError(t, err)
	defer func() {
		_, err := engine.NetworkRemove(context.Background(), network, client.NetworkRemoveOptions{})
		require.NoError(t, err)
	}()
	steps := func(found []cluster.Capability) (names []string) {
		for _, c := range found {
			require.True(t, c.OK || c.Optional, c)
			if !c.Optional {
				names = append(names, c.Name)
			}
		}
		return names
	}
	require.Equal(t, []string{"engine", "program", "image", "network", "packet agent", "node", "pause", "packet rules"},
		steps(Environment{Library: viaDockertest}.try(t.Context(), built.agent))[:8])
	require.NotEmpty(t, left(t, engine, labels[labelRun]))

	refused := Environment{Library: viaDockertest}.try(t.Context(), os.Args[0]+".missing")
	last := refused[len(refused)-1]
	require.Equal(t, "program", last.Name)
	require.False(t, last.OK)
}

// Catches nodes that are unreachable when the Docker daemon's 127.0.0.1 is not coup's.
func TestNodesBehindATunnelInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 1})
	elsewhere := strings.HasPrefix(os.Getenv("DOCKER_HOST"), "tcp:") // such as docker:dind next to a CI job
	require.Equal(t, elsewhere, c.All()[0].Host.helper.Load().tunnelled, "only an engine on this machine is reached by ports")
	through := &tunnel{life: c.ended, engine: c.client, container: c.All()[0].Host.helper.Load().container}
	url, err := through.listen(cluster.ClientPort)
	require.NoError(t, err)
	n := c.Nodes()[0]
	n.ClientURL = url
	require.Equal(t, "n1", ask(t, n).ID)
	require.NoError(t, through.relay.Close())
	require.Equal(t, "n1", ask(t, n).ID, "a relay that was lost is started again")
}

// Catches a dynamically linked binary that is not rejected early, and would fail in the container with "no such file".
func TestDynamicBinaryIsRefused(t *testing.T) {
	var program bytes.Buffer
	header := elf.Header64{Type: uint16(elf.ET_EXEC), Machine: uint16(elf.EM_X86_64), Version: 1, Phoff: 64, Ehsize: 64,
		Phentsize: 56, Phnum: 1}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01") // 64 bits, little endian
	require.NoError(t, binary.Write(&program, binary.LittleEndian, header))
	require.NoError(t, binary.Write(&program, binary.LittleEndian, elf.Prog64{Type: uint32(elf.PT_INTERP)}))
	dynamic, text := filepath.Join(t.TempDir(), "dynamic"), filepath.Join(t.TempDir(), "text")
	require.NoError(t, os.WriteFile(dynamic, program.Bytes(), 0o600))
	require.NoError(t, os.WriteFile(text, []byte("package main"), 0o600))

	_, err := programFor(dynamic, "amd64")
	require.ErrorContains(t, err, "CGO_ENABLED=0")
	_, err = programFor(text, "amd64")
	require.ErrorContains(t, err, "not a Linux binary")
}

// Catches an archive that writes outside the directory that it is unpacked into.
func TestUnpackStaysInside(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range []string{"data/", "data/a/b", "data/../../evil", "../evil", "/evil"} {
		h := &tar.Header{Name: name, Mode: 0o644, Size: 1, Typeflag: tar.TypeReg}
		if strings.HasSuffix(name, "/") {
			h.Size, h.Typeflag = 0, tar.TypeDir
		}
		require.NoError(t, w.WriteHeader(h))
		if h.Size > 0 {
			_, err := w.Write([]byte("x"))
			require.NoError(t, err)
		}
	}
	require.NoError(t, w.Close())
	dir := filepath.Join(t.TempDir(), "in", "target")
	_ = disk.Unpack(&archive, dir, stripTopDirectory)
	require.FileExists(t, filepath.Join(dir, "a/b"))
	require.NoFileExists(t, filepath.Join(dir, "../evil"))
	require.NoFileExists(t, filepath.Join(dir, "../../evil"))
}

// Catches a subnet that overlaps one that this machine uses.
func TestSubnetsInUseAreSeen(t *testing.T) {
	addresses, err := net.InterfaceAddrs()
	require.NoError(t, err)
	for _, a := range addresses {
		if p := netip.MustParsePrefix(a.String()); p.Addr().Is4() {
			require.True(t, overlapsLocalSubnet(netip.PrefixFrom(p.Addr(), 24).Masked()), a)
		}
	}
	require.False(t, overlapsLocalSubnet(netip.MustParsePrefix("203.0.113.0/24")))
	require.NotEqual(t, candidate(0), candidate(1))
	require.Equal(t, "10.77.64.13", addressOf(candidate(0), 3).String())
}

// Catches a graceful stop that kills the node or is reported as a crash, and an added node that starts as an initial
// member or is unreachable. It also catches a removed node that is still present or returns with data on a disk that
// should be empty, and logs that are deleted with a disk.
func TestStopAddAndRemoveInDocker(t *testing.T) {
	c := startCluster(t, cluster.Options{Nodes: 1, ActionLog: true})
	first := c.Nodes()[0]
	ask(t, first)
	require.NoError(t, c.Stop(t.Context(), "n1"))
	require.ErrorIs(t, c.Stop(t.Context(), "n1"), os.ErrProcessDone)
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Equal(t, 2, ask(t, first).Lives)

	added, err := c.Add(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, []cluster.Node{first, added}, c.Nodes())
	require.Equal(t, answer{ID: "n2", Lives: 1, Join: true, Peers: "n1=" + first.Address}, ask(t, added))
	require.True(t, reaches(t, first, added))
	require.ErrorContains(t, c.Remove(t.Context(), "n2", true), "runs")
	for i, wipe := range []bool{false, true} {
		require.NoError(t, c.Kill(t.Context(), "n2"))
		require.NoError(t, c.Remove(t.Context(), "n2", wipe))
		require.Len(t, c.Nodes(), 1)
		again, err := c.Add(t.Context(), "n2")
		require.NoError(t, err)
		require.Equal(t, added.ClientURL, again.ClientURL)
		require.Equal(t, []int{2, 1}[i], ask(t, again).Lives)
		require.Equal(t, i, again.Wiped)
	}
	require.NoError(t, c.Collect(t.Context(), true))
	for name, lives := range map[string]int{"node.log": 2, "node-2.log": 1} {
		log, err := os.ReadFile(filepath.Join(c.Options.Dir, "nodes/n2", name))
		require.NoError(t, err)
		require.Equal(t, lives, strings.Count(string(log), "node n2 begins"), name)
	}
	actions, err := os.ReadFile(filepath.Join(c.Options.Dir, "nodes/n2", actionFile))
	require.NoError(t, err)
	require.Equal(t, 3, strings.Count(string(actions), "begins"), "the action log is of all lives")
	require.FileExists(t, filepath.Join(c.Options.Dir, "nodes/n2/data/lives"))
	require.Empty(t, c.Unexpected())
}

// Catches an image that lost its tag because two runs built it at the same time. Docker lists such an image under a
// name that it does not accept as a reference.
func TestUntaggedImagesHaveAName(t *testing.T) {
	for _, c := range []struct {
		name  string
		found images.Summary
		want  []string
	}{
		{"tagged", images.Summary{ID: "sha256:1", RepoTags: []string{"coup/agent:1", "coup/agent:2"}},
			[]string{"coup/agent:1", "coup/agent:2"}},
		{"untagged", images.Summary{ID: "sha256:1", RepoTags: []string{"<none>:<none>"}}, []string{"sha256:1"}},
		{"no tags at all", images.Summary{ID: "sha256:1"}, []string{"sha256:1"}},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.want, names(c.found)) })
	}
}
