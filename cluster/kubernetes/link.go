package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/relay"
	"coup/internal/process"
)

const (
	// beatInterval is how often a link renews its lease. It is shorter while the link waits for a helper.
	beatInterval = time.Second
	eagerBeat    = 200 * time.Millisecond
	// beatTimeout is how long a renewal may take before the link opens a new stream.
	beatTimeout = 8 * time.Second
	// silentAfter is the time without a renewal after which a link counts as down.
	silentAfter = 2500 * time.Millisecond
	// pollInterval is how often a wait checks its condition. Most conditions are in memory.
	pollInterval = 50 * time.Millisecond
)

// holdSeconds is the grace period of a pod that coup keeps dead, and so the longest crash. The odd value lets Clean
// recognize such a pod.
const holdSeconds = 6*60*60 + 7

// A link is the connection to the helpers in one pod. It renews their lease, and reconnects if its stream breaks.
type link struct {
	helper.Client
	api       *kubeapi.Client
	settings  cluster.Pods
	pod       kubeapi.Pod // as it was when the link was made
	server    string      // the name of the server's container
	privilege privilege
	life      context.Context
	close     context.CancelFunc

	// The goroutine that calls equip owns these fields.
	serverAdded bool
	guarded     map[string]bool // the IDs of the containers for which a guard was requested

	mu       sync.Mutex
	tunnel   *relay.Tunnel // nil before the first stream
	status   helper.Status // the latest
	beat     time.Time     // when that status was requested; zero before the first
	answered time.Time     // when it arrived
	allAlive time.Time     // the latest beat at which all expected containers were alive
	expected []string
	failure  error // of the latest attempt to renew the lease
}

// newLink returns a link to a server that may not exist yet. It neither connects nor renews a lease.
func newLink(life context.Context, api *kubeapi.Client, s cluster.Pods, p kubeapi.Pod, server string,
	level privilege) *link {
	l := &link{api: api, settings: s, pod: p, server: server, privilege: level, guarded: map[string]bool{}}
	l.life, l.close = context.WithCancel(life)
	l.HTTP = &http.Client{Timeout: 20 * time.Second,
		Transport: &http.Transport{DialContext: l.dialControl, DisableCompression: true, MaxIdleConnsPerHost: 8}}
	return l
}

// await polls a condition until it holds or fails.
func await(ctx context.Context, condition func() (bool, error)) error {
	for {
		if done, err := condition(); done || err != nil {
			return err
		}
		if err := process.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// stream returns the tunnel, or an error if there is none at the moment.
func (l *link) stream() (*relay.Tunnel, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tunnel == nil || l.tunnel.IsClosed() {
		return nil, fmt.Errorf("there is no connection to the pod %s", l.pod.Name)
	}
	return l.tunnel, nil
}

// dialControl connects to the server. It waits for a broken stream to be replaced.
func (l *link) dialControl(ctx context.Context, _, _ string) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, beatTimeout)
	defer cancel()
	for {
		tunnel, err := l.stream()
		if err == nil {
			return tunnel.Dial(relay.Control)
		}
		if l.life.Err() != nil || process.Sleep(ctx, pollInterval) != nil {
			return nil, err
		}
	}
}

// connect opens a stream, unless there is one.
func (l *link) connect(ctx context.Context) (*relay.Tunnel, error) {
	if tunnel, err := l.stream(); err == nil {
		return tunnel, nil
	}
	far, err := l.api.Exec(l.pod, l.server, helperCommand(helper.Relay), true)
	if err != nil {
		return nil, err
	}
	tunnel, err := relay.NewTunnel(far)
	if err != nil {
		return nil, err
	}
	if err := awaitRelay(ctx, tunnel); err != nil {
		return nil, err
	}
	go func() {
		select {
		case <-l.life.Done():
			_ = tunnel.Close()
		case <-tunnel.CloseChan():
		}
	}()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tunnel = tunnel
	return tunnel, nil
}

// awaitRelay waits until the far end of a new tunnel responds. Otherwise, it closes the tunnel.
func awaitRelay(ctx context.Context, tunnel *relay.Tunnel) error {
	defer context.AfterFunc(ctx, func() { _ = tunnel.Close() })()
	if _, err := tunnel.Ping(); err == nil {
		return nil
	}
	select { // a failed write precedes the end of the session
	case <-tunnel.CloseChan():
	case <-time.After(time.Second):
	}
	_ = tunnel.Close()
	_, cause := tunnel.Accept() // only this call returns the error of the stream
	return fmt.Errorf("exec: %w", cmp.Or(ctx.Err(), cause))
}

// keepAlive renews the lease until the link is closed.
func (l *link) keepAlive() {
	for {
		interval := beatInterval
		if err := l.renew(); err != nil || !l.complete() {
			interval = eagerBeat
		}
		if process.Sleep(l.life, interval) != nil {
			return
		}
	}
}

func (l *link) renew() error {
	ctx, cancel := context.WithTimeout(l.life, beatTimeout)
	defer cancel()
	var status helper.Status
	tunnel, err := l.connect(ctx)
	asked := time.Now()
	if err == nil {
		defer context.AfterFunc(ctx, func() { _ = tunnel.Close() })()
		go func() { // a call must not wait for a stream that only this goroutine's caller can open
			select {
			case <-tunnel.CloseChan():
				cancel()
			case <-ctx.Done():
			}
		}()
		status, err = l.Status(ctx, true)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure = err; err == nil {
		l.status, l.beat, l.answered = status, asked, time.Now()
		if allAlive(status, l.expected) {
			l.allAlive = asked
		}
	}
	return err
}

func allAlive(s helper.Status, ids []string) bool {
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return !s.Alive[id] })
}

// anyDead reports whether a guard has seen one of the containers die.
func anyDead(s helper.Status, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool {
		alive, guarded := s.Alive[id]
		return guarded && !alive
	})
}

// complete reports whether the server responds, and has a guard for each container.
func (l *link) complete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return allAlive(l.status, l.expected) || anyDead(l.status, l.expected)
}

// latest returns the server's latest status and its time, which is zero if the server has never responded.
func (l *link) latest() (helper.Status, time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status, l.beat
}

// lastAllAlive returns the latest time at which all containers are known to have been alive.
func (l *link) lastAllAlive() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.allAlive
}

// down reports whether the server has stopped responding, and the time since its lease was last known to be renewed.
func (l *link) down() (bool, time.Duration) {
	_, broken := l.stream()
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.status.Terminating && (broken != nil || time.Since(l.answered) > silentAfter), time.Since(l.beat)
}

// failed reports whether the latest attempt to renew the lease has failed.
func (l *link) failed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure != nil
}

// problem returns why the helpers in the pod p are not usable yet.
func (l *link) problem(p kubeapi.Pod) error {
	if err := l.startFailure(p); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return fmt.Errorf("the helper in %s does not respond: %w", p.Name, l.failure)
	}
	return fmt.Errorf("the helpers in %s have not started", p.Name)
}

// serverFailure is like helperFailure for the server. A server that coup cannot reach exits without an error when its
// lease expires, so the error includes the reason why the lease was not renewed.
func (l *link) serverFailure(p kubeapi.Pod) error {
	err := helperFailure(p, l.server)
	l.mu.Lock()
	defer l.mu.Unlock()
	if exit := p.StatusOf(l.server).State.Terminated; exit != nil && exit.ExitCode == 0 && l.failure != nil {
		return fmt.Errorf("%w; coup could not reach it through exec: %w", err, l.failure)
	}
	return err
}

// startFailure returns an error if the server, or the guard of a running container, has failed.
func (l *link) startFailure(p kubeapi.Pod) error {
	err := l.serverFailure(p)
	for _, id := range containerIDs(p) {
		if err == nil && p.Running() {
			err = helperFailure(p, guardName(l.server, id))
		}
	}
	if status, beat := l.latest(); err == nil && !beat.IsZero() {
		err = checkProtocol(l.settings.HelperImage, status.Protocol)
	}
	return err
}

// equip adds the helpers that the running pod p lacks, and does not wait for them to start.
func (l *link) equip(ctx context.Context, p kubeapi.Pod) error {
	l.mu.Lock()
	l.expected = containerIDs(p)
	l.mu.Unlock()
	var specs []kubeapi.Object
	if !l.serverAdded {
		specs = append(specs, serverSpec(l.settings, p, l.server, l.privilege))
	}
	var added []string
	for _, c := range p.Containers() {
		target := p.StatusOf(c.Name)
		switch _, beat := l.latest(); {
		case l.guarded[target.ID()]:
		case !p.Spec.ShareProcessNamespace:
			specs = append(specs, guardSpec(l.settings, p, l.server, target, l.privilege))
			added = append(added, target.ID())
		case !beat.IsZero():
			if err := l.Guard(ctx, target.ID()); err != nil {
				return err
			}
			l.guarded[target.ID()] = true
		}
	}
	if len(specs) == 0 {
		return nil
	}
	if err := addEphemeral(ctx, l.api, p, false, specs...); err != nil {
		return fmt.Errorf("add a helper to %s: %w", p.Name, err)
	}
	for _, id := range added {
		l.guarded[id] = true
	}
	if !l.serverAdded {
		l.serverAdded = true
		go l.keepAlive()
	}
	return nil
}

// equipAndWait adds the helpers, and waits until they guard all containers. current returns the pod's latest state.
func (l *link) equipAndWait(ctx context.Context, current func() (kubeapi.Pod, error)) (p kubeapi.Pod, err error) {
	err = await(ctx, func() (bool, error) {
		if p, err = current(); err != nil || !p.Running() {
			return false, err
		}
		if err := errors.Join(l.equip(ctx, p), l.startFailure(p)); err != nil {
			return false, err
		}
		status, _ := l.latest()
		return allAlive(status, containerIDs(p)), nil
	})
	if err != nil && ctx.Err() != nil {
		err = l.problem(p)
	}
	return p, err
}

// crash kills all processes of a pod and deletes it, in such a way that they never handle SIGTERM and the kubelet does
// not restart them. deleted reports whether the pod is being deleted, even after an error.
func (l *link) crash(ctx context.Context, p kubeapi.Pod, grace int) (deleted bool, err error) {
	// Stopped processes cannot handle the SIGTERM of the deletion. But a preStop hook would run beside them, so then
	// they are killed first, and the deletion races against the kubelet's restart.
	first := helper.Doom
	if hasPreStop(p) {
		first = helper.Kill
	}
	ids := containerIDs(p)
	if _, err = l.Apply(ctx, first, ids); err == nil {
		err = removalResult(ctx, l.api, p, l.api.DeletePod(ctx, p, &grace))
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), beatTimeout)
		defer cancel()
		_, resumed := l.Apply(ctx, helper.Resume, ids)
		if refused, ok := errors.AsType[*cluster.RefusedError](err); ok && (first == helper.Kill || resumed != nil) {
			err = refused.Err // the attempt has had an effect
		}
		return false, errors.Join(err, resumed)
	}
	_, err = l.Apply(ctx, helper.Kill, ids)
	return true, err
}

func hasPreStop(p kubeapi.Pod) bool {
	return slices.ContainsFunc(p.Containers(), func(c kubeapi.Container) bool { return c.Lifecycle.PreStop != nil })
}

// hasHoldPeriod reports whether coup has deleted a pod in order to hold it.
func hasHoldPeriod(p kubeapi.Pod) bool {
	return p.Terminating() && p.DeletionGracePeriodSeconds == holdSeconds
}

// quit makes the helpers undo their faults and exit, and closes the link.
func (l *link) quit(ctx context.Context) error {
	defer l.close()
	return l.Quit(ctx)
}

// quitAndWait is like quit, and waits until the next run would no longer find the server.
func (l *link) quitAndWait(ctx context.Context) error {
	if err := l.quit(ctx); err != nil || l.pod.Terminating() {
		return err
	}
	current := poller(ctx, l.api, l.pod)
	return await(ctx, func() (bool, error) {
		p, err := current()
		return p.StatusOf(l.server).State.Terminated != nil, err
	})
}
