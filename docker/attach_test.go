package docker

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/docker/compose"
	"coup/internal/testing/fakenode"
)

// attachedSoftware is software in containers that coup did not start.
type attachedSoftware struct {
	fakenode.System
	to cluster.Attachment
}

func (o attachedSoftware) Traits() cluster.Traits {
	return cluster.Traits{Containers: true, Attached: &o.to, Port: 8080}
}

// A containerFixture starts containers for a test, independently of coup.
type containerFixture struct {
	t      *testing.T
	engine *client.Client
	image  string
}

func newContainerFixture(t *testing.T) containerFixture {
	engine := needDocker(t)
	made := image{name: "others", program: built.node, architecture: runtime.GOARCH,
		command: []string{"/shop", "--listen-http", ":8080", "--data", "/data"}}
	tag, err := made.ensure(t.Context(), engine, func(string, ...any) {})
	require.NoError(t, err)
	return containerFixture{t, engine, tag}
}

// name returns a container or network name that is unique to this test.
func (y containerFixture) name(word string) string {
	return fmt.Sprintf("others-%d-%s", os.Getpid(), word)
}

func (y containerFixture) network(word string) string {
	y.t.Helper()
	_, err := y.engine.NetworkCreate(y.t.Context(), y.name(word), client.NetworkCreateOptions{Driver: "bridge"})
	require.NoError(y.t, err)
	y.t.Cleanup(func() {
		_, _ = y.engine.NetworkRemove(context.Background(), y.name(word), client.NetworkRemoveOptions{})
	})
	return y.name(word)
}

func (y containerFixture) start(word string, host container.HostConfig, further ...string) string {
	y.t.Helper()
	port := ":8080"
	if host.NetworkMode.IsContainer() {
		port = ":8081"
	}
	made, err := y.engine.ContainerCreate(y.t.Context(), client.ContainerCreateOptions{
		Name: y.name(word), HostConfig: &host, NetworkingConfig: &network.NetworkingConfig{},
		Config: &container.Config{Image: y.image, Volumes: map[string]struct{}{"/data": {}},
			Cmd: []string{"--id", word, "--listen-http", port}},
	})
	require.NoError(y.t, err)
	y.t.Cleanup(func() {
		_, _ = y.engine.ContainerRemove(context.Background(), made.ID,
			client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
	})
	for _, n := range further {
		_, err := y.engine.NetworkConnect(y.t.Context(), n, client.NetworkConnectOptions{Container: made.ID})
		require.NoError(y.t, err)
	}
	_, err = y.engine.ContainerStart(y.t.Context(), made.ID, client.ContainerStartOptions{})
	require.NoError(y.t, err)
	return y.name(word)
}

func (y containerFixture) attach(nodes int, containers ...string) cluster.Cluster {
	y.t.Helper()
	c, err := Environment{Library: viaDockertest, Agent: built.agent}.Start(y.t.Context(), cluster.Options{
		Run: y.name("run"), Nodes: nodes, Software: attachedSoftware{to: cluster.Attachment{Containers: containers}},
		Dir: y.t.TempDir(),
	})
	require.NoError(y.t, err)
	y.t.Cleanup(func() { require.NoError(y.t, c.Close(context.Background())) })
	return c
}

// Catches a cut that a restart undoes or that leaves a second network open, clients that use a node's old address, a
// container that is not left running, and leftover rules or helpers.
func TestAttachedContainersInDocker(t *testing.T) {
	y := newContainerFixture(t)
	front, back := y.network("front"), y.network("back")
	host := container.HostConfig{NetworkMode: container.NetworkMode(front),
		RestartPolicy: container.RestartPolicy{Name: "unless-stopped"}}
	a, b := y.start("a", host, back), y.start("b", host, back)
	sidecar := y.start("sidecar", container.HostConfig{NetworkMode: container.NetworkMode("container:" + b)})
	c := y.attach(2, a, sidecar, b).(killable)
	all := c.lasting.(*attached)
	require.Equal(t, []string{b, sidecar}, []string{all.All()[1].Host.parts[0].name, all.All()[1].Host.parts[1].name},
		"they share a network: they are one node")
	for i, n := range c.Nodes() {
		require.Equal(t, []string{"a", "b"}[i], ask(t, n).ID)
	}
	fetch := func(from cluster.Node, url string) int {
		answer, err := http.Get(from.ClientURL + "/fetch?url=" + url)
		require.NoError(t, err)
		return answer.StatusCode
	}
	into := []cluster.Link{{From: "n1", To: "n2"}}
	require.NoError(t, c.Cut(t.Context(), into))
	cut := func() {
		t.Helper()
		found, err := inspect(t.Context(), y.engine, b)
		require.NoError(t, err)
		_, all, err := addressesOf(found)
		require.NoError(t, err)
		require.Len(t, all, 2)
		for _, address := range all {
			require.Equal(t, http.StatusBadGateway, fetch(c.Nodes()[0], fmt.Sprintf("http://%s:8080/", address)))
		}
	}
	cut()
	require.NoError(t, c.Kill(t.Context(), "n2"))
	require.Empty(t, c.Nodes()[1].ClientURL)
	state, err := c.Process(t.Context(), "n2")
	require.NoError(t, err)
	require.Equal(t, "dead", state.State)
	// This container takes the address that is now free.
	taker := y.start("taker", container.HostConfig{NetworkMode: container.NetworkMode(front)})
	require.NoError(t, c.Restart(t.Context(), "n2"))
	require.Equal(t, 2, ask(t, c.Nodes()[1]).Lives)
	cut()
	require.Equal(t, http.StatusOK, fetch(c.Nodes()[0], fmt.Sprintf("http://%s:8080/", taker)),
		"who has the old address is not cut off")
	warnings, _ := c.Caveats()
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "changed the address of n2")
	require.NoError(t, all.guardCuts(t.Context()))
	require.True(t, all.caveats.blocked, "the cut has dropped packets of n1")

	// The run is killed while a node is paused, another is dead, and a link is cut.
	require.NoError(t, c.Pause(t.Context(), "n1"))
	require.NoError(t, c.Kill(t.Context(), "n2"))
	all.end()
	_, err = Environment{Library: viaDockertest}.remove(t.Context(), y.engine, false,
		func(labels map[string]string) bool { return labels[labelRun] == y.name("run") })
	require.NoError(t, err)
	require.Empty(t, left(t, y.engine, y.name("run")))
	again := y.attach(2, a, b)
	for _, n := range again.Nodes() {
		ask(t, n)
	}
	require.Equal(t, http.StatusOK, fetch(again.Nodes()[0], fmt.Sprintf("http://%s:8080/", b)))
}

// Catches a cut between containers that leaves IPv6 open, or whose proof does not cover IPv6.
func TestContainersWithIPv6InDocker(t *testing.T) {
	y, on := newContainerFixture(t), true
	subnet := netip.MustParsePrefix(fmt.Sprintf("fd00:c0:%x::/64", os.Getpid()%0x10000))
	_, err := y.engine.NetworkCreate(t.Context(), y.name("six"), client.NetworkCreateOptions{Driver: "bridge",
		EnableIPv6: &on, IPAM: &network.IPAM{Driver: "default", Config: []network.IPAMConfig{{Subnet: subnet}}}})
	if err != nil {
		t.Skip("this engine makes no network with IPv6: ", err)
	}
	t.Cleanup(func() {
		_, _ = y.engine.NetworkRemove(context.Background(), y.name("six"), client.NetworkRemoveOptions{})
	})
	host := container.HostConfig{NetworkMode: container.NetworkMode(y.name("six"))}
	a, b := y.start("a", host), y.start("b", host)
	c := y.attach(2, a, b).(killable)
	for _, n := range c.Nodes() {
		ask(t, n)
	}
	found, err := inspect(t.Context(), y.engine, b)
	require.NoError(t, err)
	six := found.NetworkSettings.Networks[y.name("six")].GlobalIPv6Address
	fetch := func() int {
		answer, err := http.Get(c.Nodes()[0].ClientURL + fmt.Sprintf("/fetch?url=http://[%s]:8080/", six))
		require.NoError(t, err)
		return answer.StatusCode
	}
	require.Equal(t, http.StatusOK, fetch())
	into := []cluster.Link{{From: "n1", To: "n2"}}
	require.NoError(t, c.Cut(t.Context(), into))
	require.Equal(t, http.StatusBadGateway, fetch())
	probes, err := c.Probe(t.Context(), into)
	require.NoError(t, err)
	require.Greater(t, len(probes), 1, "by IPv4 and by IPv6")
	for _, p := range probes {
		require.Zero(t, p.Received, p.By)
	}
	require.NoError(t, c.Restore(t.Context(), into))
	require.Equal(t, http.StatusOK, fetch())
}

// Catches a node that is unreachable after Docker restarts it on its own, and one whose exit is not reported.
func TestRestartPolicyInDocker(t *testing.T) {
	y := newContainerFixture(t)
	c := y.attach(1, y.start("again", container.HostConfig{RestartPolicy: container.RestartPolicy{Name: "always"}})).(killable)
	reached := func() cluster.Node {
		require.Eventually(t, func() bool { return c.Nodes()[0].ClientURL != "" }, 30*time.Second, 10*time.Millisecond)
		return c.Nodes()[0]
	}
	for lives := range 2 {
		require.Equal(t, lives+1, ask(t, reached()).Lives)
		if response, err := http.Post(c.Nodes()[0].ClientURL+"/crash", "", nil); err == nil {
			response.Body.Close()
		}
		require.Eventually(t, func() bool { return len(c.Unexpected()) == lives+1 }, 30*time.Second, 10*time.Millisecond)
		death := c.Unexpected()[lives]
		require.Equal(t, "exit status 7", death.Exit)
		require.Equal(t, "its restart policy", death.Again)
		require.False(t, death.Stopped)
	}
	require.Equal(t, 3, ask(t, reached()).Lives)
	require.NoError(t, c.Kill(t.Context(), "n1"))
	state, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "dead", state.State, "the engine leaves a container alone that was killed by order")
	require.NoError(t, c.Restart(t.Context(), "n1"))
	require.Equal(t, 4, ask(t, reached()).Lives)
	require.Len(t, c.Unexpected(), 2)
}

// Catches a kill that destroys a node's in-memory disk, and one that is skipped only because of a scratch directory.
func TestDataInMemoryInDocker(t *testing.T) {
	y := newContainerFixture(t)
	for path, lost := range map[string]bool{"/data": true, "/tmp": false} {
		name := y.start("memory"+path[1:], container.HostConfig{Tmpfs: map[string]string{path: ""}})
		c := y.attach(1, name)
		_, kills := c.(cluster.Killer)
		require.Equal(t, !lost, kills)
		if lost {
			require.Contains(t, c.(fleeting).Fleeting(), name+" has a tmpfs at /data")
		}
		require.NoError(t, c.Close(t.Context()))
	}
}

// Catches a run that fails because Docker does not provide a container's log, and one that does not mention the missing
// log.
func TestUnreadableLogInDocker(t *testing.T) {
	y := newContainerFixture(t)
	for driver, mute := range map[string]bool{"none": true, "json-file": false} {
		name := y.start("log"+driver, container.HostConfig{LogConfig: container.LogConfig{Type: driver}})
		c := y.attach(1, name)
		ask(t, c.Nodes()[0])
		require.NoError(t, c.Collect(t.Context(), false))
		dir := c.(killable).lasting.(*attached).Options.Dir
		log, _ := os.ReadFile(filepath.Join(dir, "nodes/n1", nodelog.LostFile))
		require.Equal(t, mute, strings.HasPrefix(string(log), cluster.UnreadableLog), string(log))
		require.NoError(t, c.Close(t.Context()))
	}
}

// Catches services whose data a kill destroys, in each way that a compose file can declare it, and a scratch directory
// that is mistaken for data.
func TestComposeFilesWithDataInMemory(t *testing.T) {
	for text, lost := range map[string]bool{
		"services: {a: {tmpfs: /data}}":                                                        true,
		"services: {a: {tmpfs: ['/tmp', '/data:size=64m']}}":                                   true,
		"services: {a: {volumes: [{type: tmpfs, target: /data}]}}":                             true,
		"services: {a: {volumes: ['x:/data:rw']}}\nvolumes: {x: {driver_opts: {type: tmpfs}}}": true,
		"services: {a: {post_start: [{command: init}]}}":                                       true,
		"services: {a: {tmpfs: [/tmp, /run/a]}}":                                               false,
		"services: {a: {volumes: ['x:/data:rw']}}\nvolumes: {x: {}}":                           false,
		"services: {a: {}, b: {tmpfs: /data}}":                                                 false,
	} {
		var f compose.File
		require.NoError(t, yaml.Unmarshal([]byte(text), &f))
		require.Equal(t, lost, composeRestartObstacle(f, []string{"a"}) != "", text)
	}
}

// Catches faults that would hit the whole machine, two containers that count as two nodes although they are one, and a
// kill that leaves no container to restart.
func TestUnsuitableContainersAreRejectedInDocker(t *testing.T) {
	y := newContainerFixture(t)
	refused := func(name string) string {
		_, err := Attachable(t.Context(), cluster.Attachment{Containers: []string{name}})
		require.Error(t, err)
		return err.Error()
	}
	require.Contains(t, refused(y.name("nobody")), "there is no container")
	host := y.start("host", container.HostConfig{NetworkMode: "host"})
	if found, err := inspect(t.Context(), y.engine, host); err == nil && found.State.Running {
		require.Contains(t, refused(host), "whole machine")
	}
	fleeting := y.start("fleeting", container.HostConfig{AutoRemove: true})
	c := y.attach(1, fleeting)
	_, kills := c.(cluster.Killer)
	require.False(t, kills)
	_, pauses := c.(cluster.Pauser)
	require.True(t, pauses)
	require.Contains(t, refused(fleeting), "is testing ")
}
