// Package fakenode describes how to start cluster/netns/testdata/node, the minimal server that the tests of the
// environments run as their nodes.
package fakenode

import (
	"fmt"
	"path/filepath"
	"strings"

	"coup/cluster"
)

// System is the minimal server.
type System struct{}

// Name implements cluster.Software.
func (System) Name() string { return "fakenode" }

// Traits implements cluster.Software. They equal those of raftnode, for which an environment has the most to set up.
func (System) Traits() cluster.Traits {
	return cluster.Traits{Leader: true, Failpoints: true, AdminAPI: true}
}

// Process implements cluster.Software.
func (System) Process(l cluster.Launch) (cluster.Process, error) {
	var peers []string
	for _, p := range l.Peers {
		peers = append(peers, p.ID+"="+p.Address)
	}
	arguments := []string{
		"--id", l.ID,
		"--listen-http", fmt.Sprintf(":%d", cluster.ClientPort),
		"--data", l.Data,
		"--peers", strings.Join(peers, ","),
	}
	if l.Begins != cluster.Bootstrap {
		arguments = append(arguments, "--join")
	}
	if l.LoseUnsynced {
		arguments = append(arguments, "--unsafe-lose-unsynced")
	}
	if l.ActionLog {
		arguments = append(arguments, "--action-log", filepath.Join(l.Kept, "actions.ndjson"))
	}
	return cluster.Process{Arguments: append(arguments, l.NodeArguments...)}, nil
}
