package kubernetes

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
)

// unfollowed returns the node of the stand-in's first pod. It has no follower, so the test takes the steps.
func unfollowed(t *testing.T, s *standIn, e *Environment) *node {
	o := cluster.Options{Nodes: 1, Software: software{}, Dir: t.TempDir()}
	a := &attached{Cluster: nodes.New[*node](Name, o), api: e.open(), ports: []int{cluster.ClientPort},
		events: newEventLog(o.Dir), seen: map[string]bool{}, final: map[string]kubeapi.Pod{}}
	a.life, a.end = context.WithCancel(t.Context())
	var err error
	a.pods, err = kubeapi.Watch(a.life, a.life, a.api, podsPath(e.Pods), a.keepFinal)
	require.NoError(t, err)
	a.members = []*node{newNode(a, "n1", s.pods[0].Pod)}
	t.Cleanup(func() { a.end(); a.logs.Wait() })
	return a.members[0]
}

// born is when the containers of exited started.
var born = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// exited returns a pod whose container has exited after a minute.
func exited(p kubeapi.Pod, code int) kubeapi.Pod {
	p.Status.ContainerStatuses = []kubeapi.ContainerStatus{{Name: "db", State: kubeapi.ContainerState{
		Terminated: &kubeapi.Termination{ContainerID: "test://c1", ExitCode: code, StartedAt: born,
			FinishedAt: born.Add(time.Minute)}}}}
	return p
}

func TestWhichExitsAreReported(t *testing.T) {
	t.Parallel()
	ended := func(policy, reason string) func(*node) {
		return func(n *node) {
			n.pod.Status.Phase, n.pod.Spec.RestartPolicy, n.pod.Status.Reason = "Failed", policy, reason
			require.True(t, n.leaving())
		}
	}
	probe := &kubeapi.Probe{PeriodSeconds: 5, TimeoutSeconds: 1, FailureThreshold: 3, TerminationGracePeriodSeconds: 2}
	event := func(reason, message string, after time.Duration) func(*node) {
		return func(n *node) {
			n.pod.Spec.Containers = []kubeapi.Container{{Name: "db", LivenessProbe: probe}}
			e := kubeapi.Event{Reason: reason, Message: message, LastTimestamp: born.Add(after)}
			e.InvolvedObject.Name, e.InvolvedObject.UID, e.InvolvedObject.FieldPath = "db-1", "uid1", "spec.containers{db}"
			n.cluster.events.add(e)
		}
	}
	probeKill := func(after time.Duration) func(*node) { return event("Killing", "failed liveness probe", after) }
	warning := func(kind string, after time.Duration) func(*node) {
		return event("Unhealthy", kind+" probe failed: timeout", after)
	}
	// The pod has no events left, and a fault that lasted for some time ended some time ago.
	stifled := func(pause bool, p *kubeapi.Probe, lasted, ago time.Duration) func(*node) {
		return func(n *node) {
			n.pod.Spec.Containers = []kubeapi.Container{{Name: "db", LivenessProbe: p}}
			until := time.Now().Add(-ago)
			n.stifles = []stifle{{until.Add(-lasted), until, pause}}
		}
	}
	command, long := *probe, 20*time.Second
	command.Exec = true
	tcp := *probe
	tcp.TCPSocket = true
	startup := func(passed bool) func(*node) {
		return func(n *node) {
			stifled(true, nil, long, 0)(n)
			n.pod.Spec.Containers[0].StartupProbe = probe
			n.started[n.pod.Status.ContainerStatuses[0].State.Terminated.ContainerID] = passed
		}
	}
	outOfMemory := func(n *node) {
		warning("Liveness", time.Minute)(n)
		n.pod.Status.ContainerStatuses[0].State.Terminated.Reason = "OOMKilled"
	}
	deleted := func(n *node) { n.deleted = n.pod.UID }
	for name, c := range map[string]struct {
		prepare      func(*node)
		code, deaths int
	}{
		"eviction":                     {ended("Always", ""), 1, 0},
		"eviction without restarts":    {ended("Never", "Evicted"), 1, 0},
		"exit without restarts":        {ended("Never", ""), 1, 1},
		"deletion":                     {deleted, 143, 0},
		"segfault during a deletion":   {deleted, 139, 1},
		"probe":                        {probeKill(time.Minute), 1, 0},
		"segfault after a probe":       {probeKill(time.Minute), 139, 1},
		"probe of an earlier instance": {probeKill(0), 1, 1},

		"warning":                       {warning("Liveness", 55*time.Second), 137, 0},
		"warning long before":           {warning("Liveness", 10*time.Second), 137, 1},
		"warning about readiness":       {warning("Readiness", time.Minute), 137, 1},
		"error after a warning":         {warning("Liveness", time.Minute), 1, 1},
		"OOM kill after a warning":      {outOfMemory, 137, 1},
		"pause":                         {stifled(true, probe, long, 0), 137, 0},
		"pause without a probe":         {stifled(true, nil, long, 0), 137, 1},
		"short pause":                   {stifled(true, probe, 5*time.Second, 0), 137, 1},
		"pause long before":             {stifled(true, probe, long, long), 137, 1},
		"error after a pause":           {stifled(true, probe, long, 0), 1, 1},
		"Go's status after a pause":     {stifled(true, probe, long, 0), 2, 0},
		"pause and a TCP probe":         {stifled(true, &tcp, long, 0), 143, 1},
		"partition and a TCP probe":     {stifled(false, &tcp, long, 0), 143, 0},
		"pause during the startup":      {startup(false), 143, 0},
		"pause after the startup":       {startup(true), 143, 1},
		"partition":                     {stifled(false, probe, long, 0), 143, 0},
		"partition and a command probe": {stifled(false, &command, long, 0), 143, 1},
	} {
		s, e := newStandIn(t, "db-1")
		n := unfollowed(t, s, e)
		n.pod = exited(n.pod, c.code)
		c.prepare(n)
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // no further event will arrive
		n.reportExits(ctx)
		spontaneous := slices.DeleteFunc(n.cluster.Unexpected(), func(d cluster.Death) bool { return d.Stopped })
		require.Len(t, spontaneous, c.deaths, name)
	}
}

func TestACrashIsReportedAlthoughItsPodIsGoneAtTheNextStep(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	n := unfollowed(t, s, e)
	final := exited(n.pod, 139)
	final.DeletionTimestamp = "now"
	n.cluster.keepFinal(final)
	s.change(func() { s.pods = nil })
	eventually(t, func() bool { return len(n.cluster.pods.All()) == 0 })
	require.NoError(t, n.step(t.Context()))
	require.Len(t, n.cluster.Unexpected(), 1)
}

func TestASlowAttachIsAStallButASlowPodIsNot(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	n := unfollowed(t, s, e)
	n.deleted, n.waiting = "uid-of-its-predecessor", time.Now().Add(-2*slowAttach)
	n.watchReachability(n.state())
	require.True(t, n.cluster.Unreachable())
	n.pod.Status.PodIP = ""
	n.watchReachability(n.state())
	require.False(t, n.cluster.Unreachable())
}

type staleFor time.Duration

func (s staleFor) Stale() (time.Duration, error) { return time.Duration(s), errors.New("Unauthorized") }

func TestAStaleMirrorIsAStallAndThenAHarnessError(t *testing.T) {
	a := &attached{mirrors: []mirror{staleFor(silentAfter / 2)}}
	require.False(t, a.Unreachable())
	a.mirrors[0] = staleFor(2 * silentAfter)
	a.watchMirrors()
	require.True(t, a.Unreachable())
	a.mirrors[0] = staleFor(2 * maxOutage)
	a.watchMirrors()
	require.ErrorContains(t, a.Failure(), "Unauthorized")
}

func TestAnExpiredLeaseIsExplained(t *testing.T) {
	var p kubeapi.Pod
	p.Status.EphemeralContainerStatuses = []kubeapi.ContainerStatus{
		{Name: "server", State: kubeapi.ContainerState{Terminated: &kubeapi.Termination{}}}}
	l := &link{server: "server", failure: errors.New("a webhook denied the request")}
	require.ErrorIs(t, l.serverFailure(p), l.failure)
}

func TestTheLogOfASidecarIsMarked(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	p := s.pods[0]
	p.Spec.Containers = append(p.Spec.Containers, kubeapi.Container{Name: "exporter"})
	p.Status.ContainerStatuses = append(p.Status.ContainerStatuses,
		kubeapi.ContainerStatus{Name: "exporter", ContainerID: "test://exporter"})
	dir := unfollowed(t, s, e).logs.dir
	eventually(t, func() bool { logs, _ := filepath.Glob(filepath.Join(dir, "*.log")); return len(logs) == 2 })
	require.FileExists(t, filepath.Join(dir, "db.log"))
	require.FileExists(t, filepath.Join(dir, "exporter"+cluster.SidecarLogSuffix))
}

func TestARestartAfterALongPauseNeedsNoEvent(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	p := s.pods[0]
	p.Spec.Containers[0].LivenessProbe = &kubeapi.Probe{FailureThreshold: 1, TerminationGracePeriodSeconds: 600}
	c, _ := start(t, s, e)
	require.NoError(t, c.Pause(t.Context(), "n1"))
	s.change(func() {
		status := &p.Status.ContainerStatuses[0]
		status.LastState.Terminated = &kubeapi.Termination{ContainerID: status.ContainerID, ExitCode: 137}
		status.ContainerID = "test://second"
	})
	eventually(t, func() bool { return len(c.Unexpected()) > 0 })
	require.True(t, c.Unexpected()[0].Stopped)
	require.NotEmpty(t, c.Unexpected()[0].Log, "the judge must see a panic")
	require.Contains(t, c.Notes()[1], "a fault kept it from answering a probe")
}
