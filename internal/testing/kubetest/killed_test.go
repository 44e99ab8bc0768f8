package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a fault or a helper that outlives coup. Nobody runs `coup clean`.
func TestFaultsEndAfterCoupIsKilledInKubernetes(t *testing.T) {
	for fault, active := range map[string]func(namespace) bool{
		"kill-all": func(n namespace) bool {
			return !slices.ContainsFunc(n.pods("app=raftnode"), func(p pod) bool {
				responds, _ := status(p)
				return responds
			})
		},
		"isolate-leader": func(n namespace) bool {
			return slices.ContainsFunc(n.pods("app=raftnode"), func(p pod) bool {
				responds, hasLeader := status(p)
				return responds && !hasLeader && n.hasPacketRules(p)
			})
		},
	} {
		t.Run(fault, func(t *testing.T) {
			n := newNamespace(t, "killed").allowFaults()
			n.deploy("raftnode", "bin/raftnode", n.read("examples/kubernetes/raftnode.yaml"))
			n.await("the pods to serve", time.Minute, func() bool { return len(n.remains()) == 0 })

			// The fault would outlast the limit if it ended only as planned.
			coup := n.command("bin/coup", "--pods=app=raftnode", "--faults="+fault, "--warm-up=2s", "--window=4m",
				"--interval=5m", "--duration=6m", "--rate=30")
			coup.WaitDelay = time.Second // its children may hold its output
			require.NoError(t, coup.Start())
			defer func() { _, _ = coup.Process.Kill(), coup.Wait() }()
			polls := 0 // an ordinary election looks like a partition for a moment
			n.await(fault, 6*time.Minute, func() bool {
				if polls++; !active(n) {
					polls = 0
				}
				return polls == 5
			})
			t.Logf("before the kill: %q", n.remains())
			require.NoError(t, coup.Process.Kill())

			killed := time.Now()
			var left []string
			defer func() { t.Logf("%v after the kill: %q", time.Since(killed).Round(time.Second), left) }()
			n.await("the pods to recover", 2*time.Minute, func() bool {
				left = n.remains()
				return len(left) == 0
			})
		})
	}
}

// status reports whether a pod's raftnode responds, and whether it is in contact with a leader.
func status(p pod) (responds, hasLeader bool) {
	var s struct{ Leader string }
	text, err := output(admin("bin/raftnode", "status", "--at="+p.Status.PodIP, "--timeout=1s"))
	responds = p.Status.PodIP != "" && err == nil && json.Unmarshal([]byte(text), &s) == nil
	return responds, s.Leader != ""
}

// remains lists the ways in which raftnode's pods differ from undisturbed ones.
func (n namespace) remains() (found []string) {
	pods := n.pods("app=raftnode")
	if len(pods) != 3 {
		found = append(found, fmt.Sprintf("%d pods", len(pods)))
	}
	var addresses []string
	for _, p := range pods {
		addresses = append(addresses, p.Status.PodIP)
		_, hasLeader := status(p)
		for what, is := range map[string]bool{
			"is not ready":    !slices.ContainsFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return c.Ready }),
			"has no leader":   !hasLeader,
			"has a finalizer": len(p.Metadata.Finalizers) > 0,
			"has a running helper": slices.ContainsFunc(p.Status.EphemeralContainerStatuses,
				func(c containerStatus) bool { return c.State.Running != nil }),
			"has packet rules": n.hasPacketRules(p),
		} {
			if is {
				found = append(found, p.Metadata.Name+" "+what)
			}
		}
	}
	if admin("bin/raftnode", "put", "key", "value", "--at="+strings.Join(addresses, ","), "--timeout=2s").Run() != nil {
		found = append(found, "a write fails")
	}
	slices.Sort(found)
	return found
}

// hasPacketRules inspects a pod's network namespace from the node. A pod whose namespace is not found counts as having
// rules.
func (n namespace) hasPacketRules(p pod) bool {
	node := strings.TrimSpace(n.read(kube.path("pid")))
	networks, _ := filepath.Glob("/proc/" + node + "/root/run/netns/cni-*") // the pattern is well formed
	for _, network := range networks {
		addresses, _ := output(admin("nsenter", "--net="+network, "ip", "address")) // its pod may be gone
		if strings.Contains(addresses, "inet "+p.Status.PodIP+"/") {
			rules, err := output(admin("nsenter", "--net="+network, "sh", "-ec",
				"nft list ruleset; tc qdisc | sed '/^qdisc noqueue/d'"))
			return err != nil || rules != ""
		}
	}
	return true
}
