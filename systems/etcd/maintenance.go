package etcd

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"golang.org/x/mod/semver"

	"coup/cluster"
	"coup/history"
	"coup/systems"
)

// unversioned lists the workloads whose checkers need not know of compactions.
var unversioned = []string{"registers", "set", "log", "lock", "watch", "append", "bank"}

var maintenance = []systems.Maintenance{
	{Name: "compact", Operation: history.Compact, Workloads: []string{"mvcc"}},
	{Name: "compact-all", Do: operator(compactAll), Workloads: unversioned},
	{Name: "defragment", Do: operator(defragment), Blocks: true},
	{Name: "move-leader", Do: operator(moveLeader), On: "leader", MinNodes: 2},
}

// thresholds returns the flags with which a short run compacts in several batches, and sends snapshots to followers.
func thresholds(version string) (flags []string) {
	prefix := "--"
	if semver.Compare(version, "v3.6") < 0 {
		prefix = "--experimental-"
	}
	if semver.Compare(version, "v3.5.14") >= 0 { // before, a follower must miss 5,000 entries
		flags = append(flags, prefix+"snapshot-catchup-entries=100")
	}
	return append(flags, prefix+"compaction-batch-limit=4")
}

// operator adapts a function to systems.Maintenance.Do.
func operator(do func(context.Context, administrator, cluster.Node) error) func(context.Context, cluster.Node,
	[]cluster.Node) error {
	return func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
		a := administrator{&connection{http: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
			nodes: func() []cluster.Node { return nodes }}}
		err := do(ctx, a, at)
		if hadNoEffect(err) {
			return systems.Failed(err)
		}
		return err
	}
}

// compactAll discards all revisions but the current one.
func compactAll(ctx context.Context, a administrator, at cluster.Node) error {
	var reply rangeReply
	if err := a.post(ctx, at.ClientURL, "/v3/kv/range", object{"key": []byte("any")}, &reply); err != nil {
		return systems.Failed(err)
	}
	return a.compact(ctx, at.ClientURL, reply.Header.Revision)
}

func defragment(ctx context.Context, a administrator, at cluster.Node) error {
	return a.post(ctx, at.ClientURL, "/v3/maintenance/defragment", object{}, &struct{}{})
}

// moveLeader makes the leader hand over to the next voter, in the order of their names.
func moveLeader(ctx context.Context, a administrator, at cluster.Node) error {
	all, err := a.list(ctx, at.ID, false)
	if err != nil {
		return systems.Failed(err)
	}
	maps.DeleteFunc(all, func(_ string, m member) bool { return m.Learner })
	voters := slices.Sorted(maps.Keys(all))
	if len(voters) < 2 {
		return systems.Failed(errors.New("there is no other voter"))
	}
	next := all[voters[(slices.Index(voters, at.ID)+1)%len(voters)]]
	return a.post(ctx, at.ClientURL, "/v3/maintenance/transfer-leadership", object{"targetID": next.ID}, &struct{}{})
}
