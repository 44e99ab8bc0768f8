package kubernetes

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/packet"
)

// diagnose returns the details of the missing capabilities, by name. Optional ones are in parentheses.
func diagnose(t *testing.T, e *Environment) map[string]string {
	missing := map[string]string{}
	for _, c := range e.Capabilities(t.Context(), func(string) {}) {
		if !c.OK {
			require.NotEmpty(t, c.Remedy, c.Name)
			missing[map[bool]string{false: c.Name, true: "(" + c.Name + ")"}[c.Optional]] = c.Detail
		}
	}
	return missing
}

func TestATrialFindsWhatWouldStopTheRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		obstruct        func(*standIn)
		missing, detail string
	}{
		"nothing": {func(*standIn) {}, "", ""},
		"another architecture": {func(s *standIn) { s.pods[3].foreign = true }, "helper",
			"exec format error (on the machine b)"},
		"exec is denied": {func(s *standIn) {
			s.refusals = slices.Repeat([]kubeapi.StatusError{{Code: 403, Message: "a webhook objects"}}, 1000)
		}, "stream", "a webhook objects"},
		"UDP is closed":           {func(s *standIn) { s.noUDP = true }, "link", "UDP port 4900 is closed"},
		"the probe port's TCP":    {func(s *standIn) { s.closed = "192.0.2.4:4900" }, "link", "TCP port 4900 is closed"},
		"the witness port":        {func(s *standIn) { s.closed = "192.0.2.1:4902" }, "link", "from db-4 to db-1"},
		"a kernel with no filter": {func(s *standIn) { s.pods[3].noFilter = true }, "(packet filter)", "machine b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, e := newStandIn(t, "db-1", "db-2", "db-3", "db-4")
			for i, p := range s.pods {
				p.Spec.NodeName = string("aaab"[i])
			}
			c.obstruct(s)
			e.patience = map[bool]time.Duration{true: time.Second}[c.missing == "stream" || name == "UDP is closed"]
			missing := diagnose(t, e)
			require.Contains(t, missing[c.missing], c.detail)
			delete(missing, c.missing)
			require.Empty(t, missing)
			s.read(func() {
				require.Empty(t, s.pods[1].Status.EphemeralContainerStatuses, "one pod of a machine is enough")
				if c.missing != "stream" {
					require.Empty(t, runningServers(s.pods[0].Pod))
				}
			})
		})
	}
}

func TestTwoPodsOfOneMachineAreTried(t *testing.T) {
	pods := make([]kubeapi.Pod, 3)
	require.Len(t, trialPods(pods), 3, "their machines are unknown")
	for i := range pods {
		pods[i].Spec.NodeName = "only"
	}
	require.Len(t, trialPods(pods), 2)
	require.Len(t, trialPods(pods[:1]), 1)
}

func TestEachPolicyLeavesTheFaultsThatItAdmits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare  func(*standIn)
		killable bool
	}{
		"restricted": {func(s *standIn) { s.policy = "restricted" }, false},
		"baseline":   {func(s *standIn) { s.policy = "baseline" }, false}, // it forbids SYS_PTRACE
		"baseline with a shared PID namespace": {func(s *standIn) {
			s.policy, s.pods[0].Spec.ShareProcessNamespace, s.pods[1].Spec.ShareProcessNamespace = "baseline", true, true
		}, true},
		"no packet filter": {func(s *standIn) { s.pods[1].noFilter = true }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, e := newStandIn(t, "db-1", "db-2")
			s.noUDP = true
			c.prepare(s)
			e.Pods.Ptrace = !s.pods[0].Spec.ShareProcessNamespace
			require.NoError(t, cluster.RequireCapabilities(e.Capabilities(t.Context(), func(string) {})))
			running, _ := start(t, s, e)
			for _, pods := range []exposed{e.DryRun(t.Context(), 2, software{}).(exposed), running} {
				require.Equal(t, c.killable, pods.Killable() == nil)
				require.Error(t, pods.Cuttable())
				require.Error(t, pods.Degrades(t.Context(), cluster.Delay))
				require.ErrorContains(t, pods.Intercepts(t.Context()), "network faults need")
			}
			require.Contains(t, strings.Join(running.Notes(), " "), "No network fault was possible")
			require.Equal(t, "db-1", greeting(t, running.Nodes()[0].ClientURL))

			old, err := running.DeletePod(t.Context(), "n1", false)
			require.NoError(t, err)
			s.create("db-1", "data-db-1")
			now, err := running.AwaitReplacement(t.Context(), old)
			require.NoError(t, err)
			require.Equal(t, "uid3", now.UID)
		})
	}
}

func TestTheNetworkPoliciesOpenExactlyTheHelpersPorts(t *testing.T) {
	type port struct {
		Protocol string
		Port     int
	}
	for _, direction := range []string{"ingress", "egress"} {
		text, err := os.ReadFile("../../deploy/kubernetes/network-policy-" + direction + ".yaml")
		require.NoError(t, err)
		var policy struct {
			Spec struct{ Ingress, Egress []struct{ Ports []port } }
		}
		require.NoError(t, yaml.Unmarshal(text, &policy))
		rules := append(policy.Spec.Ingress, policy.Spec.Egress...)
		require.Len(t, rules, 1)
		require.ElementsMatch(t, []port{{"UDP", packet.ProbePort}, {"TCP", packet.ProbePort}, {"TCP", helper.WitnessPort}},
			rules[0].Ports)
	}
}
