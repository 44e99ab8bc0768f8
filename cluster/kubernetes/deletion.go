package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
)

func podState(node string, p kubeapi.Pod, state string) cluster.PodState {
	return cluster.PodState{Node: node, Name: p.Name, UID: p.UID, State: state}
}

// DeletePod implements cluster.PodBreaker.
func (a *attached) DeletePod(ctx context.Context, id string, evict bool) (old cluster.PodState, err error) {
	if err := a.Replaceable(); err != nil {
		return old, err
	}
	err = a.On(id, "delete the pod of", func(on *nodes.Node[*node]) error {
		n := on.Host
		s, err := n.awaitReady(ctx)
		if err != nil {
			return &cluster.RefusedError{Err: err}
		}
		n.update(func(now *nodeState) { now.deleted = s.pod.UID })
		did := "deleted"
		if evict {
			did, err = "evicted", a.api.EvictPod(ctx, s.pod)
		} else {
			err = a.api.DeletePod(ctx, s.pod, nil)
		}
		if err = removalResult(ctx, a.api, s.pod, err); err != nil {
			n.update(func(now *nodeState) { now.deleted = s.deleted })
			return err
		}
		a.events.record(id, "coup %s %s", did, s.pod.Name)
		old = podState(id, s.pod, cluster.PodRunning)
		// The kubelet sends SIGTERM to all containers at once, so the helper witnesses it.
		if _, err = n.await(ctx, func(now nodeState) bool {
			status, _ := s.link.latest()
			return status.Terminating || now.link != s.link
		}); err == nil {
			old.State = cluster.PodTerminating
		}
		return err
	})
	return old, err
}

// removalResult interprets the error of a request to delete or evict a pod. A status code does not show whether the
// request took effect, so the pod's state decides: the result is nil if it is going, and a *cluster.RefusedError if it
// is untouched and the request is over.
func removalResult(ctx context.Context, api *kubeapi.Client, p kubeapi.Pod, err error) error {
	if err == nil {
		return nil
	}
	var now kubeapi.Pod
	switch unknown := api.Get(ctx, p.Path(), &now); {
	case kubeapi.HasCode(unknown, http.StatusNotFound), unknown == nil && (now.UID != p.UID || now.Terminating()):
		return nil
	case unknown == nil && kubeapi.IsRejection(err):
		return &cluster.RefusedError{Err: err}
	}
	return err
}

// AwaitReplacement implements cluster.PodBreaker.
func (a *attached) AwaitReplacement(ctx context.Context, old cluster.PodState) (cluster.PodState, error) {
	n, err := a.node(old.Node)
	if err != nil {
		return old, err
	}
	s, err := n.await(ctx, func(s nodeState) bool { return s.ready && s.pod.UID != old.UID })
	if err != nil {
		return old, err
	}
	return podState(n.id, s.pod, cluster.PodRunning), nil
}

// operatorPods returns the operator's pods that are not being deleted.
func operatorPods(ctx context.Context, api *kubeapi.Client, s cluster.Pods) ([]kubeapi.Pod, error) {
	all, err := kubeapi.List[kubeapi.Pod](ctx, api, podsPath(operatorOf(s)))
	return slices.DeleteFunc(all, func(p kubeapi.Pod) bool { return !isNode(p) || p.Terminating() }), err
}

// ArmOperatorKill implements cluster.PodBreaker. It adds helpers to the operator's pods.
func (a *attached) ArmOperatorKill(ctx context.Context) (kill func(context.Context) ([]cluster.PodState, error),
	disarm func(), err error) {
	var links []*link
	disarm = func() {
		ctx, cancel := context.WithTimeout(a.life, beatTimeout)
		defer cancel()
		_ = nodes.Each(links, func(l *link) error { return l.quit(ctx) }) // otherwise, the lease expires
	}
	if err := a.OperatorKillable(); err != nil {
		return nil, disarm, err
	}
	pods, err := operatorPods(ctx, a.api, a.settings)
	if err == nil && len(pods) == 0 {
		err = fmt.Errorf("no pod matches --operator %s", a.settings.Operator)
	}
	if err != nil {
		return nil, disarm, err
	}
	for _, p := range pods {
		if err := cmp.Or(checkIsolation(p), checkController(p)); err != nil {
			return nil, disarm, err
		}
		links = append(links, newLink(a.life, a.api, a.settings, p, newName(serverPrefix), rootOnly))
	}
	err = nodes.Each(links, func(l *link) (err error) {
		pods[slices.Index(links, l)], err = l.equipAndWait(ctx, poller(ctx, a.api, l.pod))
		return err
	})
	return func(ctx context.Context) ([]cluster.PodState, error) {
		states := make([]cluster.PodState, len(links))
		return states, nodes.Each(links, func(l *link) error {
			i := slices.Index(links, l)
			states[i] = podState("", pods[i], cluster.PodRunning)
			if err := l.Hold(ctx, true); err != nil { // the server must stay to witness the death
				return err
			}
			if _, err := l.crash(ctx, pods[i], operatorGrace); err != nil {
				return err
			}
			a.events.record(operatorID, "coup killed the processes of %s, and deleted the pod", pods[i].Name)
			states[i].State = cluster.PodKilled
			return nil
		})
	}, disarm, err
}

// operatorGrace is the grace period of a killed operator, in seconds. Its pod goes as soon as the helper has exited.
const operatorGrace = 30

// AwaitOperator implements cluster.PodBreaker.
func (a *attached) AwaitOperator(ctx context.Context, killed []cluster.PodState) (ready []cluster.PodState, err error) {
	life, stop := context.WithCancel(ctx)
	defer stop()
	pods, err := kubeapi.Watch[kubeapi.Pod](ctx, life, a.api, podsPath(operatorOf(a.settings)), nil)
	if err != nil {
		return nil, err
	}
	if await(ctx, func() (bool, error) {
		ready = nil
		for _, p := range pods.All() {
			if isNode(p) && !p.Terminating() && p.Running() && p.Ready() {
				ready = append(ready, podState("", p, cluster.PodRunning))
			}
		}
		return len(ready) >= len(killed), nil
	}) != nil {
		return ready, fmt.Errorf("only %d of the operator's %d pods are ready", len(ready), len(killed))
	}
	for _, p := range ready {
		a.events.record(operatorID, "%s is ready", p.Name)
	}
	return ready, nil
}
