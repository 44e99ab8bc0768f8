package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// Name is the name of the environment.
const Name = "kubernetes"

const (
	// attachTime is how long the helpers of a running pod may take to start, which includes pulling their image.
	attachTime = 2 * time.Minute
	// restartTime is how long one attempt to restart a node waits for its new pod.
	restartTime = time.Minute
	// maxOutage is how long a helper may be out of reach before the run ends. It is shorter than the helper's lease, so
	// no fault has ended unnoticed by then.
	maxOutage = helper.Lease - 5*time.Second
)

// attached is a cluster of pods that somebody else has created.
type attached struct {
	*nodes.Cluster[*node]
	*packet.Network
	limits
	api         *kubeapi.Client
	settings    cluster.Pods
	pods        *kubeapi.Mirror[kubeapi.Pod]
	mirrors     []mirror // pods and all others; constant after the start
	members     []*node  // constant after the start
	ports       []int    // on which the pods serve clients, the main one first
	events      *eventLog
	apiEndpoint string // the API server's own address, or empty

	life      context.Context // ends with Close
	end       context.CancelFunc
	unfollow  context.CancelFunc // ends the followers, which comes before the helpers are removed
	followers sync.WaitGroup
	logs      sync.WaitGroup
	closing   sync.Once
	ruling    sync.Mutex // held while the helpers' Rules are sent

	mu      sync.Mutex             // also guards the state of the nodes
	seen    map[string]bool        // the UIDs of all pods that have been nodes
	final   map[string]kubeapi.Pod // by UID: the latest state of the nodes' pods that are leaving
	cuts    map[cluster.Link]bool
	lapses  []*cluster.Lapse
	notes   []string
	failure error
}

// A mirror is a kubeapi.Mirror of any kind of object.
type mirror interface {
	Stale() (time.Duration, error)
}

// capabilities lists what pods can do, and hides the rest of nodes.Cluster.
type capabilities interface {
	cluster.Cluster
	cluster.Killer
	cluster.Pauser
	cluster.Partitioner
	cluster.Degrader
	cluster.Interceptor
	nodes.ExitLog
	cluster.Commander
	cluster.Running
	cluster.PodBreaker
	cluster.Supervised
	Killable() error
	Pausable() error
	Cuttable() error
}

type exposed struct{ capabilities }

// ByMachine always returns an error, because disks and clocks belong to the pods' machines.
func (exposed) ByMachine(part cluster.Part) error {
	return fmt.Errorf("coup has no access to the %ss of pods", part)
}

// Start attaches to the pods.
func (e *Environment) Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	api := e.open()
	found := e.awaitSurvey(ctx, api, o.Nodes)                      // the opt-in must hold now, and not only when the command began
	if e.checked != nil && found.privilege < e.checked.privilege { // only a trial shows that a kernel has no filter
		found.privilege, found.network = e.checked.privilege, e.checked.network
	}
	a := &attached{Cluster: nodes.New[*node](Name, o), Network: packet.NewNetwork(nil), limits: found.limits, api: api,
		settings: e.Pods, seen: map[string]bool{}, final: map[string]kubeapi.Pod{}, cuts: map[cluster.Link]bool{},
		unfollow: func() {}}
	a.life, a.end = context.WithCancel(context.WithoutCancel(ctx))
	a.events = newEventLog(o.Dir)
	err := cluster.RequireCapabilities(found.capabilities)
	if err == nil {
		err = a.start(ctx, found.pods)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), helper.Lease)
		defer cancel()
		_ = a.Close(ctx) // helpers that it cannot reach exit by themselves
		return nil, fmt.Errorf("%s: %w", Name, err)
	}
	return exposed{a}, nil
}

func (a *attached) start(ctx context.Context, pods []kubeapi.Pod) (err error) {
	if len(pods) != a.Options.Nodes {
		return fmt.Errorf("found %d pods, but expected %d", len(pods), a.Options.Nodes)
	}
	if a.pods, err = kubeapi.Watch(ctx, a.life, a.api, podsPath(a.settings), a.keepFinal); err != nil {
		return err
	}
	a.apiEndpoint = apiEndpoint(ctx, a.api)
	a.ports = a.Options.Software.Traits().ClientPorts()
	if a.Options.Software.Traits().Port == 0 {
		a.ports[0] = declaredPort(pods[0])
	}
	for i, p := range pods {
		a.members = append(a.members, newNode(a, a.Names()[i], p))
	}
	if err := a.listen(ctx); err != nil {
		return err
	}
	a.Place(a.members)
	events, err := kubeapi.Watch(ctx, a.life, a.api, eventsPath(a.settings.Namespace), a.events.add)
	if err != nil {
		return err
	}
	a.mirrors = append(a.mirrors, a.pods, events)
	var following context.Context
	following, a.unfollow = context.WithCancel(a.life)
	for _, n := range a.members {
		a.followers.Go(func() { n.follow(following) })
	}
	a.Progress("adding a helper to each pod")
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	return nodes.Each(a.members, func(n *node) error {
		_, err := n.await(ctx, func(s nodeState) bool { return s.ready || a.Failure() != nil })
		return errors.Join(err, a.Failure())
	})
}

// declaredPort returns the port on which a pod serves clients, for a system that names none. That is coup's default
// port if the pod declares it or nothing, or else the port named "client", or else the first.
func declaredPort(p kubeapi.Pod) int {
	var ports []kubeapi.Port
	for _, c := range p.Spec.Containers {
		ports = append(ports, c.Ports...)
	}
	isDefault := func(p kubeapi.Port) bool { return p.ContainerPort == cluster.ClientPort }
	if len(ports) == 0 || slices.ContainsFunc(ports, isDefault) {
		return cluster.ClientPort
	}
	return ports[max(0, slices.IndexFunc(ports, func(p kubeapi.Port) bool { return p.Name == "client" }))].ContainerPort
}

// Close implements cluster.Cluster. It ends all faults and the helpers, and leaves the pods running.
func (a *attached) Close(ctx context.Context) (err error) {
	a.closing.Do(func() {
		a.unfollow()
		a.followers.Wait()
		err = nodes.Each(a.members, func(n *node) error { return n.leave(ctx) })
		a.end()
		a.logs.Wait()
		a.api.Close()
	})
	return err
}

// Nodes implements cluster.Cluster.
func (a *attached) Nodes() []cluster.Node {
	all := a.Cluster.Nodes()
	for i, n := range a.members {
		all[i].Wiped = n.state().wiped
	}
	return all
}

func (a *attached) node(id string) (*node, error) {
	i := slices.IndexFunc(a.members, func(n *node) bool { return n.id == id })
	if i < 0 {
		return nil, fmt.Errorf("%s: there is no node %s", Name, id)
	}
	return a.members[i], nil
}

// RestartTime implements cluster.Supervised.
func (a *attached) RestartTime() time.Duration { return restartTime }

// Lapses implements cluster.Supervised.
func (a *attached) Lapses(since time.Time) (all []cluster.Lapse) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, l := range a.lapses {
		if l.Until.IsZero() || l.Until.After(since) {
			all = append(all, *l)
		}
	}
	return all
}

// Unreachable implements cluster.Supervised.
func (a *attached) Unreachable() bool {
	isStale := func(m mirror) bool { age, _ := m.Stale(); return age > silentAfter }
	return a.Failure() == nil && (slices.ContainsFunc(a.mirrors, isStale) ||
		slices.ContainsFunc(a.members, func(n *node) bool { return n.state().unreachable }))
}

// watchMirrors ends the run if coup's view of the cluster has been out of date for too long.
func (a *attached) watchMirrors() {
	for _, m := range a.mirrors {
		if age, err := m.Stale(); age > maxOutage {
			a.fail(fmt.Errorf("the API server has sent no updates for %v: %w", maxOutage,
				cmp.Or(err, context.DeadlineExceeded)))
		} else if age > silentAfter {
			a.note("The API server's updates on the pods were interrupted, which counts as a stall.")
		}
	}
}

// Failure implements cluster.Supervised.
func (a *attached) Failure() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failure
}

// fail ends the run with a harness error.
func (a *attached) fail(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.failure == nil {
		a.failure = err
	}
}

// Notes implements cluster.Supervised.
func (a *attached) Notes() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	notes := []string{"Power loss, disk faults and clock faults are not possible in pods."}
	if a.network != nil {
		notes = append(notes, fmt.Sprintf("No network fault was possible. Such faults need %v.", a.network))
	}
	notes = append(notes, a.notes...)
	for _, p := range a.pods.All() {
		if isNode(p) && !p.Terminating() && !a.seen[p.UID] {
			notes = append(notes, fmt.Sprintf("The pod %s appeared during the run, and no fault affected it.", p.Name))
		}
	}
	return notes
}

func (a *attached) note(format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Contains(a.notes, text) {
		a.notes = append(a.notes, text)
	}
}
