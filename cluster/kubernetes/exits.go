package kubernetes

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
)

// deathLines is how many lines of a container's log a Death has.
const deathLines = 500

const (
	exitBySIGKILL = 128 + 9
	exitBySIGTERM = 128 + 15
	// exitOfGoInit is the status after SIGTERM of a Go program that is process 1 and has no handler. A panic has the same
	// one, so only the log tells them apart.
	exitOfGoInit = 2
)

// crashCodes lists the exit codes after SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV and SIGSYS. Neither coup nor
// the kubelet sends these signals.
var crashCodes = []int{132, 133, 134, 135, 136, 139, 159}

// reportExits reports the containers that have crashed, or have exited without being told to.
func (n *node) reportExits(ctx context.Context) {
	s, a := n.state(), n.cluster
	stopped := s.removed() || s.pod.EndedByKubelet() || s.killed == s.pod.UID
	for _, c := range s.pod.Containers() {
		status := s.pod.StatusOf(c.Name)
		if status.Started && status.State.Running != nil {
			n.started[status.ContainerID] = true
		}
		for _, exit := range []*kubeapi.Termination{status.LastState.Terminated, status.State.Terminated} {
			if exit == nil || n.exited[exit.ContainerID] {
				continue
			}
			crashed := slices.Contains(crashCodes, exit.ExitCode)
			if !crashed && (stopped || slices.Contains(s.signaled, idOf(exit))) {
				continue
			}
			death, probed := deathOf(*exit), c.LivenessProbe != nil || c.StartupProbe != nil
			n.exited[exit.ContainerID] = true
			a.events.record(n.id, "the container %s exited with status %d (%s)", c.Name, exit.ExitCode, exit.Reason)
			var why string
			if probed && !crashed {
				why = n.probeRestart(ctx, s, c, *exit)
			}
			main := c.Name == n.mainContainer(s.pod)
			if main && !s.gone { // otherwise, its name may belong to its successor
				death.Log = a.lastLines(ctx, s.pod, c.Name, exit == status.LastState.Terminated)
			}
			switch {
			case why != "": // the judge decides whether a fault explains that, and whether the log shows a crash
				a.note("The kubelet restarted the container %s of %s, %s.", c.Name, n.id, why)
				death.Stopped, death.Again = true, "the kubelet"
			case !main:
				a.note("The container %s of %s exited with status %d.", c.Name, n.id, exit.ExitCode)
			case probed && exit.ExitCode == exitBySIGTERM: // the kubelet drops events if a pod has many
				death.Killed = "SIGTERM, probably from the kubelet after a failed probe"
			}
			if death.Node, death.Life = n.id, s.lives; main {
				a.Died(death)
			}
		}
	}
}

func idOf(exit *kubeapi.Termination) string {
	return kubeapi.ContainerStatus{ContainerID: exit.ContainerID}.ID()
}

// deathOf describes an exit that has just been noticed. It does not compare the kubelet's clock with this machine's.
func deathOf(exit kubeapi.Termination) cluster.Death {
	d := cluster.Death{At: time.Now(), Exit: fmt.Sprint("exit status ", exit.ExitCode), Again: "the kubelet"}
	if !exit.StartedAt.IsZero() && !exit.FinishedAt.Before(exit.StartedAt) {
		d.Began = d.At.Add(exit.StartedAt.Sub(exit.FinishedAt) - time.Second) // the times are whole seconds
	}
	switch {
	case exit.Reason == "OOMKilled":
		d.Killed = "the kernel, because the container was out of memory"
	case exit.ExitCode == 0: // operators have a container exit to restart it in another role
		d.Again = cluster.RestartedByParent
	}
	return d
}

// lastLines returns the end of the log of a container's current instance, or of the previous one.
func (a *attached) lastLines(ctx context.Context, p kubeapi.Pod, container string, previous bool) []string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	query := url.Values{"container": {container}, "previous": {fmt.Sprint(previous)}, "tailLines": {fmt.Sprint(deathLines)}}
	var text []byte
	if err := a.api.Get(ctx, p.Path("log")+"?"+query.Encode(), &text); err != nil {
		return []string{cluster.UnreadableLog + err.Error()}
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}
