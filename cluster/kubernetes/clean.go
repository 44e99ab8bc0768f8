package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/internal/process"
)

// abandonedAfter is the time without a renewal after which a helper's run counts as dead.
const abandonedAfter = 10 * time.Second

// reachTime is how long Clean keeps trying to reach a helper after temporary errors.
const reachTime = 10 * time.Second

// Clean ends the helpers and faults that killed runs have left in the namespace, and in the operator's if it is named.
// It returns what it has removed or, with dryRun, would remove. force includes the helpers of active runs.
func (e *Environment) Clean(ctx context.Context, dryRun, force bool) (removed []string, err error) {
	if !objectName.MatchString(e.Pods.Namespace) {
		return nil, errors.New("--namespace must name the namespace to clean")
	}
	api := e.open()
	defer api.Close()
	selections := []cluster.Pods{e.Pods}
	if e.Pods.Operator != "" {
		selections = append(selections, operatorOf(e.Pods))
	}
	var failures []error
	for _, s := range selections {
		if err := checkOptIn(ctx, api, s.Namespace); err != nil {
			return removed, err
		}
		pods, err := kubeapi.List[kubeapi.Pod](ctx, api, podsPath(s))
		failures = append(failures, err)
		for _, p := range pods {
			found, err := cleaner{api, s, dryRun, force}.clean(ctx, p)
			if removed = append(removed, found...); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", p.Name, err))
			}
		}
	}
	return removed, errors.Join(failures...)
}

type cleaner struct {
	api           *kubeapi.Client
	settings      cluster.Pods
	dryRun, force bool
}

func (c cleaner) clean(ctx context.Context, p kubeapi.Pod) (removed []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	held := hasHoldPeriod(p)
	for _, name := range runningServers(p) {
		active, err := c.endServer(ctx, p, name)
		// The status of a held pod is stale, so its helper may be gone. After any other error, its run may be active.
		if active || err != nil && !(held && (c.force || kubeapi.IsContainerGone(err))) {
			return removed, err
		}
		if err == nil {
			removed = append(removed, fmt.Sprintf("the helper %s in the pod %s", name, p.Name))
		}
	}
	switch name := killedServer(p); {
	case held:
		if removed = append(removed, "the hold on the pod "+p.Name); !c.dryRun {
			return removed, c.api.DeletePod(ctx, p, new(1))
		}
	case name != "" && p.Running() && !p.Terminating():
		if removed = append(removed, fmt.Sprintf("the faults of the helper %s in the pod %s", name, p.Name)); !c.dryRun {
			return removed, c.repair(ctx, p, name)
		}
	}
	return removed, nil
}

// endServer ends a server, unless its run is active.
func (c cleaner) endServer(ctx context.Context, p kubeapi.Pod, name string) (active bool, err error) {
	l := newLink(ctx, c.api, c.settings, p, name, privileged)
	defer l.close()
	for begun := time.Now(); ; {
		active, err = c.isActive(ctx, l)
		if err == nil || !kubeapi.IsTemporary(err) || kubeapi.IsContainerGone(err) ||
			time.Since(begun) > reachTime || process.Sleep(ctx, retryDelay) != nil {
			break
		}
	}
	if err != nil || active || c.dryRun {
		return active, err
	}
	return false, l.quitAndWait(ctx)
}

// isActive reports whether a run still renews a server's lease. With force, it only checks that the server responds.
func (c cleaner) isActive(ctx context.Context, l *link) (active bool, err error) {
	if _, err := l.connect(ctx); err != nil {
		return false, err
	}
	// A run that was killed just now cannot be told from an active one, until it misses its renewals.
	var idle time.Duration
	err = await(ctx, func() (bool, error) {
		status, err := l.Status(ctx, false)
		active, idle = status.Idle < idle, status.Idle
		return active || idle > abandonedAfter || c.force, err
	})
	return active && err == nil, err
}

// killedServer returns the name of a pod's latest server if that was killed, and so could not remove its packet rules.
func killedServer(p kubeapi.Pod) (name string) {
	for _, c := range p.Spec.EphemeralContainers {
		if !isServer(c.Name) {
			continue
		}
		if exit := p.StatusOf(c.Name).State.Terminated; exit == nil || exit.ExitCode == 0 {
			name = ""
		} else if exit.Reason != "StartError" {
			name = c.Name
		}
	}
	return name
}

// repair removes the faults of a killed server with a new one, which clears all packet rules when it starts.
func (c cleaner) repair(ctx context.Context, p kubeapi.Pod, killed string) error {
	if err := checkIsolation(p); err != nil {
		return err
	}
	var level privilege
	for _, container := range p.Spec.EphemeralContainers {
		if container.Name == killed {
			c.settings.HelperImage, level = cmp.Or(c.settings.HelperImage, container.Image), privilegeOf(container)
		}
	}
	l := newLink(ctx, c.api, c.settings, p, newName(serverPrefix), level)
	defer l.close()
	p, err := l.equipAndWait(ctx, poller(ctx, c.api, p))
	if err == nil && level != unprivileged && canSignal(c.settings, p) {
		_, err = l.Apply(ctx, helper.Resume, containerIDs(p))
	}
	return cmp.Or(err, l.quitAndWait(ctx))
}
