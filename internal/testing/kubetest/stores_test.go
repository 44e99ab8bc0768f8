package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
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
			n.expect(checker.Pass, n.command("bin/coup", "--pods=app="+system, "--system="+system,
				"--duration="+duration.String()))
		})
	}
}

// The store is correct while its nodes reach each other, so only a partition that takes effect can expose it. The
// followers reach the leader through a Service.
func TestTwoLeadersFailInKubernetes(t *testing.T) {
	n := newNamespace(t, "two-leaders").allowFaults()
	n.deploy("liars", "bin/liars", n.read("internal/testing/kubetest/testdata/liars.yaml"))
	r := n.expect(checker.Violation, n.command("bin/liars", "--pods=app=liars", "--faults=isolate-follower", "--rate=30",
		"--warm-up=10s", "--duration=2m", "--stop-at-violation"))
	require.Equal(t, checker.NameLinearizability, r.Reasons[0].Checker)
	require.Equal(t, "partition", r.DistinctFailures[0].Cause)
}
