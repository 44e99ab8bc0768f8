// Package etcd lets coup test etcd, at any version that the go command can build.
package etcd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"coup/cluster"
	"coup/systems"
	"coup/workload"
)

// Latest is the default version.
const Latest = "v3.7.4"

// peerPort is the port for traffic between members.
const peerPort = 2380

// System is etcd.
type System struct{ *systems.Server }

// KeepsEveryVersion implements systems.VersionKeeper. etcd indexes each revision in memory until it is compacted.
func (System) KeepsEveryVersion() {}

var _ systems.System = System{}

// New returns the system for the name etcd or etcd@VERSION.
func New(name string) (System, error) {
	_, version, err := systems.SplitVersion(name, Latest)
	var gates []string
	var wait time.Duration
	if semver.Compare(version, "v3.6") >= 0 { // without the check, etcd would serve corrupted values
		gates = []string{"--feature-gates=InitialCorruptCheck=true"}
		// A starting member waits 2 s for a peer's version and then 7 s for its hash, and a peer that is also starting
		// sends neither.
		wait = 9 * time.Second
	}
	return System{&systems.Server{
		SystemName: "etcd@" + version, Source: systems.Source{Name: "etcd", Version: version, Package: "go.etcd.io/etcd/server/v3"},
		Arguments: func(l cluster.Launch) []string { return slices.Concat(arguments(l), thresholds(version), gates) },
		Leads:     true, Grows: true, PeerWait: wait, API: "http", Variations: variations,
		Workloads: append(slices.Clone(unversioned), "mvcc"), Maintenance: maintenance,
		Operations: []string{"delete", workload.LargeValues, "read-at", "read-at-and-write", "watch-stream",
			workload.WatchProgress, workload.ManyWatches},
		Exits: systems.ExitPatterns{Broken: []string{"tocommit(", "conflicts with committed entry"}, Begins: `"Running: "`},
	}}, err
}

// Upgrade implements cluster.Upgradable.
func (s System) Upgrade(ctx context.Context, to string) (cluster.Program, error) {
	return systems.Another(ctx, s, to, New)
}

func arguments(l cluster.Launch) []string {
	first, state := l.Peers, "new"
	if l.Begins == cluster.Join {
		first, state = append(slices.Clone(l.Peers), l.Member), "existing"
	}
	var peers []string
	for _, p := range first {
		peers = append(peers, p.ID+"="+peerURL(p.Address))
	}
	return []string{
		"--name", l.ID, "--data-dir", l.Data,
		"--listen-client-urls", fmt.Sprintf("http://%s:%d", l.ListenHost(), cluster.ClientPort),
		"--advertise-client-urls", fmt.Sprintf("http://%s:%d", l.Address, cluster.ClientPort),
		"--listen-peer-urls", fmt.Sprintf("http://%s:%d", l.ListenHost(), peerPort),
		"--initial-advertise-peer-urls", peerURL(l.Address),
		"--initial-cluster", strings.Join(peers, ","), "--initial-cluster-state", state,
		"--strict-reconfig-check=false", // otherwise a membership change waits until all members have been connected for 5 s
		"--snapshot-count", variations.Value("snapshot-count", l.Choices),
	}
}

// variations has a default with which even a short run takes snapshots, and a value with which it takes none.
var variations = cluster.Variations{"snapshot-count": {"100", "20", "100000"}}
