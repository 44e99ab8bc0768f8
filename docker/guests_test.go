package docker

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
)

// Catches nodes that swap their addresses when they restart in another order, during a run or at its end.
func TestAddressesSurviveRestartsInDocker(t *testing.T) {
	y := newContainerFixture(t)
	host := container.HostConfig{NetworkMode: container.NetworkMode(y.network("plain"))}
	names := []string{y.start("a", host), y.start("b", host), y.start("c", host)}
	c := y.attach(3, names[2], names[1], names[0]).(killable)
	before := c.Nodes()
	require.NoError(t, nodes.Each(before, func(n cluster.Node) error { return c.Kill(t.Context(), n.ID) }))
	require.NoError(t, c.Restart(t.Context(), "n1"))
	warnings, _ := c.Caveats()
	require.Empty(t, warnings)
	require.NoError(t, c.Close(t.Context()))
	require.Empty(t, left(t, y.engine, y.name("run")))
	for i, name := range names {
		found, err := inspect(t.Context(), y.engine, name)
		require.NoError(t, err)
		address, _, err := addressesOf(found)
		require.NoError(t, err)
		require.Equal(t, before[2-i].Address, address.String())
	}
}

func TestFreeAddressesBelow(t *testing.T) {
	var n network.Inspect
	n.IPAM.Config = []network.IPAMConfig{{Subnet: netip.MustParsePrefix("10.0.0.0/16")}}
	n.Containers = map[string]network.EndpointResource{"a": {IPv4Address: netip.MustParsePrefix("10.0.0.3/16")}}
	require.Zero(t, freeBelow(n, netip.MustParseAddr("10.0.0.2")))
	require.Equal(t, 2, freeBelow(n, netip.MustParseAddr("10.0.0.5")))
	n.IPAM.Config[0].Gateway = netip.MustParseAddr("10.0.0.1")
	n.IPAM.Config[0].IPRange = netip.MustParsePrefix("10.0.7.0/24")
	require.Equal(t, 2, freeBelow(n, netip.MustParseAddr("10.0.7.2")))
}

// Catches a partition that a published port bypasses in either direction, and one that counts as tested although it has
// blocked only coup's probes.
func TestPartitionsBlockPublishedPortsInDocker(t *testing.T) {
	y := newContainerFixture(t)
	name := y.network("published")
	caller := y.start("a", container.HostConfig{NetworkMode: container.NetworkMode(name)})
	found, err := inspect(t.Context(), y.engine, caller)
	require.NoError(t, err)
	gateway := gatewaysOf(found)[0]
	port := network.MustParsePort("8080/tcp")
	p, err := viaDockertest.NewPool(y.engine)
	require.NoError(t, err)
	server, err := p.Create(client.ContainerCreateOptions{
		Config: &container.Config{Image: y.image, Volumes: map[string]struct{}{"/data": {}},
			ExposedPorts: network.PortSet{port: {}}},
		HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(name),
			PortBindings: network.PortMap{port: {{HostIP: gateway}}}}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Purge(server) })
	require.NoError(t, p.Start(server))
	c := y.attach(2, caller, server).(killable)
	published := &c.lasting.(*attached).All()[1].Host.member.Published[0]
	ask(t, c.Nodes()[0])
	ask(t, c.Nodes()[1])
	connects := func() bool {
		response, err := http.Get(fmt.Sprintf("%s/fetch?url=http://%s:%d/", c.Nodes()[0].ClientURL, gateway, published.Port))
		require.NoError(t, err)
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	}
	links := []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}
	require.NoError(t, c.Cut(t.Context(), links))
	_, err = c.Probe(t.Context(), links)
	require.NoError(t, err)
	time.Sleep(silentLinkTime)
	require.NoError(t, c.Restore(t.Context(), links))
	_, gaps := c.Caveats()
	require.Equal(t, []string{gapNothingBlocked}, gaps)

	for _, address := range []netip.Addr{published.Address, {}} {
		published.Address = address // the second is as if the port were published on all addresses
		for i := range links {
			require.Eventually(t, connects, time.Minute, 10*time.Millisecond)
			require.NoError(t, c.Cut(t.Context(), links[i:i+1]))
			require.False(t, connects(), links[i])
			ask(t, c.Nodes()[1])
			require.NoError(t, c.Restore(t.Context(), links[i:i+1]))
		}
	}
	warnings, gaps := c.Caveats()
	require.Empty(t, gaps)
	require.Equal(t, []string{warningPublishedPorts}, warnings)
}

// Catches a stale image, an ignored override file, miscounted nodes, nodes that are restarted to get coup's file
// system, and leftovers.
func TestAComposeProjectInDocker(t *testing.T) {
	y := newContainerFixture(t)
	needCompose(t)
	stale := y.name("stale")
	_, err := y.engine.ImageTag(t.Context(), client.ImageTagOptions{Source: y.image, Target: stale})
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = y.engine.ImageRemove(context.Background(), stale, client.ImageRemoveOptions{}) })
	dir := t.TempDir()
	for name, text := range map[string]string{
		"Dockerfile":            "FROM " + y.image + "\nCMD [\"--extra\", \"rebuilt\"]\n",
		"compose.override.yaml": "services: {store: {deploy: {replicas: 2}}}",
		"compose.yaml": fmt.Sprintf(`
networks: {other: {}}
services:
  debug: {image: %[1]q, profiles: [debug]}
  init: {image: %[1]q, command: [-h]}
  store: {image: %[2]q, build: ., volumes: [/data], depends_on: {init: {condition: service_completed_successfully}}}
`, y.image, stale),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	to := cluster.Attachment{Compose: filepath.Join(dir, "compose.yaml")}
	count, err := Attachable(t.Context(), to)
	require.NoError(t, err)
	require.Equal(t, 2, count)
	e := Environment{Library: viaDockertest, Agent: built.agent}
	started, err := e.Start(t.Context(), cluster.Options{Run: y.name("compose"), Nodes: count, LoseUnsynced: true,
		Software: attachedSoftware{to: to}, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, started.Close(context.Background())) })
	c := started.(killable)
	node, err := inspect(t.Context(), y.engine, c.lasting.(*attached).All()[0].Host.parts[0].id)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = y.engine.ImageRemove(context.Background(), node.Image, client.ImageRemoveOptions{}) })
	require.Equal(t, answer{Lives: 1, Extra: "rebuilt"}, ask(t, c.Nodes()[1]))
	if e.require(t.Context(), disks) == nil {
		require.NoError(t, c.lasting.(*attached).On("n2", "cut", func(n *nodes.Node[*guest]) error {
			return n.Host.terminate(t.Context(), func(p *part) error { return p.cutPower(t.Context(), nil) })
		}))
		require.NoError(t, c.Restart(t.Context(), "n2"))
		require.Equal(t, 1, ask(t, c.Nodes()[1]).Lives, "the first was not synced")
	}
	require.NoError(t, c.Close(t.Context()))
	kept, err := y.engine.ImageInspect(t.Context(), stale)
	require.NoError(t, err)
	require.Empty(t, kept.Config.Cmd, "the user's image was replaced")
	networks, err := y.engine.NetworkList(t.Context(),
		client.NetworkListOptions{Filters: client.Filters{}.Add("name", c.lasting.(*attached).project)})
	require.NoError(t, err)
	require.Empty(t, networks.Items)
}
