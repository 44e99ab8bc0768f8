package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// A node implements nodes.Host for a succession of pods. Its follower does all the work of keeping up with them, so the
// methods here only state what they want, and wait.
type node struct {
	nodes.Host // nil; the remaining methods are never called on pods
	cluster    *attached
	id         string
	urls       cluster.Node // the local ends of its tunnels, which never change
	logs       *logFiles

	nodeState // guarded by cluster.mu
	follower
}

type nodeState struct {
	pod     kubeapi.Pod // the latest state of its current pod
	gone    bool        // that pod no longer exists
	link    *link       // nil while no helper is in that pod
	joined  bool        // the pod has the packet rules of the active faults
	ready   bool        // it has joined, and all of its containers run and are guarded
	trouble error       // why the follower's latest step failed

	// interfaces lists all addresses of the pod. Its status omits link-local ones, and those of further networks.
	interfaces []netip.Addr

	killed   string       // the UID of the pod that coup has killed; empty once the node is ready again
	held     bool         // that pod must stay, so that it is not replaced
	deleted  string       // the UID of the pod that coup has deleted or evicted; empty once another is ready
	signaled []string     // the IDs of the containers that coup has killed without deleting their pod
	blocked  bool         // it is partitioned from the control plane
	services []netip.Addr // through which it still reaches other nodes then
	stifles  []stifle     // the latest

	wiped, lives int
	unreachable  bool // see cluster.Supervised
	lapse        *cluster.Lapse
}

// removed reports whether the current pod has been deleted.
func (s nodeState) removed() bool { return s.gone || s.pod.Terminating() || s.pod.UID == s.deleted }

// leaving reports whether the current pod has been deleted or has ended, so that the node needs another one.
func (s nodeState) leaving() bool { return s.removed() || s.pod.Ended() }

func newNode(a *attached, id string, p kubeapi.Pod) *node {
	n := &node{cluster: a, id: id, logs: newLogFiles(a.Options.Dir, id)}
	n.adopt(p, true)
	return n
}

func (n *node) state() nodeState {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.nodeState
}

func (n *node) update(change func(*nodeState)) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	change(&n.nodeState)
}

// await waits for a state of the node. If ctx ends first, the error says what keeps the node from being ready.
func (n *node) await(ctx context.Context, is func(nodeState) bool) (s nodeState, err error) {
	if await(ctx, func() (bool, error) { s = n.state(); return is(s), nil }) == nil {
		return s, nil
	}
	switch {
	case s.gone || s.pod.Ended():
		return s, fmt.Errorf("no pod has replaced %s", s.pod.Name)
	case s.leaving():
		return s, fmt.Errorf("the pod %s is still terminating", s.pod.Name)
	case !s.pod.Running():
		return s, fmt.Errorf("the pod %s is not running (%s)", s.pod.Name, whyNotRunning(s.pod))
	case s.trouble != nil || s.link == nil:
		return s, cmp.Or(s.trouble, ctx.Err())
	}
	return s, s.link.problem(s.pod)
}

func whyNotRunning(p kubeapi.Pod) string {
	for _, c := range p.Containers() {
		if waiting := p.StatusOf(c.Name).State.Waiting; waiting != nil {
			return c.Name + ": " + waiting.Reason
		}
	}
	return p.Status.Phase
}

// awaitReady waits until faults can act on the node.
func (n *node) awaitReady(ctx context.Context) (nodeState, error) {
	return n.await(ctx, func(s nodeState) bool { return s.ready && !s.leaving() })
}

// Reached implements nodes.Host. Clients get no URL while the node may lack the packet rules of an active fault.
func (n *node) Reached() cluster.Node {
	s, reached := n.state(), cluster.Node{}
	if s.joined && s.killed == "" {
		reached = n.urls
		reached.Address = s.pod.Status.PodIP
	}
	reached.Name = s.pod.Name
	return reached
}

// Member implements nodes.Host. The follower gives the network the node's real entry.
func (n *node) Member() packet.Member { return packet.Member{} }

// Folders implements nodes.Host. The directories of a pod are unknown.
func (n *node) Folders() (data, kept string) { return "", "" }

// State implements nodes.Host. A node is dead if one of its containers is, and paused if all are.
func (n *node) State(ctx context.Context) (cluster.ProcessState, error) {
	dead := cluster.ProcessState{State: "dead"}
	isDead := func(s nodeState) bool {
		if s.killed != "" && !s.held || s.gone || !s.pod.Running() || s.link == nil && s.leaving() {
			return true
		}
		if s.link == nil {
			return false
		}
		status, _ := s.link.latest()
		return anyDead(status, containerIDs(s.pod))
	}
	s, err := n.await(ctx, func(s nodeState) bool { return s.ready || s.held || isDead(s) })
	if err != nil || isDead(s) {
		return dead, err
	}
	ids := containerIDs(s.pod)
	states, err := s.link.Apply(ctx, helper.Inspect, ids)
	if err != nil {
		return cluster.ProcessState{}, err
	}
	// The first process of every container has PID 1, so a number that is derived from their IDs stands in.
	all := cluster.ProcessState{State: "paused", PID: 1 + int(crc32.ChecksumIEEE([]byte(strings.Join(ids, "")))>>2)}
	for _, one := range states {
		if one.State == "dead" {
			return dead, nil
		}
		if all.Processes += one.Processes; one.State == "running" {
			all.State = one.State
		}
	}
	return all, nil
}

// Kill implements nodes.Host. It kills all containers, and deletes the pod so that the kubelet does not restart them.
// The helper then keeps the pod from going away, and so from being replaced.
func (n *node) Kill(ctx context.Context) error {
	if err := n.cluster.Killable(); err != nil {
		return err
	}
	if n.state().killed != "" {
		return os.ErrProcessDone
	}
	s, err := n.awaitReady(ctx)
	if err != nil {
		return err
	}
	n.update(func(s *nodeState) { s.killed, s.held = s.pod.UID, true })
	deleted := false
	if err = s.link.Hold(ctx, true); err == nil {
		deleted, err = s.link.crash(ctx, s.pod, holdSeconds)
	}
	switch {
	case err == nil:
		n.update(func(now *nodeState) { now.deleted = s.pod.UID })
		n.cluster.events.record(n.id, "coup killed the processes of %s, and holds the pod", s.pod.Name)
		n.cluster.note("To keep a killed node dead, coup deletes its pod, so its controller learns of the crash at once.")
	case deleted:
		n.update(func(now *nodeState) { now.deleted, now.held = s.pod.UID, false })
		n.beginLapse(time.Now(), true, true, "coup could not hold its pod")
	default:
		n.update(func(now *nodeState) {
			if now.killed, now.held = "", false; hasPreStop(s.pod) {
				now.signaled = containerIDs(s.pod)
			}
		})
		n.beginLapse(time.Now(), false, true, "coup could not delete its pod")
		n.update(func(s *nodeState) { s.ready = false }) // the follower ends the lapse
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), beatTimeout)
		defer cancel()
		err = errors.Join(err, s.link.Hold(ctx, false))
	}
	return err
}

// Start implements nodes.Host. It lets a killed pod go, and waits for the node to be ready. After an error, the
// follower keeps working toward that.
func (n *node) Start(ctx context.Context, _ cluster.Launch) error {
	n.update(func(s *nodeState) { s.held = false })
	if s := n.state(); !s.leaving() && n.cluster.Replaceable() == nil && inBackoff(s.pod) {
		// The kubelet would wait for up to five minutes, but it starts a new pod at once.
		n.update(func(now *nodeState) { now.deleted = s.pod.UID })
		if err := n.cluster.api.DeletePod(ctx, s.pod, new(1)); err != nil {
			n.update(func(now *nodeState) { now.deleted = "" })
			return err
		}
	}
	_, err := n.await(ctx, func(s nodeState) bool { return s.ready && s.killed == "" && !s.leaving() })
	return err
}

func inBackoff(p kubeapi.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(s kubeapi.ContainerStatus) bool {
		return s.State.Waiting != nil && s.State.Waiting.Reason == "CrashLoopBackOff"
	})
}

func (n *node) Pause(ctx context.Context) error {
	if err := n.cluster.Pausable(); err != nil {
		return err
	}
	s, err := n.awaitReady(ctx)
	if err != nil {
		return err
	}
	n.update(func(s *nodeState) { s.stifle(true, true) })
	if _, err = s.link.Apply(ctx, helper.Pause, containerIDs(s.pod)); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), beatTimeout)
		defer cancel()
		err = errors.Join(err, n.Resume(ctx)) // some containers may be paused
	}
	return err
}

func (n *node) Resume(ctx context.Context) error {
	defer n.update(func(s *nodeState) { s.stifle(true, false) })
	s := n.state()
	if s.link == nil {
		return nil // a helper resumes its containers before it exits
	}
	status, _ := s.link.latest()
	guarded := slices.DeleteFunc(containerIDs(s.pod), func(id string) bool { return !status.Alive[id] })
	_, err := s.link.Apply(ctx, helper.Resume, guarded)
	return err
}

// mainContainer returns the container that declares the system's port, or else the first one.
func (n *node) mainContainer(p kubeapi.Pod) string {
	declares := func(c kubeapi.Container) bool {
		return slices.ContainsFunc(c.Ports, func(p kubeapi.Port) bool { return p.ContainerPort == n.cluster.ports[0] })
	}
	return p.Spec.Containers[max(0, slices.IndexFunc(p.Spec.Containers, declares))].Name
}

// maxOutput bounds the output of a command, in bytes.
const maxOutput = 16 << 20

// Command implements nodes.Host. It runs in the main container, with that container's environment.
func (n *node) Command(words, _ []string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		p := n.state().pod
		running, err := n.cluster.api.Exec(p, n.mainContainer(p), words, false)
		if err != nil {
			return "", err
		}
		defer running.Close()
		defer context.AfterFunc(ctx, func() { _ = running.Close() })()
		var output bytes.Buffer
		if _, err = io.Copy(&output, io.LimitReader(running, maxOutput)); err == nil {
			_, err = io.Copy(io.Discard, running)
		}
		if exit, ok := errors.AsType[*kubeapi.ExitError](err); ok {
			err = &cluster.CommandError{Command: words, Exit: exit.Message,
				Wrote: cluster.SummarizeOutput(exit.Stderr, output.String())}
		}
		return output.String(), err
	}
}

// Collect implements nodes.Host. The logs are written as they arrive, because they vanish with their pod.
func (n *node) Collect(context.Context, string, bool) error {
	return errors.Join(n.logs.err(), n.cluster.events.err())
}

// leave ends the node's helpers, and waits until they have exited. The follower must have ended.
func (n *node) leave(ctx context.Context) error {
	s, a := n.state(), n.cluster
	if s.link == nil || !s.link.serverAdded {
		return nil
	}
	ended := func() bool {
		p, exists := a.pods.Get(s.pod.UID)
		return !exists || helperFailure(p, s.link.server) != nil
	}
	if ended() {
		return nil
	}
	if err := s.link.quit(ctx); err != nil && !s.leaving() {
		return fmt.Errorf("%s: the helper in %s cannot be reached, and ends its faults within %v: %w", Name, s.pod.Name,
			helper.Lease, err)
	}
	if s.killed == s.pod.UID || hasHoldPeriod(s.pod) {
		return a.api.DeletePod(ctx, s.pod, new(1))
	}
	// The next run refuses a pod in which a helper still seems to run.
	if await(ctx, func() (bool, error) { return ended(), nil }) != nil {
		return fmt.Errorf("%s: the helper in %s has not exited", Name, s.pod.Name)
	}
	return nil
}
