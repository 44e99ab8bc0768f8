package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/footprint"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/cluster/stray"
	"coup/internal/process"
)

// attached is a cluster of existing containers that coup did not create. A helper container joins each node's network
// namespace. When the run ends, the helpers and their rules are removed, and every container is left running.
type attached struct {
	*nodes.Cluster[*guest]
	*packet.Network
	run
	begun time.Time
	loses string // why the nodes cannot be killed; see foundNode.loses
	mixed error  // why the nodes cannot use the disk helper; see checkSeparateVolumes

	sharedPIDs bool                // see sharesProcesses
	project    string              // the Compose project that coup has started, if any
	nodeParts  []string            // its services that belong to nodes
	started    bool                // the nodes are running, and their logs are being copied
	volumes    map[string]*volumes // by container name
	addresses  *addressKeeper
	caveats    caveats
}

// These types limit the capabilities that an attached cluster exposes. It is killable if its containers can be
// restarted with their data after a kill, and fleeting otherwise.
type (
	guests interface {
		cluster.Cluster
		cluster.Pauser
		cluster.Partitioner
		cluster.Degrader
		cluster.Interceptor
		nodes.ExitLog
		footprint.Cluster
		KeepsLogsRemotely()
		ProcessRoots() []int
		CheckApart() error
		Caveats() (warnings, gaps []string)
		cluster.Commander
		cluster.Running
	}
	lasting interface {
		guests
		cluster.MachineBreaker
		cluster.Disks
		cluster.DiskLimiter
		cluster.DiskReporter
		stray.Cluster
		crashpoint.Cluster
	}
	fleeting struct {
		guests
		why string
	}
	killable struct{ lasting }
)

// Fleeting explains why the nodes cannot be killed and how to fix that. The text completes the sentence "NAME needs
// ...".
func (f fleeting) Fleeting() string { return f.why }

// ByMachine always returns an error, because these nodes cannot be killed.
func (f fleeting) ByMachine(cluster.Part) error { return errors.New("it needs " + f.why) }

func (a *attached) limited() cluster.Cluster {
	if a.loses == "" {
		return killable{a}
	}
	return fleeting{a, a.loses}
}

// guest implements nodes.Host for an attached node, which consists of all containers that share one network namespace.
type guest struct {
	nodes.Host // nil; the remaining methods are never called on attached containers
	cluster    *attached
	id         string
	traits     cluster.Traits // with this node's own client port
	parts      []*part        // the owner of the network namespace first
	joined     int            // number of helpers started for it so far
	helper     string         // container ID of the latest helper
	helperPID  cachedPID
	member     packet.Member
	reached    atomic.Pointer[cluster.Node]
}

// part is one container of a node.
type part struct {
	instance
	name string
}

// attach attaches to the containers that the software's Attachment names.
func attach(ctx context.Context, r run, agent image, o cluster.Options) (cluster.Cluster, error) {
	a := &attached{Cluster: nodes.New[*guest]("docker", o), Network: packet.NewNetwork(nil), run: r, begun: time.Now()}
	a.addresses = newAddressKeeper(&a.run)
	if err := a.start(ctx, agent); err != nil {
		return nil, errors.Join(err, a.Close(ctx))
	}
	a.started = true
	go a.removeOldImages(a.ended)
	return a.limited(), nil
}

func (a *attached) start(ctx context.Context, agent image) (err error) {
	if a.agentImage, err = agent.ensure(ctx, a.client, a.Progress); err != nil {
		return err
	}
	wanted := *a.Options.Software.Traits().Attached
	if wanted.Compose != "" {
		a.Progress("starting the services of %s", wanted.Compose)
		if wanted, err = a.composeUp(ctx, wanted); err != nil {
			return err
		}
	}
	found, err := find(ctx, a.client, wanted)
	if err != nil && wanted.Compose != "" { // Compose 1 takes a dependency that has already exited for healthy
		return fmt.Errorf("%w%s", err, a.describeFailedStart(ctx))
	}
	if err != nil {
		return err
	}
	if len(found) != a.Options.Nodes {
		return fmt.Errorf("docker: found %d nodes, but expected %d", len(found), a.Options.Nodes)
	}
	a.loses = cmp.Or(a.loses, killObstacle(found))
	a.sharedPIDs = slices.ContainsFunc(found, sharesProcesses)
	var hosts []*guest
	for i, f := range found {
		t := f.traits(a.Options.Software.Traits())
		n := &guest{cluster: a, id: a.Names()[i], traits: t}
		for _, p := range f.parts {
			n.parts = append(n.parts, &part{instance{engine: a.client, pool: a.pool, node: n.id, id: p.ID, onExit: a.Died,
				port: t.ServingPort(), parentRestartTime: t.ParentRestartTime(), runDir: a.Options.Dir,
				logName: containerName(strings.TrimPrefix(p.Name, "/")) + ".log", logSince: a.begun,
				server: &atomic.Pointer[string]{}, optionalLogs: t.OptionalLogs}, strings.TrimPrefix(p.Name, "/")})
		}
		for _, p := range n.parts {
			p.volumes, p.onStart = a.volumesOf(p.name), func(pid int) { a.noteProcess(p.name, pid) }
		}
		a.addresses.remember(f.parts[0])
		n.reached.Store(&cluster.Node{})
		hosts = append(hosts, n)
		a.Progress("%s is %s", n.id, n.parts[0].name)
	}
	a.Place(hosts)
	a.noteUnlikeServices(found)
	if a.environment.DiskHelper && a.disks == nil {
		if err = checkSeparateVolumes(ctx, a.client, found); err == nil {
			err = a.useDiskHelper(ctx, hosts)
		}
		if err != nil {
			return err
		}
	}
	return nodes.Each(hosts, func(n *guest) error {
		for _, p := range n.parts {
			p.follow(a.ended, time.Now(), n.died(p))
		}
		return n.explainFailedEntry(ctx, n.enter(ctx))
	})
}

// enter starts a helper in the node's current network namespace and reapplies the active network faults. Only then does
// it publish the node's address to clients.
func (n *guest) enter(ctx context.Context) error {
	before := n.helper
	member := n.member
	reached, err := n.join(ctx)
	if err != nil {
		return err
	}
	if n.cluster.Options.Nodes > 1 {
		n.cluster.caveats.noteRestart(n.id, member, n.member)
	}
	if err := n.cluster.Return(ctx, n.id, n.member, nodes.SettleBound); err != nil {
		return err
	}
	if err := n.cluster.guardCuts(ctx); err != nil {
		return err
	}
	n.reached.Store(&reached)
	if before == "" {
		return nil
	}
	return n.cluster.pool.Purge(before)
}

// join starts a helper in the node's current network namespace.
func (n *guest) join(ctx context.Context) (reached cluster.Node, err error) {
	if err := ctx.Err(); err != nil {
		return reached, err
	}
	a := n.cluster
	owner, err := inspect(ctx, a.client, n.parts[0].id)
	if err != nil {
		return reached, err
	}
	if n.member.Address, n.member.Networks, err = addressesOf(owner); err != nil {
		return reached, err
	}
	n.member.Published = publishedPorts(owner)
	n.member.Gateways = gatewaysOf(owner)
	n.joined++
	var all []string
	for _, p := range n.parts {
		all = append(all, p.id)
	}
	h, err := a.startHelper(ctx, client.ContainerCreateOptions{
		Name: containerName(a.Options.Run, n.id, "net", fmt.Sprint(n.joined)),
		Config: &container.Config{Labels: a.with(map[string]string{labelNode: n.id, labelOwns: ownsNetwork,
			labelGuest: strings.Join(all, ",")})},
		HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode("container:" + owner.ID)},
	}, n.member.Address, n.traits)
	if err != nil {
		return reached, err
	}
	n.member.Endpoint, n.member.Ports, n.member.Relayed, n.helper = h.agent, h.ports, h.tunnelled, h.container
	return cluster.Node{Address: n.member.Address.String(), ClientURL: h.clientURL, Further: h.further}, nil
}

// withdraw withdraws a dead node's address from clients and from the network.
func (n *guest) withdraw(ctx context.Context) error {
	n.reached.Store(&cluster.Node{})
	return n.cluster.Lose(ctx, n.id)
}

// died returns the function that reports an exit of one of the node's containers.
func (n *guest) died(p *part) func(cluster.Death) {
	return func(death cluster.Death) {
		a := n.cluster
		death.Stopped = death.Again == "" && a.loses == "" && recentlySignaled(a.ended, a.client, p.id)
		if p == n.parts[0] {
			_ = n.withdraw(a.ended) // the network namespace is gone, too
		}
		service := a.Options.Software.Traits().Attached.Containers == nil
		if service && death.Life == 0 && death.Exit == exitText(0) && !death.Stopped {
			a.caveats.warn("jobs", fmt.Sprintf("%s (%s) exited with status 0, as a job does. %s", n.id, p.name, nodesAdvice))
		}
		if death.Again != "" {
			go n.rejoin(p)
		}
		a.Died(death)
	}
}

// explainFailedEntry interprets an error from the first call of enter. If the node has exited, it returns nil while the
// Docker daemon is restarting the node, and otherwise an error that describes the exit.
func (n *guest) explainFailedEntry(ctx context.Context, failed error) error {
	if failed == nil {
		return nil
	}
	owner, a := n.parts[0], n.cluster
	select {
	case <-owner.life.ended:
	case <-time.After(eventTimeout):
		return failed
	}
	now, err := inspect(ctx, a.client, owner.id)
	switch {
	case err != nil:
		return failed
	case restartedBy(now) != "":
		return nil
	}
	if to := a.Options.Software.Traits().Attached; to.Compose != "" {
		return explainExit(ctx, a.client, *to, now)
	}
	when := "before the test began"
	if a.disks != nil {
		when = "after coup restarted it for --disk-helper"
	}
	return fmt.Errorf("docker: %s exited with status %d %s; `docker logs %[1]s` shows its output", owner.name,
		now.State.ExitCode, when)
}

// rejoin resumes tracking a container that the Docker daemon restarts by itself.
func (n *guest) rejoin(p *part) {
	a := n.cluster
	for process.Sleep(a.ended, 100*time.Millisecond) == nil {
		now, err := inspect(a.ended, a.client, p.id)
		if err != nil || !now.State.Running {
			return // it was killed in the meantime, or the daemon has given up
		}
		if now.State.Restarting {
			continue
		}
		if err := a.On(n.id, "join", func(*nodes.Node[*guest]) error {
			if !p.over() {
				return nil // a fault has restarted it
			}
			p.follow(a.ended, time.Now(), n.died(p))
			if p.volumes != nil {
				p.volumes.away = true
			}
			if p != n.parts[0] {
				return nil
			}
			return n.enter(a.ended)
		}); err == nil || p.over() {
			return
		}
	}
}

// stopWindow is how far back stopped looks for a kill event.
const stopWindow = 5 * time.Second

// recentlySignaled reports whether the Docker daemon recently signaled a container at someone's request. The caller has
// already ruled out coup's own kills.
func recentlySignaled(ctx context.Context, c *client.Client, id string) bool {
	_, killed := eventOf(ctx, c, id, "kill", time.Now().Add(-stopWindow))
	return killed
}

// addressesOf returns a container's IPv4 addresses by network, and the address in the alphabetically first network.
func addressesOf(c container.InspectResponse) (first netip.Addr, all map[string]netip.Addr, err error) {
	all = map[string]netip.Addr{}
	for _, name := range slices.Sorted(maps.Keys(c.NetworkSettings.Networks)) {
		n := c.NetworkSettings.Networks[name]
		if n == nil || !n.IPAddress.Is4() {
			continue
		}
		if all[name] = n.IPAddress; !first.IsValid() {
			first = n.IPAddress
		}
	}
	if !first.IsValid() {
		return first, nil, fmt.Errorf("docker: %s has no IPv4 address", strings.TrimPrefix(c.Name, "/"))
	}
	return first, all, nil
}

// Reached implements nodes.Host. A dead node has no address.
func (n *guest) Reached() cluster.Node { return *n.reached.Load() }

func (n *guest) Member() packet.Member { return n.member }

// Folders implements nodes.Host. The directories of an attached node are unknown.
func (n *guest) Folders() (data, kept string) { return "", "" }

func (n *guest) Kill(ctx context.Context) error {
	return n.terminate(ctx, func(p *part) error { return p.Kill(ctx) })
}

// terminate terminates each of the node's containers by calling end.
func (n *guest) terminate(ctx context.Context, end func(*part) error) error {
	over := n.parts[0].over()
	err := nodes.Each(n.parts, func(p *part) error {
		err := n.cluster.addresses.whileEnding(ctx, p.id, func() error { return end(p) })
		if !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		return nil
	})
	if over {
		return errors.Join(err, os.ErrProcessDone)
	}
	return errors.Join(err, n.withdraw(ctx))
}

// Start implements nodes.Host. It starts the containers that are dead.
func (n *guest) Start(ctx context.Context, _ cluster.Launch) error {
	alone := n.parts[0].over() // the other containers lost their network with its owner
	for _, p := range n.parts {
		if !p.over() && alone {
			if err := p.end(ctx, &p.life.killed, "KILL"); err != nil {
				return err
			}
		}
		if !p.over() {
			continue
		}
		start := func() error { return p.start(ctx, n.cluster.ended, n.died(p)) }
		if err := n.cluster.addresses.during(ctx, p.id, start); err != nil {
			return err
		}
	}
	if !alone {
		return nil
	}
	err := errors.Join(n.withdraw(ctx), n.enter(ctx))
	if owner := n.parts[0]; err != nil && ctx.Err() != nil && !owner.over() {
		// Time ran out while clients cannot reach the node. If it kept running, the next attempt to heal would take it
		// for restarted, and the system would be blamed for its silence.
		bound, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, owner.end(bound, &owner.life.killed, "KILL"))
	}
	return err
}

// State implements nodes.Host. A node is dead if one of its containers is, and paused if all are.
func (n *guest) State(ctx context.Context) (s cluster.ProcessState, err error) {
	for i, p := range n.parts {
		now, err := p.State(ctx)
		switch {
		case err != nil:
			return now, err
		case now.State == "dead":
			now.Lost = n.lost()
			return now, nil
		case i == 0:
			s = now
		case now.State == "running":
			s.State = now.State
		}
	}
	return s, nil
}

func (n *guest) Pause(ctx context.Context) error {
	err := nodes.Each(n.parts, func(p *part) error { return p.Pause(ctx) })
	if errors.Is(err, nodes.ErrFrozen) && n.cluster.loses != "" {
		return errors.New(err.Error()) // drop ErrFrozen, because the node cannot be restarted
	}
	return err
}

func (n *guest) Resume(ctx context.Context) error {
	return nodes.Each(n.parts, func(p *part) error { return p.Resume(ctx) })
}

// Command implements nodes.Host. It runs in the container that owns the node's network.
func (n *guest) Command(words, environment []string) func(context.Context) (string, error) {
	return n.parts[0].Command(words, environment)
}

// Collect implements nodes.Host. It copies the containers' logs since the start of the run, but never their data.
func (n *guest) Collect(ctx context.Context, _ string, _ bool) error {
	var failures []error
	for _, p := range n.parts {
		if err := p.flushLogs(ctx); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", p.name, err))
		}
	}
	return errors.Join(failures...)
}

// KeepsLogsRemotely tells the runner that the logs are complete only after Collect.
func (*attached) KeepsLogsRemotely() {}
