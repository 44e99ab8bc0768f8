// Package raftnode is the adapter for raftnode, the Raft key-value store that comes with coup and is the default system
// under test. It describes how to start a node and implements the workload clients. Package faults has the
// raftnode-specific faults.
package raftnode

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"coup/checker/register"
	"coup/cluster"
	"coup/cluster/inject"
	"coup/nemesis"
	"coup/raftnode/raft"
	"coup/raftnode/server"
	"coup/systems"
	"coup/systems/raftnode/faults"
	"coup/workload"
)

// Name is the system's name.
const Name = "raftnode"

// System is raftnode.
type System struct{}

var _ interface {
	systems.System
	systems.FaultProvider
	cluster.Reporting
	cluster.Versioned
	systems.Leased
	systems.Electing
} = System{}

// Name implements cluster.Software.
func (System) Name() string { return Name }

// Traits implements cluster.Software.
func (System) Traits() cluster.Traits {
	return cluster.Traits{Leader: true, Failpoints: true, AdminAPI: true, Variations: variations}
}

// variations brings the limits of a node within the reach of a short run. Each name is a flag, whose default is first.
var variations = cluster.Variations{
	"snapshot-every":       {"10000", "1000", "200"},
	"snapshot-keep":        {"1000", "100", "10"},
	"max-append-bytes":     {"262144", "4096"},
	"snapshot-chunk-bytes": {"262144", "16384"}, // each takes a round trip, and a state may have megabytes
}

// Faults implements systems.FaultProvider.
func (System) Faults() []nemesis.Fault { return faults.Product.Faults }

// Members implements cluster.Reporting.
func (System) Members(ctx context.Context, nodes []cluster.Node, leader string) (*cluster.Members, uint64, error) {
	return faults.Members(ctx, nodes, leader)
}

// Release implements cluster.Versioned.
func (System) Release(ctx context.Context, node cluster.Node) (cluster.Release, error) {
	return faults.Release(ctx, node)
}

// A node's ports other than the client port.
const (
	busPort    = 4200
	gossipPort = 4300
)

// actionFile is the name of a node's action log.
const actionFile = "actions.ndjson"

// Process implements cluster.Software.
func (System) Process(l cluster.Launch) (cluster.Process, error) {
	arguments := []string{
		"--id", l.ID,
		"--listen-http", fmt.Sprintf("%s:%d", l.ListenHost(), cluster.ClientPort),
		"--listen-bus", fmt.Sprintf("%s:%d", l.ListenHost(), busPort),
		"--listen-gossip", fmt.Sprintf("%s:%d", l.ListenHost(), gossipPort),
		"--advertise", l.Address,
		"--data", l.Data,
		"--log-format", "json",
	}
	var peers []string
	for _, p := range l.Peers {
		peers = append(peers, p.ID+"="+p.Address)
	}
	arguments = append(arguments, map[cluster.Beginning]string{
		cluster.Bootstrap: "--bootstrap", cluster.Join: "--join", cluster.JoinReadOnly: "--join",
	}[l.Begins], "--peers", strings.Join(peers, ","))
	if l.Begins == cluster.JoinReadOnly {
		arguments = append(arguments, "--read-only")
	}
	switch {
	case l.Failpoints:
		arguments = append(arguments, inject.Flag)
	case l.LoseUnsynced:
		arguments = append(arguments, "--unsafe-lose-unsynced")
	}
	if l.ActionLog {
		arguments = append(arguments, "--action-log", filepath.Join(l.Kept, actionFile))
	}
	// These settings are variables, because a raftnode from before them would reject the flags.
	environment := []string{"RAFTNODE_INSECURE=true"}
	if l.Failpoints && !l.RealNetwork { // on a real machine, coup's agent sends the requests from there
		environment = append(environment, "RAFTNODE_UNSAFE_REMOTE_FAULTS=true")
	}
	return cluster.Process{Arguments: append(arguments, nodeArguments(l.Options)...), Environment: environment}, nil
}

// leaseDrift is the percentage by which clock rates may differ when leaders hold leases. Options.NodeArguments can
// override it.
const leaseDrift = 10

// nodeArguments returns the node arguments that a run's options imply. The user's own arguments come last, so they take
// precedence.
func nodeArguments(o cluster.Options) []string {
	arguments := variations.Flags(o.Choices)
	if o.MaxReign > 0 {
		ticks := max(1, int(o.MaxReign/server.DefaultTick))
		arguments = append(arguments, "--max-leader-ticks", strconv.Itoa(ticks), "--at-max-leader-ticks", "exit")
	}
	if o.Leases {
		arguments = append(arguments, "--lease-drift", strconv.Itoa(leaseDrift))
	}
	return append(arguments, o.NodeArguments...)
}

// timing extracts the timing settings from a node's arguments. It ignores invalid ones, which the node itself rejects.
func timing(arguments []string) (tick time.Duration, electionTicks, drift int) {
	flags := pflag.NewFlagSet(Name, pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetOutput(io.Discard)
	flags.DurationVar(&tick, "tick", server.DefaultTick, "")
	flags.IntVar(&electionTicks, "election-ticks", raft.DefaultElectionTicks, "")
	flags.IntVar(&drift, "lease-drift", 0, "")
	_ = flags.Parse(arguments)
	return tick, electionTicks, drift
}

// LeaseBound implements systems.Leased.
func (System) LeaseBound(s systems.Settings) *register.LeaseBound {
	tick, ticks, drift := timing(nodeArguments(s.Cluster))
	if drift <= 0 {
		return nil
	}
	// A voter's first tick may come immediately.
	return &register.LeaseBound{Drift: drift, Patience: time.Duration(max(1, ticks-1)) * tick}
}

// ElectionTimeout implements systems.Electing.
func (System) ElectionTimeout(s systems.Settings) time.Duration {
	tick, ticks, _ := timing(nodeArguments(s.Cluster))
	return time.Duration(ticks) * tick
}

// The APIs through which clients can reach the nodes.
const (
	HTTP = "http"
	GRPC = "grpc"
)

// Check implements systems.System.
func (y System) Check(s systems.Settings) error {
	if err := CheckWorkload(s.Workload); err != nil {
		return err
	}
	if s.API != "" && s.API != HTTP && s.API != GRPC {
		return &systems.OptionError{Option: "api", Problem: fmt.Sprintf("there is no API %q: use %s or %s", s.API, HTTP,
			GRPC)}
	}
	if s.Workload == workload.Documents && (s.Sessions || s.Reads != "" && s.Reads != workload.Linearizable) {
		return &systems.OptionError{Option: "workload",
			Problem: "documents are read from the leader and written without sessions: omit --reads and --sessions"}
	}
	if s.Cluster.Leases && y.LeaseBound(s) == nil {
		return &systems.OptionError{Option: "reads", Problem: fmt.Sprintf(
			"%q reads need leases, which --node-flag disables: omit --lease-drift, or set it from 1 to 50", s.Reads)}
	}
	return nil
}

// ExitPatterns implements systems.System.
func (System) ExitPatterns() systems.ExitPatterns {
	s := systems.CommonExitPatterns()
	// No crash, partition or pause may cause these messages. The store refuses only requests that a correct node never
	// makes. The space keeps the name of a directory from matching.
	s.Broken = append([]string{"broken invariant", " corrupt", "store: refusing to"}, s.Broken...)
	s.Begins, s.ReignOver = `"node starts"`, "exit status 4"
	return s
}

// Program implements systems.System.
func (System) Program(_ context.Context, given string) (string, error) { return program(given) }
