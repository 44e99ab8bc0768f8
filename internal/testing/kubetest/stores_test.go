package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestRaftnodePassesInKubernetes(t *testing.T) {
	needCluster(t)
	passes(t, "raftnode", "bin/raftnode")
}

func TestEtcdPassesInKubernetes(t *testing.T) {
	needCluster(t)
	program, err := build(t.Context(), etcd)
	require.NoError(t, err)
	passes(t, "etcd", program)
}

// passes requires a correct system to pass the default run, on a new StatefulSet each time.
func passes(t *testing.T, system, program string) {
	for i := range *times {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			n := newNamespace(t, system).allowFaults()
			n.deploy(system, program, n.read("examples/kubernetes/"+system+".yaml"))
			n.expect(record.Pass, n.command("bin/coup", "--pods=app="+system, "--system="+system,
				"--duration="+duration.String()))
		})
	}
}

// The store is correct while its nodes reach each other, so only a partition that takes effect can expose it. The
// followers reach the leader through a Service.
func TestTwoLeadersFailInKubernetes(t *testing.T) {
	n := newNamespace(t, "two-leaders").allowFaults()
	n.deploy("liars", "bin/liars", n.read("internal/testing/kubetest/testdata/liars.yaml"))
	r := n.expect(record.Violation, n.command("bin/liars", "--pods=app=liars", "--faults=isolate-follower", "--rate=30",
		"--warm-up=10s", "--duration=2m", "--stop-at-violation"))
	require.Equal(t, checker.NameLinearizability, r.Reasons[0].Checker)
	require.Equal(t, "partition", r.DistinctFailures[0].Cause)
}

// The leader keeps leading when it loses the API server, so a pass means that the fault left its route open.
func TestASplitBrainFailsByEveryRouteToTheAPIServerInKubernetes(t *testing.T) {
	needCluster(t)
	const direct = "10.99.0.1:6443"
	for route, address := range map[string]string{"direct": direct, "service": "10.96.0.1:443"} {
		for _, fault := range []string{"partition-control-plane", "isolate-pod"} {
			t.Run(route+"/"+fault, func(t *testing.T) {
				n := newNamespace(t, "leasestore").allowFaults()
				n.deploy("leasestore", "bin/leasestore",
					n.read("internal/testing/kubetest/testdata/leasestore.yaml", direct, address))
				r := n.expect(record.Violation, n.command("bin/coup", "--pods=app=leasestore", "--faults="+fault,
					"--system=internal/testing/kubetest/leasestore/coup.toml", "--mix=basic", "--keys=2", "--rate=40",
					"--concurrency=4", "--warm-up=5s", "--window=20s", "--interval=30s", "--duration=1m"))
				require.Equal(t, checker.NameLinearizability, r.Reasons[0].Checker)
				require.Equal(t, "partition", r.DistinctFailures[0].Cause)
			})
		}
	}
}

func TestPodsAreDeletedUnderTheRestrictedPolicyInKubernetes(t *testing.T) {
	n := newNamespace(t, "restricted").allowFaults()
	n.kubectl("label", "namespace", n.name, "pod-security.kubernetes.io/enforce=restricted")
	const image = "          image: coup/raftnode:test\n"
	n.deploy("raftnode", "bin/raftnode", n.read("examples/kubernetes/raftnode.yaml",
		"fsGroup: 65532}", "fsGroup: 65532, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}",
		image, image+"          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}\n"))
	n.expect(record.Pass, n.command("bin/coup", "--pods=app=raftnode", "--faults=delete-pod,evict-pod", "--rate=30",
		"--duration=2m"))
}
