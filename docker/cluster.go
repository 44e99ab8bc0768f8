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
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// containers is the cluster: a container and a helper for each node.
type containers struct {
	*nodes.Cluster[*node]
	*packet.Network
	run
	network string // its name
	subnet  netip.Prefix

	mu     sync.Mutex
	images map[string]string // of nodes, by the path of the program
}

var _ interface {
	nodes.Real
	cluster.Partitioner
	cluster.MachineBreaker
} = (*containers)(nil)

// node is a node in a container of its own: a nodes.Host. Without a container its disk is empty.
type node struct {
	instance
	cluster *containers
	address netip.Addr
	helper  *helper
	made    int               // how many containers it has had
	image   string            // of its latest container
	copied  map[string][]byte // the archives of its folders; nil without a copy
}

// Start builds the images that are missing, makes the network and the containers, and returns when
// all processes run; they may not answer yet.
func (e Environment) Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	if o.Nodes < 1 || o.Nodes > nodes.Most {
		return nil, fmt.Errorf("docker: %d nodes: want 1 to %d", o.Nodes, nodes.Most)
	}
	r, err := e.begin(ctx, o.Run)
	if err != nil {
		return nil, err
	}
	agent, err := e.agentImage(r.processor)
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
	// The network comes first: it says that the run is alive to a Clean that would else remove the images.
	c.Progress("making a network of %d nodes", c.Options.Nodes)
	c.network = containerName(c.Options.Run)
	if _, c.subnet, err = createNetwork(ctx, c.client, c.network, c.labels); err != nil {
		return err
	}
	if c.agentImage, err = agent.ensure(ctx, c.client, c.Progress); err != nil {
		return err
	}
	if c.environment.DiskHelper {
		if err := c.keepDisks(ctx, map[string]string{labelOwns: ownsDisks}); err != nil {
			return err
		}
		go c.tearing(func(id string, seed *uint64) error {
			return c.On(id, "tear a write of", func(n *nodes.Node[*node]) error { return n.Host.cut(c.ended, seed) })
		})
	}
	if !c.foreign() {
		if _, err = c.imageOf(ctx, c.Options.Binary); err != nil {
			return err
		}
	}
	names := c.Names()
	if services := len(names) - c.Options.Nodes; services > mostServices {
		return fmt.Errorf("docker: %d services: there can be %d", services, mostServices)
	}
	hosts := make([]*node, len(names))
	if err := nodes.Each(names, func(name string) (err error) {
		hosts[slices.Index(names, name)], err = c.room(ctx, name)
		return err
	}); err != nil {
		return err
	}
	c.Room, c.Network = c.room, packet.NewNetwork(c.Place(hosts))
	c.Links = c.Network
	if err := c.Settle(ctx, nodes.SettleBound); err != nil {
		return err
	}
	c.Progress("starting %d nodes", c.Options.Nodes)
	if err := c.Launch(ctx); err != nil {
		return fmt.Errorf("docker: %w", err)
	}
	return nil
}

// foreign reports whether nodes are of images that coup did not make.
func (c *containers) foreign() bool { return c.Options.Software.Traits().Containers }

// mostServices is how many addresses there are before that of the first node.
const mostServices = 8

// room starts the helper of a node or a service.
func (c *containers) room(ctx context.Context, name string) (n *node, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := c.Options.Software.Traits()
	number := slices.Index(t.Services, name) - mostServices
	if !slices.Contains(t.Services, name) {
		if number, err = strconv.Atoi(strings.TrimPrefix(name, "n")); err != nil {
			return nil, err
		}
	}
	n = &node{instance: instance{engine: c.client, node: name, port: t.ServingPort(), tell: c.Died,
		server: &atomic.Pointer[string]{}}, cluster: c, address: addressOf(c.subnet, number)}
	n.volumes = c.volumesOf(n)
	exposed, published := network.PortSet{}, network.PortMap{}
	for _, port := range portsOf(t) {
		exposed[port], published[port] = struct{}{}, []network.PortBinding{{HostIP: netip.MustParseAddr("127.0.0.1")}}
	}
	n.helper, err = c.help(ctx, client.ContainerCreateOptions{
		Name: containerName(c.Options.Run, name, "net"),
		Config: &container.Config{
			Labels: c.with(map[string]string{labelNode: name, labelOwns: ownsNetwork}), ExposedPorts: exposed,
			Hostname: name, // a run's name may be too long for one
		},
		HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode(c.network), PortBindings: published},
		NetworkingConfig: &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{
			c.network: {IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: n.address}, Aliases: []string{name}},
		}},
	}, n.address, t)
	return n, err
}

func (n *node) Reached() cluster.Node {
	return cluster.Node{Address: n.address.String(), ClientURL: n.helper.clientURL, Further: n.helper.further}
}

func (n *node) Member() packet.Member {
	return packet.Member{Address: n.address, Endpoint: n.helper.agent}
}

func (n *node) Folders() (data, kept string) {
	if n.cluster.foreign() {
		return foreignData, foreignFiles
	}
	return dataDir, actionDir
}

// Start implements nodes.Host. A container has one image for all its life: another program takes another container. A
// node without a container gets one, and goes on with its action log, which was collected before.
func (n *node) Start(ctx context.Context, l cluster.Launch) error {
	l.LoseUnsynced = l.LoseUnsynced && n.volumes == nil // or the program would have to do it
	first := n.life == nil && (l.Begins == cluster.Bootstrap || l.Begins == cluster.Auxiliary)
	p, err := n.process(ctx, l)
	if err == nil && n.id != "" && p.Image != n.image {
		err = n.renew(ctx, l, p)
	}
	if err != nil {
		return err
	}
	if n.id == "" {
		if err := n.make(ctx, l, p, ""); err != nil {
			return err
		}
		actions, err := os.ReadFile(filepath.Join(l.Dir, "nodes", l.ID, actionFile))
		if err == nil {
			err = upload(ctx, n.engine, n.id, dataDir, map[string][]byte{path.Join(path.Base(actionDir), actionFile): actions})
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := n.start(ctx, n.cluster.ended, n.cluster.Died); err != nil || !first {
		return err
	}
	return n.healthy(ctx)
}

// process is how the node is started, and of which image.
func (n *node) process(ctx context.Context, l cluster.Launch) (p cluster.Process, err error) {
	if p, err = l.Software.Process(l); err == nil && p.Image == "" {
		p.Image, err = n.cluster.imageOf(ctx, cmp.Or(p.Program, l.Binary))
	}
	return p, err
}

// make makes the node's container, with the volumes of another one if it is to take its place.
func (n *node) make(ctx context.Context, l cluster.Launch, p cluster.Process, before string) error {
	// A call that the engine may finish after we left would make what nobody removes.
	if err := ctx.Err(); err != nil {
		return err
	}
	n.stop = p.Stop
	data, _ := n.Folders()
	config := &container.Config{Image: p.Image, Cmd: p.Arguments, Env: p.Environment, User: p.User,
		Labels: n.cluster.with(map[string]string{labelNode: n.node}), Volumes: map[string]struct{}{data: {}}}
	if !n.cluster.foreign() {
		config.Volumes[actionDir] = struct{}{} // no fault touches it
	}
	host := &container.HostConfig{
		NetworkMode: container.NetworkMode("container:" + n.helper.container),
		LogConfig:   boundedLog,
	}
	name := containerName(l.Run, n.node)
	if before != "" {
		name, host.VolumesFrom = containerName(l.Run, n.node, fmt.Sprint(n.made+1)), []string{before}
	}
	if n.cluster.foreign() {
		config.Healthcheck = &container.HealthConfig{Interval: healthPause} // of the image's own check, where it has one
	} else {
		host.CapDrop, host.SecurityOpt, host.ReadonlyRootfs = []string{"ALL"}, []string{"no-new-privileges"}, true
	}
	made, err := n.engine.ContainerCreate(context.WithoutCancel(ctx), client.ContainerCreateOptions{Name: name,
		Config: config, HostConfig: host})
	if errdefs.IsNotFound(err) && n.cluster.foreign() {
		return fmt.Errorf("the engine has no image %s: run `docker pull %s` first", p.Image, p.Image)
	}
	if err != nil {
		return fmt.Errorf("make %s: %w", name, err)
	}
	n.id, n.image = made.ID, p.Image
	n.made++
	return n.equip(ctx, p.Files)
}

// boundedLog keeps the latest 400 MB that a container wrote, so that no soak fills the disk. That is more than a run
// writes, and the end of a node's life is always there.
var boundedLog = container.LogConfig{Type: "json-file", Config: map[string]string{"max-size": "100m", "max-file": "4"}}

// dataDir is where a node keeps its data: an anonymous volume, removed with the container.
const dataDir = "/data"

// actionDir is where a node keeps its action log.
const (
	actionDir  = dataDir + "/actions"
	actionFile = "actions.ndjson"
)

// Where a node of somebody else's image finds its folders. They are in the container itself: what the image has at
// /data is its own.
const (
	foreignData  = "/coup/data"
	foreignFiles = "/coup/files"
)

// equip writes the files that the node's software wants. Whatever user an image has can read them, and write into the
// data folder.
func (n *node) equip(ctx context.Context, files map[string][]byte) error {
	if n.cluster.foreign() {
		return upload(ctx, n.engine, n.id, "/", below(foreignFiles[1:], files), foreignData[1:])
	}
	if len(files) == 0 {
		return nil
	}
	return upload(ctx, n.engine, n.id, dataDir, below(path.Base(actionDir), files))
}

// below names files by their paths from the folder above theirs.
func below(folder string, files map[string][]byte) map[string][]byte {
	all := map[string][]byte{}
	for name, content := range files {
		all[path.Join(folder, name)] = content
	}
	return all
}

// containerName joins words into a name that the engine takes.
func containerName(words ...string) string {
	return "coup-" + strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' {
			return r
		}
		return '-'
	}, strings.Join(words, "-"))
}

// Leave implements nodes.Host. A disk is emptied along with its container, whose log is collected before.
func (n *node) Leave(ctx context.Context, wipe bool) error {
	if !wipe || n.id == "" {
		return nil
	}
	if err := n.Collect(ctx, filepath.Join(n.cluster.Options.Dir, "nodes", n.node), false); err != nil {
		return err
	}
	if _, err := n.engine.ContainerRemove(ctx, n.id, client.ContainerRemoveOptions{RemoveVolumes: true}); err != nil {
		return err
	}
	n.id = ""
	return nil
}

// Collect implements nodes.Host. Each of its containers has a log of its own. A node is frozen while its data is
// copied.
func (n *node) Collect(ctx context.Context, folder string, data bool) error {
	if n.id == "" {
		return nil // it was collected when its disk was emptied
	}
	name := "node.log"
	if n.made > 1 {
		name = fmt.Sprintf("node-%d.log", n.made)
	}
	if err := n.keepLog(ctx, filepath.Join(folder, name), time.Time{}); err != nil {
		return err
	}
	actions := n.cluster.Options.ActionLog
	if !data && !actions {
		return nil
	}
	now, err := state(ctx, n.engine, n.id)
	if err != nil {
		return err
	}
	if now.State == "running" {
		if err := n.Pause(ctx); err != nil && !errors.Is(err, nodes.ErrFrozen) {
			return err
		}
		defer func() { _ = n.Resume(context.WithoutCancel(ctx)) }()
	}
	if actions {
		if err := download(ctx, n.engine, n.id, actionDir, folder); err != nil {
			return err
		}
	}
	if !data {
		return nil
	}
	if !n.cluster.foreign() {
		return download(ctx, n.engine, n.id, dataDir, filepath.Join(folder, "data"))
	}
	places, err := n.places(ctx)
	if err != nil {
		return err
	}
	for _, place := range places {
		if err := download(ctx, n.engine, n.id, place, filepath.Join(folder, "data", filepath.FromSlash(place))); err != nil {
			return err
		}
	}
	return nil
}
