package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/internal/secret"
)

// containers is a cluster that coup creates, with a container and a network helper for each node.
type containers struct {
	*nodes.Cluster[*node]
	*packet.Network
	run
	network string // name of the Docker network
	subnet  netip.Prefix
	layout  dataLayout // of the nodes, but not of the services; see findData

	spare atomic.Pointer[spare] // nil unless nodes are going to be added

	mu     sync.Mutex
	images map[string]string // node images by program path
}

var _ interface {
	nodes.Real
	cluster.Partitioner
	cluster.Interceptor
	cluster.MachineBreaker
} = (*containers)(nil)

// node implements nodes.Host for a node in its own container. A node without a container has an empty disk.
type node struct {
	instance
	cluster *containers
	helper  atomic.Pointer[helper] // replaced if the node moves
	moves   int                    // how often it has
	network string                 // the helper whose network its latest container uses
	made    int                    // number of containers created for it so far
	image   string                 // of its latest container
	forming bool                   // the container has the arguments of a first start
	upgrade string                 // the Launch.UpgradedTo of its latest container
	copied  map[string][]byte      // tar archives of its directories, saved by Copy; nil if there is no copy

	copyingActions sync.Mutex
}

// Start builds any missing images, creates the network and the containers, and returns once all processes are running.
// The nodes may not respond yet.
func (e Environment) Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	if o.Nodes < 1 || o.Nodes > nodes.Most {
		return nil, fmt.Errorf("docker: %d nodes: want 1 to %d", o.Nodes, nodes.Most)
	}
	r, err := e.begin(ctx, o.Run)
	if err != nil {
		return nil, err
	}
	agent, err := e.agentImage(r.architecture)
	if err != nil {
		return nil, err
	}
	if o.Software != nil && o.Software.Traits().Attached != nil {
		return attach(ctx, r, agent, o)
	}
	c := &containers{Cluster: nodes.New[*node]("docker", o), run: r, images: map[string]string{}}
	if err := c.start(ctx, agent); err != nil {
		return nil, errors.Join(err, c.Close(ctx))
	}
	return c, nil
}

func (c *containers) start(ctx context.Context, agent image) (err error) {
	// Create the network first. It shows a concurrent Clean that this run is alive, so that Clean keeps the images.
	c.Progress("creating a network of %d nodes", c.Options.Nodes)
	c.network = containerName(c.Options.Run)
	if _, c.subnet, err = createNetwork(ctx, c.client, c.network, c.labels); err != nil {
		return err
	}
	if c.agentImage, err = agent.ensure(ctx, c.client, c.Progress); err != nil {
		return err
	}
	if !c.Options.PlainDisks && c.servesDisks(ctx) {
		if err := c.startDiskServer(ctx, map[string]string{labelOwns: ownsDisks}); err != nil {
			return err
		}
		c.watchSyncs(ctx, c.Options)
		go c.watchTornWrites(func(id string, seed *uint64) error {
			return c.On(id, "tear a write of", func(n *nodes.Node[*node]) error { return n.Host.cutPower(c.ended, seed) })
		})
	}
	if !c.foreign() {
		if _, err = c.imageOf(ctx, c.Options.Binary); err != nil {
			return err
		}
	}
	names := c.Names()
	if services := len(names) - c.Options.Nodes; services > maxServices {
		return fmt.Errorf("docker: %d services: the limit is %d", services, maxServices)
	}
	hosts := make([]*node, len(names))
	if err := nodes.Each(names, func(name string) (err error) {
		hosts[slices.Index(names, name)], err = c.prepareNode(ctx, name)
		return err
	}); err != nil {
		return err
	}
	c.Room = c.hostFor
	c.Network = packet.NewNetwork(c.Place(hosts))
	c.Links, c.Free = c.Network, c.freeNode
	if err := c.Settle(ctx, nodes.SettleBound); err != nil {
		return err
	}
	if err := c.findData(ctx); err != nil {
		return err
	}
	c.Progress("starting %d nodes", c.Options.Nodes)
	if err := c.Launch(ctx); err != nil {
		return fmt.Errorf("docker: %w", err)
	}
	go c.removeOldImages(c.ended)
	return nil
}

// foreign reports whether the nodes run third-party images instead of images that coup builds.
func (c *containers) foreign() bool { return c.Options.Software.Traits().Containers }

// maxServices is the number of addresses reserved for services, below that of the first node.
const maxServices = 8

// prepareNode starts the helper of a node or a service.
func (c *containers) prepareNode(ctx context.Context, name string) (n *node, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := c.Options.Software.Traits()
	number := slices.Index(t.Services, name) - maxServices
	if !slices.Contains(t.Services, name) {
		if number, err = strconv.Atoi(strings.TrimPrefix(name, "n")); err != nil {
			return nil, err
		}
		number = c.freeSlot(number, netip.Addr{})
	}
	n = &node{engine: c.client, pool: c.pool, created: true, node: name,
		port: t.ServingPort(), onExit: c.Died, optionalLogs: t.OptionalLogs,
		parentRestartTime: t.ParentRestartTime(), server: &atomic.Pointer[string]{}, runDir: c.Options.Dir,
		cluster: c}
	n.volumes, n.onStart = c.volumesOf(n), func(pid int) { c.noteProcess(name, pid) }
	h, err := c.startNetworkHelper(ctx, name, "net", addressOf(c.subnet, number))
	n.helper.Store(h)
	return n, err
}

// freeSlot returns the first slot from number on whose address is neither reserved nor that of a node.
func (c *containers) freeSlot(number int, reserved netip.Addr) int {
	return nodes.FreeSlot(number, nodes.Most, func(slot int) bool {
		address := addressOf(c.subnet, slot)
		return address == reserved || slices.ContainsFunc(c.All(), func(n *nodes.Node[*node]) bool {
			return n.Host.helper.Load().address == address
		})
	})
}

// startNetworkHelper starts the container that owns a node's network namespace. Its name ends in suffix.
func (c *containers) startNetworkHelper(ctx context.Context, name, suffix string, address netip.Addr) (*helper, error) {
	t := c.Options.Software.Traits()
	exposed := network.PortSet{}
	published := network.PortMap{}
	if !routed(c.client, address) { // each published port costs a proxy process and several calls of iptables
		for _, port := range portsOf(t) {
			exposed[port] = struct{}{}
			published[port] = []network.PortBinding{{HostIP: netip.MustParseAddr("127.0.0.1")}}
		}
	}
	h, err := c.startHelper(ctx, client.ContainerCreateOptions{
		Name: containerName(c.Options.Run, name, suffix),
		Config: &container.Config{
			Labels: c.with(map[string]string{labelNode: name, labelOwns: ownsNetwork}), ExposedPorts: exposed,
			Hostname: name, // the run's name may be too long for a host name
		},
		HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(c.network), PortBindings: published},
		NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{
			c.network: {IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: address}, Aliases: []string{name}},
		}},
	}, address, t)
	if err == nil {
		c.noteProcess(name+" network", h.pid)
	}
	return h, err
}

// freeNode removes the containers and the volumes of a dead node.
func (c *containers) freeNode(ctx context.Context, name string, n *node) error {
	if err := n.Leave(ctx, true); err != nil {
		return err
	}
	n.helper.Load().closeTunnel()
	c.supervisors.Delete(name)
	c.supervisors.Delete(name + " network")
	return c.pool.Purge(n.helper.Load().container)
}

func (n *node) Reached() cluster.Node {
	h := n.helper.Load()
	return cluster.Node{Address: h.address.String(), ClientURL: h.clientURL, Further: h.further}
}

func (n *node) Member() packet.Member {
	h := n.helper.Load()
	return packet.Member{Address: h.address, Endpoint: h.agent, Ports: h.ports, Relayed: h.tunnelled}
}

func (n *node) Folders() (data, kept string) {
	if n.cluster.foreign() {
		return foreignData, foreignFiles
	}
	return dataDir, actionDir
}

// Start implements nodes.Host. A container cannot change its image, arguments or environment, so an upgrade, a
// rollback, a move or the first restart after a formation replaces it. A node without a container gets a new one.
func (n *node) Start(ctx context.Context, l cluster.Launch) error {
	l.LoseUnsynced = l.LoseUnsynced && n.volumes == nil // if coup's file system drops unsynced data, the program need not
	first := n.life == nil && (l.Begins == cluster.Bootstrap || l.Begins == cluster.Auxiliary)
	p, err := n.process(ctx, l)
	moved := n.network != n.helper.Load().container
	if err == nil && n.id != "" && (p.Image != n.image || l.UpgradedTo != n.upgrade || l.First != n.forming || moved) {
		err = n.recreate(ctx, l, p)
	}
	if err != nil {
		return err
	}
	if n.id == "" {
		if err := n.makeEmpty(ctx, l, p); err != nil {
			return err
		}
	}
	if err := n.start(ctx, n.cluster.ended, n.cluster.Died); err != nil {
		return err
	}
	n.cluster.replaceSpare(n.node)
	if l.ActionLog {
		go n.actionCopy(ctx).follow(n.cluster.ended, n.life.ended)
	}
	if !first {
		return nil
	}
	return n.healthy(ctx)
}

// makeEmpty creates a container with an empty disk, and copies the node's previously collected action log into it.
func (n *node) makeEmpty(ctx context.Context, l cluster.Launch, p cluster.Process) error {
	if err := n.make(ctx, l, p, ""); err != nil {
		return err
	}
	actions, err := os.ReadFile(filepath.Join(l.Dir, "nodes", l.ID, actionFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return upload(ctx, n.engine, n.id, actionDir, map[string][]byte{actionFile: actions})
}

// process returns the node's process description with Image filled in.
func (n *node) process(ctx context.Context, l cluster.Launch) (p cluster.Process, err error) {
	if p, err = l.Software.Process(l); err == nil && p.Image == "" {
		p.Image, err = n.cluster.imageOf(ctx, cmp.Or(p.Program, l.Binary))
	}
	secret.AddEnvironment(p.Environment)
	secret.AddCommand(p.Arguments...)
	return p, err
}

// make creates the node's container. If before is not empty, the container takes over the volumes of the container with
// that ID.
func (n *node) make(ctx context.Context, l cluster.Launch, p cluster.Process, before string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.stop = p.Stop
	data, _ := n.Folders()
	config := &container.Config{Image: p.Image, Cmd: p.Arguments, User: p.User,
		Env:    append([]string{nodelog.Unbuffered}, p.Environment...),
		Labels: n.cluster.with(map[string]string{labelNode: n.node}), Volumes: map[string]struct{}{data: {}}}
	if !n.cluster.foreign() {
		config.Volumes[actionDir] = struct{}{} // a separate volume, which no fault touches
	}
	var layout dataLayout
	if l.Begins != cluster.Auxiliary {
		layout = n.cluster.layout
	}
	layout.configure(config)
	if p.LineBuffered {
		config.Tty = true
		config.Env = slices.Concat(nodelog.PlainTerminal, config.Env)
	}
	helper := n.helper.Load().container
	host := &container.HostConfig{NetworkMode: container.NetworkMode("container:" + helper)}
	name := containerName(l.Run, n.node)
	if before != "" {
		name, host.VolumesFrom = containerName(l.Run, n.node, fmt.Sprint(n.made+1)), []string{before}
	}
	if n.cluster.foreign() {
		config.Healthcheck = &container.HealthConfig{Interval: healthInterval} // for the image's health check, if any
	} else {
		host.CapDrop, host.SecurityOpt, host.ReadonlyRootfs = []string{"ALL"}, []string{"no-new-privileges"}, true
	}
	id, err := n.cluster.create(client.ContainerCreateOptions{Name: name, Config: config, HostConfig: host})
	if errdefs.IsNotFound(err) && n.cluster.foreign() {
		return fmt.Errorf("the Docker daemon has no image %s: run `docker pull %s` first", p.Image, p.Image)
	}
	if err != nil {
		return fmt.Errorf("create %s: %w", name, err)
	}
	n.id, n.image, n.upgrade = id, p.Image, l.UpgradedTo
	n.forming, n.network = l.First, helper
	n.made++
	if err := n.adoptStopSignal(ctx); err != nil {
		return err
	}
	n.logName = "node.log"
	if n.made > 1 {
		n.logName = fmt.Sprintf("node-%d.log", n.made)
	}
	if err := layout.prepare(ctx, n, before == ""); err != nil {
		return err
	}
	return n.writeFiles(ctx, p.Files)
}

// adoptStopSignal makes the STOPSIGNAL of the node's image its stop signal, unless the system names one.
func (n *node) adoptStopSignal(ctx context.Context) error {
	if !n.cluster.foreign() || n.stop.Signal != "" {
		return nil
	}
	found, err := inspect(ctx, n.engine, n.id)
	n.stop.Signal = strings.TrimPrefix(strings.ToUpper(found.Config.StopSignal), "SIG")
	for name, number := range cluster.StopSignals {
		if n.stop.Signal == strconv.Itoa(number) {
			n.stop.Signal = name
		}
	}
	return err
}

// dataDir is where a node keeps its data: an anonymous volume, removed with the container.
const dataDir = "/data"

// actionDir is where a node keeps its action log. It is not in dataDir, where a crash point could block the daemon as
// it creates the mount point.
const (
	actionDir  = "/actions"
	actionFile = "actions.ndjson"
)

// The directories of a node that runs a third-party image. They are in the container's own file system, and avoid
// /data, which the image may use.
const (
	foreignData  = "/coup/data"
	foreignFiles = "/coup/files"
)

// writeFiles writes the files that the node's software needs. Whichever user the image runs as can read them, and can
// write to the data directory.
func (n *node) writeFiles(ctx context.Context, files map[string][]byte) error {
	if n.cluster.foreign() {
		return upload(ctx, n.engine, n.id, "/", withPrefix(foreignFiles[1:], files), foreignData[1:])
	}
	if len(files) == 0 {
		return nil
	}
	return upload(ctx, n.engine, n.id, actionDir, files)
}

// withPrefix returns files with folder prepended to each name.
func withPrefix(dir string, files map[string][]byte) map[string][]byte {
	all := map[string][]byte{}
	for name, content := range files {
		all[path.Join(dir, name)] = content
	}
	return all
}

// containerName joins words into a valid Docker name.
func containerName(words ...string) string {
	return "coup-" + strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' {
			return r
		}
		return '-'
	}, strings.Join(words, "-"))
}

// Leave implements nodes.Host. To wipe the disk, it collects the container's log and then removes the container.
func (n *node) Leave(ctx context.Context, wipe bool) error {
	if !wipe || n.id == "" {
		return nil
	}
	if err := n.Collect(ctx, filepath.Join(n.cluster.Options.Dir, "nodes", n.node), false); err != nil {
		return err
	}
	if err := n.pool.Purge(n.id); err != nil {
		return err
	}
	n.id = ""
	return nil
}

// Collect implements nodes.Host. Each container that the node has had gets its own log file. The node is paused while
// its data is copied.
func (n *node) Collect(ctx context.Context, dir string, data bool) error {
	if n.id == "" {
		return nil // it was collected when its disk was emptied
	}
	if err := n.flushLogs(ctx); err != nil {
		return err
	}
	return n.collectFiles(ctx, dir, data)
}

// KeepsLogsRemotely tells the runner that the logs are complete only after Collect.
func (*containers) KeepsLogsRemotely() {}
