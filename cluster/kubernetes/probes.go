package kubernetes

import (
	"cmp"
	"context"
	"slices"
	"time"

	"coup/cluster/kubernetes/kubeapi"
)

const (
	// eventDelay is how long after an exit its events may arrive.
	eventDelay = 2 * time.Second
	// kubeletDelay allows for the time that the kubelet needs to act on a probe, and to report an exit.
	kubeletDelay = 10 * time.Second
	// maxStifles and maxProbeFailures are how many of the latest are kept.
	maxStifles       = 16
	maxProbeFailures = 32
)

// A stifle is a period in which a fault kept a node from answering the kubelet's probes.
type stifle struct {
	from, until time.Time // until is zero while it lasts
	pause       bool      // otherwise, only probes over the network were affected
}

// blocks reports whether the fault fails a probe. The kernel accepts connections for a paused process.
func (x stifle) blocks(p *kubeapi.Probe) bool {
	if x.pause {
		return p.TCPSocket == nil
	}
	return p.Exec == nil
}

// stifle records that a pause, or else a partition from the control plane, begins or ends.
func (s *nodeState) stifle(pause, begins bool) {
	s.stifles = slices.Clone(s.stifles[max(0, len(s.stifles)-maxStifles):]) // copies of the state share the old one
	i := slices.IndexFunc(s.stifles, func(x stifle) bool { return x.pause == pause && x.until.IsZero() })
	if begins && i < 0 {
		s.stifles = append(s.stifles, stifle{from: time.Now(), pause: pause})
	} else if !begins && i >= 0 {
		s.stifles[i].until = time.Now()
	}
}

// probeRestart returns the end of a sentence that says why the kubelet stopped a container for failing a probe, or ""
// if nothing shows that it did.
//
// Only the event Killing is certain. But the kubelet sends 25 events of each type for a pod, and then one every five
// minutes. Without it, the exit must look like the work of the kubelet, and follow a probe's failure closely enough.
func (n *node) probeRestart(ctx context.Context, s nodeState, c kubeapi.Container, exit kubeapi.Termination) string {
	events, noticed := n.cluster.events, time.Now()
	ctx, cancel := context.WithTimeout(ctx, eventDelay)
	defer cancel()
	if await(ctx, func() (bool, error) { return events.takeProbeKill(s.pod, c.Name, exit), nil }) == nil {
		return "because it failed a probe"
	}
	if !slices.Contains([]int{0, exitOfGoInit, exitBySIGTERM, exitBySIGKILL}, exit.ExitCode) ||
		exit.Reason == "OOMKilled" {
		return ""
	}
	for _, probe := range []*kubeapi.Probe{c.LivenessProbe, c.StartupProbe} {
		if probe == nil || probe == c.StartupProbe && n.started[exit.ContainerID] { // that ends at its first success
			continue
		}
		grace := cmp.Or(probe.TerminationGracePeriodSeconds, s.pod.Spec.TerminationGracePeriodSeconds)
		window := time.Duration(grace+probe.TimeoutSeconds)*time.Second + kubeletDelay
		if events.probeFailed(s.pod, c.Name, exit, window) {
			return "probably for a probe that it had just failed"
		}
		born := noticed.Add(exit.StartedAt.Sub(exit.FinishedAt) - kubeletDelay)
		needed := time.Duration((probe.FailureThreshold-1)*probe.PeriodSeconds) * time.Second
		if slices.ContainsFunc(s.stifles, func(x stifle) bool {
			until := cmp.Or(x.until, noticed)
			return x.blocks(probe) && min(until.Sub(x.from), until.Sub(born)) > needed &&
				noticed.Sub(until) < window
		}) {
			return "probably because a fault kept it from answering a probe"
		}
	}
	return ""
}
