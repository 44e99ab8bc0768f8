package docker

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/docker/compose"
)

func needCompose(t *testing.T) {
	if _, err := exec.LookPath("docker-compose"); err != nil && exec.Command("docker", "compose", "version").Run() != nil {
		t.Skip("Compose is not installed")
	}
}

// startCompose starts a cluster of one node from the text of a Compose file.
func (y containerFixture) startCompose(ctx context.Context, text string, o cluster.Options,
	shared ...string) (cluster.Cluster, error) {
	path := filepath.Join(y.t.TempDir(), "compose.yaml")
	require.NoError(y.t, os.WriteFile(path, []byte(strings.ReplaceAll(text, "IMAGE", y.image)), 0o644))
	o.Nodes = 1
	o.Software = attachedSoftware{to: cluster.Attachment{Compose: path, Services: []string{"store"}, Shared: shared}}
	c, err := Environment{Library: viaDockertest, Agent: built.agent}.Start(ctx, o)
	if err == nil {
		y.t.Cleanup(func() { require.NoError(y.t, c.Close(context.Background())) })
	}
	return c, err
}

// Catches a copy that reaches the user's running project at an address that its settings do not show.
func TestACopyCannotReachTheUsersProjectInDocker(t *testing.T) {
	y := newContainerFixture(t)
	needCompose(t)
	// The gateway of an empty network stands for the machine's address, so that no port is open to the outside.
	machine, err := y.engine.NetworkInspect(t.Context(), y.network("machine"), client.NetworkInspectOptions{})
	require.NoError(t, err)
	gateway := machine.Network.IPAM.Config[0].Gateway
	text := fmt.Sprintf(`services: {store: {image: %s, volumes: [/data], ports: ["%s::8080"]}}`, y.image, gateway)
	own := func(words ...string) string {
		words = append([]string{"compose", "-p", y.name("shop"), "-f", "-"}, words...)
		c := exec.Command("docker", words...)
		if exec.Command("docker", "compose", "version").Run() != nil {
			c = exec.Command("docker-compose", words[1:]...)
		}
		c.Stdin = strings.NewReader(text)
		var warnings strings.Builder
		c.Stderr = &warnings
		printed, err := c.Output()
		require.NoError(t, err, warnings.String())
		return strings.TrimSpace(string(printed))
	}
	t.Cleanup(func() { own("down", "--volumes", "--timeout", "0") })
	own("up", "--detach")
	published := own("port", "store", "8080")
	reaches := func(run string, shared ...string) bool {
		c, err := y.startCompose(t.Context(), text, cluster.Options{Run: y.name(run), Dir: t.TempDir()}, shared...)
		require.NoError(t, err)
		ask(t, c.Nodes()[0])
		response, err := http.Get(c.Nodes()[0].ClientURL + "/fetch?url=http://" + published)
		require.NoError(t, err)
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	}
	require.True(t, reaches("open", "outside"))
	require.False(t, reaches("isolated"))

	_, port, _ := strings.Cut(published, ":")
	_, err = y.startCompose(t.Context(), strings.ReplaceAll(
		`services: {store: {image: IMAGE, ports: ["PORT:8080"], command: [--advertise, "localhost:PORT"]}}`, "PORT", port),
		cluster.Options{Run: y.name("advertised"), Dir: t.TempDir()})
	require.ErrorContains(t, err, "may send clients to localhost:"+port)
}

// Catches a kill that empties the files of a job, and a shared data directory that keeps a node from losing power.
func TestAKillInACopyLosesWhatTheNodeWroteInDocker(t *testing.T) {
	y := newContainerFixture(t)
	needCompose(t)
	if err := checkLocalDisks(y.engine); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "data"), 0o700))
	require.NoError(t, os.Chown(filepath.Join(dir, "data"), 1000, 1000))
	// The job exits after it has written a file. Compose copies an inline config at the same point of the start.
	require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(strings.ReplaceAll(`
services:
  job:
    image: IMAGE
    entrypoint: [/shop, write, /prepared/settings]
    volumes: ["prepared:/prepared"]
  a:
    image: IMAGE
    user: "1000"
    volumes: ["./data:/data", "prepared:/prepared"]
    depends_on: {job: {condition: service_completed_successfully}}
  b: {image: IMAGE, user: "1000", volumes: ["./data:/data"]}
volumes: {prepared: {}}`, "IMAGE", y.image)), 0o644))
	to := cluster.Attachment{Compose: filepath.Join(dir, "compose.yaml"), Data: "/data"}
	c, err := Environment{Library: viaDockertest, Agent: built.agent}.Start(t.Context(), cluster.Options{
		Run: y.name("kill"), Nodes: 2, LoseUnsynced: true, Software: attachedSoftware{to: to}, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	a := c.(killable).lasting.(*attached)
	if a.disks == nil {
		t.Skip("this machine cannot cut the power of containers")
	}
	require.Empty(t, write(t, c.Nodes()[0], "file=unsynced"))
	ask(t, c.Nodes()[1])
	response, err := http.Get(c.Nodes()[0].ClientURL + "/fetch?url=http://b:8080")
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode, "the nodes of a copy reach each other")
	first := a.All()[0].Host.parts[0]
	require.NoError(t, first.cutPower(t.Context(), nil))
	data, err := contents(t.Context(), y.engine, first.id, "/data")
	require.NoError(t, err)
	require.Empty(t, data["unsynced"])
	prepared, err := contents(t.Context(), y.engine, first.id, "/prepared")
	require.NoError(t, err)
	require.Equal(t, "begins\n", string(prepared["settings"]))
}

// Catches a mount of the copy that a copied link turns into a mount of the user's files.
func TestACopyIsNotMountedThroughALink(t *testing.T) {
	project, elsewhere := t.TempDir(), t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(elsewhere, "data"), 0o755))
	require.NoError(t, os.Symlink(elsewhere, filepath.Join(project, "link")))
	_, err := listCopies(t.Context(), []compose.Copy{{Path: project}, {Path: filepath.Join(project, "link", "data")}})
	require.ErrorContains(t, err, "symbolic link link")
	_, err = listCopies(t.Context(), []compose.Copy{{Path: project}, {Path: filepath.Join(project, "link")}})
	require.NoError(t, err)
}

// Catches a service that is removed with the only explanation of why the project did not start.
func TestAFailedStartKeepsItsLogsInDocker(t *testing.T) {
	y := newContainerFixture(t)
	needCompose(t)
	dir := t.TempDir()
	_, err := y.startCompose(t.Context(), `
services:
  first: {image: IMAGE, command: [--no-such-flag], healthcheck: {test: [CMD, /missing], interval: 1s}}
  store: {image: IMAGE, depends_on: {first: {condition: service_healthy}}}
`, cluster.Options{Run: y.name("failed"), Dir: dir})
	require.ErrorContains(t, err, "The service first exited")
	require.ErrorContains(t, err, filepath.Join(dir, composeLog))
	for file, want := range map[string]string{composeLog: "first", serviceLogs + "/first-1.log": "no-such-flag"} {
		text, err := os.ReadFile(filepath.Join(dir, file))
		require.NoError(t, err)
		require.Contains(t, string(text), want)
	}
	require.Empty(t, left(t, y.engine, y.name("failed")))
}

// Catches a second cluster that fails because the first has its subnet, and one that waits for the user's network.
func TestAFixedSubnetIsUsedInTurnInDocker(t *testing.T) {
	y := newContainerFixture(t)
	needCompose(t)
	id, subnet, err := createNetwork(t.Context(), y.engine, y.name("users"), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = y.engine.NetworkRemove(context.Background(), id, client.NetworkRemoveOptions{}) })
	const project = `
services: {store: {image: IMAGE, volumes: [/data], networks: {raft: {ipv4_address: %s}}}}
networks: {raft: {ipam: {config: [{subnet: %s}]}}}`
	_, err = y.startCompose(t.Context(), fmt.Sprintf(project, addressOf(subnet, 1), subnet),
		cluster.Options{Run: y.name("refused"), Dir: t.TempDir()})
	require.ErrorContains(t, err, "the network "+y.name("users")+" has the fixed subnet")

	subnet = netip.MustParsePrefix("10.77.201.0/24") // no other run takes it in between
	text := fmt.Sprintf(project, addressOf(subnet, 1), subnet)
	first, err := y.startCompose(t.Context(), text, cluster.Options{Run: y.name("first"), Dir: t.TempDir()})
	require.NoError(t, err)
	waited := false
	second, err := y.startCompose(t.Context(), text, cluster.Options{Run: y.name("second"), Dir: t.TempDir(),
		Progress: func(text string) {
			if strings.HasPrefix(text, "waiting for "+y.name("first")) {
				waited = true
				require.NoError(t, first.Close(t.Context()))
			}
		}})
	require.NoError(t, err)
	require.True(t, waited)
	require.Equal(t, addressOf(subnet, 1).String(), second.Nodes()[0].Address)
}

// Catches a library that replaces the daemon's message.
func TestAConflictKeepsItsMessageInDocker(t *testing.T) {
	y := newContainerFixture(t)
	name := y.start("taken", container.HostConfig{NetworkMode: "none"})
	pool, err := viaDockertest.NewPool(y.engine)
	require.NoError(t, err)
	_, err = pool.Create(client.ContainerCreateOptions{Name: name, Config: &container.Config{Image: y.image}})
	require.ErrorContains(t, err, name)
	require.ErrorContains(t, err, "already in use")
}

func TestAServiceMayHaveItsOwnPort(t *testing.T) {
	system := cluster.Traits{Port: 8001, Attached: &cluster.Attachment{ServicePorts: map[string]int{"b": 8002}}}
	for services, want := range map[string]int{"a": 8001, "b": 8002, "sidecar b": 8002, "b sidecar": 8002} {
		var n foundNode
		for service := range strings.FieldsSeq(services) {
			config := &container.Config{Labels: map[string]string{composeService: service}}
			n.parts = append(n.parts, container.InspectResponse{Config: config})
		}
		require.Equal(t, want, n.traits(system).ServingPort(), services)
	}
}
