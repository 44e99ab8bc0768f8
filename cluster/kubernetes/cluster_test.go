package kubernetes

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"coup/cluster"
	"coup/cluster/kubernetes/kubeapi"
)

// greeting returns the name of the pod that a URL leads to, or "" if it leads to none.
func greeting(t *testing.T, url string) string {
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	require.NoError(t, err)
	defer conn.Close()
	name, _ := io.ReadAll(conn)
	return string(name)
}

func TestAKilledNodeIsHeldAndThenFollowedToAPodOfAnotherName(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-10", "db-2", "db-9")
	c, dir := start(t, s, e)
	ctx, url := t.Context(), c.Nodes()[0].ClientURL
	require.Equal(t, "db-2", greeting(t, url))
	require.NoError(t, c.Cut(ctx, []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}))
	before, err := c.Process(ctx, "n1")
	require.NoError(t, err)

	s.read(func() { s.writes = nil })
	require.NoError(t, c.Kill(ctx, "n1"))
	s.read(func() { require.Equal(t, []string{"hold db-2", "doom db-2", "delete db-2", "kill db-2"}, s.writes) })
	state, err := c.Process(ctx, "n1")
	require.NoError(t, err)
	require.Equal(t, "dead", state.State)
	require.Empty(t, c.Nodes()[0].ClientURL)
	require.NotNil(t, s.pod("db-2"))
	require.Empty(t, c.Lapses(time.Time{}))

	restarted := make(chan error)
	go func() { restarted <- c.Restart(ctx, "n1") }()
	eventually(t, func() bool { return s.pod("db-2") == nil })
	s.create("db-0", "data-of-a-stranger")
	successor := s.create("db-11", "data-db-2")
	require.NoError(t, <-restarted)
	require.Equal(t, cluster.Node{ID: "n1", Name: "db-11", ClientURL: url, Address: "192.0.2.5"}, c.Nodes()[0])
	require.Equal(t, "db-11", greeting(t, url))
	state, err = c.Process(ctx, "n1")
	require.NoError(t, err)
	require.NotEqual(t, before.PID, state.PID)
	require.Equal(t, "cut [192.0.2.3] muted [192.0.2.3]", successor.rulesText())
	require.Equal(t, "cut [192.0.2.5] muted [192.0.2.5]", s.pod("db-9").rulesText())

	lapses := c.Lapses(time.Time{})
	require.Len(t, lapses, 1)
	require.True(t, lapses[0].Network && !lapses[0].Process && !lapses[0].Until.IsZero(), "%+v", lapses)
	require.Empty(t, c.Unexpected())
	require.Contains(t, c.Notes(), "The pod db-0 appeared during the run, and no fault affected it.")
	eventually(t, func() bool {
		log, _ := os.ReadFile(filepath.Join(dir, "nodes/n1/db.log"))
		return string(log) == "started in uid2\nstarted in uid5\n"
	})
}

func TestARestartByTheKubeletInterruptsAPause(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1", "db-2")
	c, _ := start(t, s, e)
	require.NoError(t, c.Pause(t.Context(), "n2"))
	p := s.pod("db-2")
	s.change(func() {
		status := &p.Status.ContainerStatuses[0]
		status.LastState.Terminated = &kubeapi.Termination{ContainerID: status.ContainerID, ExitCode: 137, Reason: "OOMKilled"}
		status.ContainerID = "test://second"
	})
	eventually(t, func() bool { l := c.Lapses(time.Time{}); return len(l) == 1 && !l[0].Until.IsZero() })
	require.True(t, c.Lapses(time.Time{})[0].Process)
	deaths := c.Unexpected()
	require.Len(t, deaths, 1)
	require.Equal(t, []string{"n2", "exit status 137", "the kubelet"}, []string{deaths[0].Node, deaths[0].Exit, deaths[0].Again})
	require.Contains(t, deaths[0].Killed, "out of memory")
}

func TestALostConnectionIsAnOutageOfCoupAndNotOfTheNodes(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1", "db-2")
	c, _ := start(t, s, e)
	var streams []io.Closer
	s.read(func() { s.offline, streams = true, s.streams })
	for _, stream := range streams {
		_ = stream.Close()
	}
	eventually(t, c.Unreachable)
	s.read(func() { s.offline = false })
	eventually(t, func() bool { return !c.Unreachable() && greeting(t, c.Nodes()[1].ClientURL) == "db-2" })
	require.NoError(t, c.Failure())
	require.Empty(t, c.Unexpected())
}

func TestTheServiceLeadsToItsCurrentEndpoint(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1", "db-2")
	e.Pods.Service, s.endpoint = "primary", "uid1"
	c, _ := start(t, s, e)
	url := c.Nodes()[0].Further.ByPort()["service"]
	require.Equal(t, "db-1", greeting(t, url))
	s.change(func() { s.endpoint = "" })
	eventually(t, func() bool { return greeting(t, url) == "" })
	s.change(func() { s.endpoint = "uid2" })
	eventually(t, func() bool { return greeting(t, url) == "db-2" })
}

func TestEverythingThatIsMissingIsListedAndNothingIsTouched(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1", "db-2")
	s.optedIn, s.denied, e.Pods.HelperImage, e.Pods.Ptrace = false, "events", "", false
	s.pods[0].Spec.Volumes, s.pods[1].Spec.HostNetwork = nil, true
	var missing []string
	for _, c := range e.Capabilities(t.Context(), func(string) { t.Error("the run was announced") }) {
		if !c.OK {
			require.NotEmpty(t, c.Remedy, c.Name)
			missing = append(missing, c.Name)
		}
	}
	require.Equal(t, []string{"helper image", "opt-in", "permissions", "isolation", "signals", "replacement"}, missing)
	require.ErrorContains(t, e.DryRun(t.Context(), 2, software{}).(exposed).Killable(), "--ptrace")

	s.denied, e.Pods.HelperImage, s.pods[1].Spec.HostNetwork = "", "coup", false
	_, err := e.Start(t.Context(), cluster.Options{Nodes: 2, Software: software{}, Dir: t.TempDir()})
	require.ErrorContains(t, err, "lacks the label coup.test/faults=allowed")
	_, err = e.Clean(t.Context(), false, true)
	require.ErrorContains(t, err, "lacks the label coup.test/faults=allowed")
	require.Empty(t, s.writes)
}

func TestCleanEndsAbandonedHelpersAndHolds(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1", "db-2", "db-3")
	s.pods[0].Status.EphemeralContainerStatuses = []kubeapi.ContainerStatus{
		{Name: "coup-helper-abc", State: kubeapi.ContainerState{Running: &struct{}{}}},
		{Name: "debugger", State: kubeapi.ContainerState{Running: &struct{}{}}}}
	held := s.pods[1]
	held.hold, held.DeletionTimestamp, held.DeletionGracePeriodSeconds = true, "now", holdSeconds
	for _, dryRun := range []bool{true, false} {
		require.Empty(t, s.writes)
		removed, err := e.Clean(t.Context(), dryRun, false)
		require.NoError(t, err)
		require.Equal(t, []string{"the helper coup-helper-abc in the pod db-1", "the hold on the pod db-2"}, removed)
	}
	s.read(func() { require.Equal(t, []string{"quit db-1", "delete db-2"}, s.writes) })
}

func TestCleanReleasesAHoldOnlyIfItsHelperIsKnownToBeGone(t *testing.T) {
	t.Parallel()
	s, e := newStandIn(t, "db-1")
	held := s.pods[0]
	held.hold, held.DeletionTimestamp, held.DeletionGracePeriodSeconds = true, "now", holdSeconds
	held.Status.EphemeralContainerStatuses = []kubeapi.ContainerStatus{
		{Name: "coup-helper-abc", State: kubeapi.ContainerState{Running: &struct{}{}}}}
	s.refusals = []kubeapi.StatusError{{Code: 502, Message: "no route"}, {Code: 403, Message: "denied"},
		{Code: 500, Message: `container not found ("coup-helper-abc")`}}
	_, err := e.Clean(t.Context(), false, false)
	require.ErrorContains(t, err, "denied")
	s.read(func() { require.Empty(t, s.writes) })
	_, err = e.Clean(t.Context(), false, false)
	require.NoError(t, err)
	s.read(func() { require.Equal(t, []string{"delete db-1"}, s.writes) })
}

func TestASuccessorIsNotTakenFromAnotherNode(t *testing.T) {
	pod := func(name, claim, owner string) (p kubeapi.Pod) {
		p.Name, p.OwnerReferences = name, []kubeapi.Owner{{Kind: owner, Controller: true}}
		p.Spec.Volumes = make([]kubeapi.Volume, 1)
		p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = claim
		return p
	}
	other := pod("b", "of-b", "Cluster")
	for _, c := range []struct {
		old, candidate   kubeapi.Pod
		strangers, taken bool
	}{
		{pod("a", "of-a", "Cluster"), pod("a", "new", "Cluster"), false, true},
		{pod("a", "of-a", "Cluster"), pod("a-init", "of-a", "Job"), true, false},
		{pod("a", "of-a", "Cluster"), pod("c", "new", "Cluster"), false, false},
		{pod("a", "of-a", "Cluster"), pod("c", "new", "Cluster"), true, true},
		{pod("a", "of-a", "Cluster"), pod("c", "of-b", "Cluster"), true, false},
		{pod("a", "of-a", "StatefulSet"), pod("c", "new", "StatefulSet"), true, false},
		{pod("a", "", "ReplicaSet"), pod("c", "", "ReplicaSet"), false, true},
	} {
		_, taken := pickSuccessor(c.old, []kubeapi.Pod{other}, []kubeapi.Pod{c.candidate}, c.strangers)
		require.Equal(t, c.taken, taken, "%+v", c)
	}
}

func TestTheRoleGrantsExactlyWhatIsChecked(t *testing.T) {
	text, err := os.ReadFile("../../deploy/kubernetes/role.yaml")
	require.NoError(t, err)
	var role struct {
		Rules []struct {
			Groups           []string `yaml:"apiGroups"`
			Resources, Verbs []string
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &role))
	var granted []permission
	for _, r := range role.Rules {
		for _, verb := range r.Verbs {
			granted = append(granted, permission{verb, strings.Join(r.Groups, " "), strings.Join(r.Resources, " ")})
		}
	}
	require.ElementsMatch(t, permissions, granted)
}

func TestOnlyPtraceAddsCapabilitiesToAGuard(t *testing.T) {
	added := func(spec kubeapi.Object) []string {
		return slices.Clone(spec["securityContext"].(kubeapi.Object)["capabilities"].(kubeapi.Object)["add"].([]string))
	}
	var p kubeapi.Pod
	require.Empty(t, added(guardSpec(cluster.Pods{}, p, "server", kubeapi.ContainerStatus{}, privileged)))
	require.Equal(t, []string{"NET_ADMIN"}, added(serverSpec(cluster.Pods{Ptrace: true}, p, "server", privileged)))
	require.Empty(t, added(serverSpec(cluster.Pods{Ptrace: true}, p, "of-the-operator", rootOnly)))
}
