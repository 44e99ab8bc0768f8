package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/packet"
	"coup/internal/process"
)

const (
	// retryDelay is the pause after a step of a follower has failed.
	retryDelay = 500 * time.Millisecond
	// joinTime is how long the links of a new pod may take to deliver packets.
	joinTime = 10 * time.Second
	// releaseTime is how long a released pod may stay before coup cuts its grace period short.
	releaseTime = 8 * time.Second
	// slowAttach is how long helpers may take to start before a running pod counts as unreachable.
	slowAttach = 5 * time.Second
	// strangerDelay is how long a node whose pod had volumes waits for a pod with these, before it takes another one.
	strangerDelay = 30 * time.Second
)

// A follower is the state of the goroutine that keeps a node in step with its pods.
type follower struct {
	exited     map[string]bool // the IDs of the containers whose exit has been handled
	started    map[string]bool // the containers that were seen to pass their startup probe, by ID
	goneAt     time.Time       // when the pod was seen to be gone
	releasedAt time.Time       // since when a pod that is no longer held has had the long grace period
	waiting    time.Time       // since when the pod has been running without being ready
}

func (n *node) follow(ctx context.Context) {
	for {
		err := n.step(ctx)
		n.update(func(s *nodeState) { s.trouble = err })
		delay := pollInterval
		if err != nil {
			delay = retryDelay
		}
		if process.Sleep(ctx, delay) != nil {
			return
		}
	}
}

// step compares the node with the latest state of its pod, and does what is missing. It depends on no sequence of
// events, so it cannot miss one.
func (n *node) step(ctx context.Context) error {
	p, exists := n.cluster.pods.Get(n.state().pod.UID)
	n.update(func(s *nodeState) {
		if s.gone = !exists; exists {
			s.pod = p
		} else if final, kept := n.cluster.final[s.pod.UID]; kept {
			s.pod = final
		}
	})
	if !exists && n.goneAt.IsZero() {
		n.goneAt = time.Now()
	}
	n.reportExits(ctx)
	n.cluster.watchMirrors()
	n.watchLink(ctx)
	s := n.state()
	n.watchReachability(s)
	switch {
	case s.leaving():
		return n.awaitSuccessor(ctx, s)
	case s.held || !s.pod.Running():
		return nil
	}
	return n.attach(ctx, s)
}

// keepFinal keeps the state of a node's pod that is about to go. The state that says how its containers exited may not
// last until the next step.
func (a *attached) keepFinal(p kubeapi.Pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p.Terminating() && a.seen[p.UID] {
		a.final[p.UID] = p
	}
}

// watchLink notices that containers have died, and drops the link when its helper is gone or no longer wanted.
func (n *node) watchLink(ctx context.Context) {
	s := n.state()
	l := s.link
	if l == nil {
		return
	}
	status, beat := l.latest()
	if s.ready && (!allAlive(status, containerIDs(s.pod)) || !s.pod.Running()) {
		n.update(func(s *nodeState) { s.ready = false })
		if s.killed == "" {
			n.beginLapse(l.lastAllAlive(), false, true, "a container exited")
			_ = n.Resume(ctx) // a pause cannot be healed in a node that is dead
		}
	}
	switch {
	case s.gone || s.pod.Ended() && !s.held || s.pod.StatusOf(l.server).State.Terminated != nil:
		if !s.leaving() {
			n.cluster.fail(l.serverFailure(s.pod))
		} else if !s.removed() {
			n.cluster.note("The pod of %s ended (%s).", n.id, cmp.Or(s.pod.Status.Reason, s.pod.Status.Phase))
		} else if s.deleted != s.pod.UID && !hasHoldPeriod(s.pod) {
			n.cluster.note("Something other than coup, such as an operator, deleted the pod of %s.", n.id)
		}
		n.beginLapse(beat, true, s.held || s.killed == "", "its pod was replaced")
		n.detach(ctx)
	case s.killed == s.pod.UID && !s.held:
		n.beginLapse(time.Now(), true, false, "its pod was replaced")
		_ = l.quit(ctx) // otherwise, the lease expires
		n.detach(ctx)
	case s.held && s.pod.Running() &&
		slices.ContainsFunc(containerIDs(s.pod), func(id string) bool { return !l.guarded[id] }):
		n.beginLapse(l.lastAllAlive(), false, true, "the kubelet restarted it before it saw the deletion")
		n.update(func(s *nodeState) { s.held = false })
	}
}

func (n *node) detach(ctx context.Context) {
	n.state().link.close() // first, because a call that waits for this helper may hold the network's lock
	n.update(func(s *nodeState) { s.link, s.joined, s.ready = nil, false, false })
	// This fails for peers that are going away as well. A rule that stays in another peer fails the next probe.
	_ = n.cluster.Lose(ctx, n.id)
}

// watchReachability distinguishes failures of coup's own access from node failures.
func (n *node) watchReachability(s nodeState) {
	if s.ready || s.leaving() || !s.pod.Running() {
		n.waiting = time.Time{}
	} else if n.waiting.IsZero() {
		n.waiting = time.Now()
	}
	down, silence := false, time.Duration(0)
	if s.joined && !s.leaving() {
		down, silence = s.link.down()
	}
	waited := time.Since(cmp.Or(n.waiting, time.Now()))
	n.update(func(s *nodeState) {
		// The wait begins only when the pod runs, so it excludes the time that the system needs to replace the pod.
		s.unreachable = down || !s.joined && waited > slowAttach
	})
	switch {
	case down && silence > maxOutage:
		n.cluster.fail(fmt.Errorf("there has been no connection for %v: %w", maxOutage, s.link.problem(s.pod)))
	case down:
		n.cluster.note("coup's connection to the pods, through the API server, was interrupted, which counts as a stall.")
	case waited > attachTime && s.link != nil:
		n.cluster.fail(cmp.Or(s.trouble, s.link.problem(s.pod)))
	}
}

// attach adds helpers to a running pod, applies the active faults, and only then lets clients in.
func (n *node) attach(ctx context.Context, s nodeState) error {
	a, l := n.cluster, s.link
	if l == nil {
		if err := checkIsolation(s.pod); err != nil {
			a.fail(err)
			return err
		}
		if a.Failure() != nil && n.helperExited(s.pod) {
			return a.Failure() // another helper would probably exit, too
		}
		l = newLink(a.life, a.api, a.settings, s.pod, newName(serverPrefix), a.privilege)
		n.update(func(s *nodeState) { s.link = l })
	}
	if err := l.equip(ctx, s.pod); err != nil {
		return err
	}
	status, beat := l.latest()
	if beat.IsZero() {
		return nil
	}
	if err := checkProtocol(a.settings.HelperImage, status.Protocol); err != nil {
		a.fail(err)
		return err
	}
	if !s.joined {
		if err := n.join(ctx, l); err != nil {
			return err
		}
	}
	if !s.ready && allAlive(status, containerIDs(s.pod)) {
		n.update(func(s *nodeState) {
			if s.held {
				return
			}
			if s.ready = true; s.killed != "" {
				s.killed, s.lives = "", s.lives+1
			}
			if s.deleted != s.pod.UID {
				s.deleted = ""
			}
			if s.lapse != nil {
				s.lapse.Until, s.lapse = time.Now(), nil
			}
		})
	}
	return nil
}

// helperExited reports whether more than one of this pod's servers has exited with an error.
func (n *node) helperExited(p kubeapi.Pod) bool {
	failed := 0
	for _, s := range p.Status.EphemeralContainerStatuses {
		if exit := s.State.Terminated; isServer(s.Name) && exit != nil && exit.ExitCode != 0 {
			failed++
		}
	}
	return failed > 1
}

// join applies the active network faults to a new pod, and verifies its links.
func (n *node) join(ctx context.Context, l *link) error {
	a := n.cluster
	address, err := netip.ParseAddr(l.pod.Status.PodIP)
	if err != nil {
		return err
	}
	if a.network != nil {
		n.update(func(s *nodeState) { s.joined = true })
	} else if err := n.joinNetwork(ctx, l, address); err != nil {
		return err
	}
	a.events.record(n.id, "%s is the pod %s at %s", n.id, l.pod.Name, address)
	return nil
}

func (n *node) joinNetwork(ctx context.Context, l *link, address netip.Addr) error {
	a := n.cluster
	interfaces, err := l.Packets().Interfaces(ctx)
	if err != nil {
		return err
	}
	n.update(func(s *nodeState) {
		s.interfaces = nil
		for _, prefixes := range interfaces {
			for _, p := range prefixes {
				s.interfaces = append(s.interfaces, p.Addr())
			}
		}
	})
	if slices.ContainsFunc(a.members, func(peer *node) bool { return peer.state().blocked }) {
		err = a.sendRules(ctx, nil) // that peer drops the probes from an address that it does not know
	}
	if err == nil {
		member := packet.Member{Address: address, Endpoint: l.Packets(), Ports: a.ports, Relayed: true}
		err = a.Return(ctx, n.id, member, joinTime)
	}
	if err == nil {
		err = a.sendRules(ctx, n)
	}
	if err != nil {
		_, _ = a.Lose(ctx, n.id), l.Reset(ctx) // the next attempt starts afresh
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w (%s)", err, portsRemedy)
	}
	return err
}

// beginLapse records that the node's faults may not be active from a time on, until the node is ready again.
func (n *node) beginLapse(from time.Time, network, process bool, why string) {
	a := n.cluster
	n.update(func(s *nodeState) {
		if s.lapse == nil {
			s.lapse = &cluster.Lapse{Node: n.id, From: cmp.Or(from, time.Now())}
			a.lapses = append(a.lapses, s.lapse)
		}
		if network && !s.lapse.Network || process && !s.lapse.Process {
			s.lapse.Why = why
		}
		s.lapse.Network, s.lapse.Process = s.lapse.Network || network, s.lapse.Process || process
	})
}

// awaitSuccessor moves the node to the pod that replaces its deleted one, if there is one yet.
func (n *node) awaitSuccessor(ctx context.Context, s nodeState) error {
	a := n.cluster
	// This also covers a deletion that took effect although its request failed.
	if !s.gone && !s.held && hasHoldPeriod(s.pod) {
		if n.releasedAt = cmp.Or(n.releasedAt, time.Now()); time.Since(n.releasedAt) > releaseTime {
			if err := a.api.DeletePod(ctx, s.pod, new(1)); err != nil {
				return err
			}
			n.releasedAt = time.Time{}
		}
	}
	free := s.link == nil && !s.held
	next, found := n.successor(s, free)
	switch {
	case !found:
	case free:
		n.beginLapse(time.Now(), true, s.killed == "", "its pod was replaced")
		n.adopt(next, false)
	default: // as a ReplicaSet does
		n.beginLapse(time.Now(), true, true, "its controller replaced the pod before it was gone")
	}
	return nil
}

// successor returns the pod that replaces the node's pod. If claim is set, no other node will get that pod.
func (n *node) successor(s nodeState, claim bool) (next kubeapi.Pod, found bool) {
	a := n.cluster
	a.mu.Lock()
	defer a.mu.Unlock()
	var others []kubeapi.Pod
	for _, other := range a.members {
		if other != n {
			others = append(others, other.pod)
		}
	}
	candidates := slices.DeleteFunc(a.pods.All(), func(p kubeapi.Pod) bool { return a.seen[p.UID] })
	next, found = pickSuccessor(s.pod, others, candidates, s.gone && time.Since(n.goneAt) > strangerDelay)
	if found && claim {
		a.seen[next.UID] = true
	}
	return next, found
}

// pickSuccessor returns the candidate that has the name or a volume of the pod old. Failing that, it returns one that
// has the same controller and succeeds none of the other nodes' pods, if old has no volumes or if strangers is set.
func pickSuccessor(old kubeapi.Pod, others, candidates []kubeapi.Pod, strangers bool) (kubeapi.Pod, bool) {
	succeeds := func(p, old kubeapi.Pod) bool { return p.Name == old.Name || sharesClaim(p, old) }
	owner := old.Controller()
	for _, fits := range []func(p kubeapi.Pod) bool{
		func(p kubeapi.Pod) bool { return p.Name == old.Name },
		func(p kubeapi.Pod) bool {
			return sharesClaim(p, old) && !slices.ContainsFunc(others, func(o kubeapi.Pod) bool { return o.Name == p.Name })
		},
		func(p kubeapi.Pod) bool {
			return (strangers || len(old.Claims()) == 0) && owner.Kind != "StatefulSet" && p.Controller().Kind == owner.Kind &&
				!slices.ContainsFunc(others, func(o kubeapi.Pod) bool { return succeeds(p, o) })
		},
	} {
		for _, p := range candidates {
			if isNode(p) && !p.Terminating() && fits(p) {
				return p, true
			}
		}
	}
	return kubeapi.Pod{}, false
}

func sharesClaim(a, b kubeapi.Pod) bool {
	return slices.ContainsFunc(a.Claims(), func(name string) bool { return slices.Contains(b.Claims(), name) })
}

// adopt makes p the node's pod. first means that p ran before coup came.
func (n *node) adopt(p kubeapi.Pod, first bool) {
	a := n.cluster
	n.follower = follower{exited: map[string]bool{}, started: map[string]bool{}}
	n.update(func(s *nodeState) {
		if !first && !sharesClaim(p, s.pod) {
			s.wiped++
		}
		delete(a.final, s.pod.UID)
		s.pod, s.gone, a.seen[p.UID] = p, false, true
	})
	a.events.assign(p, n.id)
	for _, c := range p.Containers() {
		if earlier := p.StatusOf(c.Name).LastState.Terminated; first && earlier != nil {
			n.exited[earlier.ContainerID] = true
		}
		file := c.Name + cluster.SidecarLogSuffix
		if c.Name == n.mainContainer(p) {
			file = c.Name + ".log"
		}
		a.logs.Go(func() { a.copyLog(func(id, text string) { n.logs.append(file, id, text) }, p, c.Name, first) })
	}
}
