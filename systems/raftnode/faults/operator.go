package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/catchup"
	"coup/nemesis"
	"coup/nemesis/turns"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// operator is the admin API of the nodes. *client.Client implements it.
type operator interface {
	// Members returns the leader's configuration, confirmed by a quorum.
	Members(ctx context.Context, node string) (api.Configuration, error)
	// Configuration returns the node's own configuration.
	Configuration(ctx context.Context, node string) (api.Configuration, error)
	Status(ctx context.Context, node string) (api.Status, error)
	Change(ctx context.Context, node string, changes ...confchange.Change) (api.ChangeAnswer, error)
	Transfer(ctx context.Context, node, to string) (api.LeadershipAnswer, error)
	StepDown(ctx context.Context, node string) (api.LeadershipAnswer, error)
	TakeSnapshot(ctx context.Context, node string) (api.SnapshotAnswer, error)
	Truncate(ctx context.Context, node string) (api.SnapshotAnswer, error)
	Write(ctx context.Context, node, key, value string) (client.Result, error)
	// Stale reads a key from the node's own state.
	Stale(ctx context.Context, node, key string) (client.Result, error)
	Close()
}

// raftnodes extends nemesis.Executor with queries to raftnode's API.
type raftnodes struct{ nemesis.Executor }

func raftnodesOf(c cluster.Cluster) raftnodes { return raftnodes{nemesis.Executor{Cluster: c}} }

// connect connects to the nodes as clients do. Tests replace it.
var connect = func(nodes []cluster.Node) (operator, error) {
	urls := map[string]string{}
	for _, n := range nodes {
		if n.ClientURL != "" {
			urls[n.ID] = n.ClientURL
		}
	}
	return client.New(urls, client.Options{Timeout: requestTime, DialTimeout: time.Second, ForceChanges: true})
}

const (
	// requestTime is the timeout of one request to one node. It is longer than a node's --request-timeout.
	requestTime = 5 * time.Second
	// pendingTime is how long a request that got no response may still take effect. A node drops a request that has
	// waited longer than its --request-timeout, so after that the configuration shows whether the request took effect.
	pendingTime = 5 * time.Second
	// orderTime is the timeout for a command, from the first request until its effect is verified.
	orderTime = 20 * time.Second
	// operatorPause is the interval of polling the cluster.
	operatorPause = 20 * time.Millisecond
)

// A refusedError means that a command was refused and has no effect, now or later.
type refusedError struct{ err error }

func (e *refusedError) Error() string { return "refused: " + e.err.Error() }
func (e *refusedError) Unwrap() error { return e.err }

// adminSession sends admin commands to a cluster, and tracks whether any may still take effect.
type adminSession struct {
	raftnodes
	leader       string    // the latest known leader, which is tried first
	pendingUntil time.Time // until then, an unanswered command may take effect; zero if there was none
	turns        turns.Queue
}

// with calls do with a temporary connection to the nodes.
func (m raftnodes) with(do func(nodes operator) error) error {
	nodes, err := connect(m.Cluster.Nodes())
	if err != nil {
		return err
	}
	defer nodes.Close()
	return do(nodes)
}

// tryNodes calls question for one node after another, until it succeeds or returns an error that rules out trying
// another node. A node that left the outcome unknown comes last in the next call.
func (o *adminSession) tryNodes(question func(nodes operator, node string) error) error {
	return o.with(func(nodes operator) error {
		all := nemesis.IDs(o.Cluster)
		if slices.Contains(all, o.leader) {
			all = append([]string{o.leader}, nemesis.Without(all, o.leader)...)
		}
		err := errors.New("there is no node to query")
		for _, id := range o.turns.Order(all) {
			err = question(nodes, id)
			if err == nil || errors.As(err, new(*client.Error)) && !definite(err) {
				o.turns.Record(id, err)
			}
			if err == nil || !definite(err) || final(err) {
				break
			}
		}
		return err
	})
}

// definite reports whether an error guarantees that the request had no effect.
func definite(err error) bool {
	var refused *client.Error
	return errors.As(err, &refused) && refused.Definite
}

// final reports whether every leader would refuse the same request.
func final(err error) bool {
	var refused *client.Error
	return errors.As(err, &refused) && slices.Contains(
		[]api.ErrorType{api.ChangeRefused, api.BadRequest, api.TooLarge, api.NoRoute}, refused.Type)
}

// agreed returns the current configuration once it is verified: it is final, a quorum confirms that the leader has it,
// and a majority of its voters report it as committed.
func (o *adminSession) agreed(ctx context.Context) (agreed raft.Configuration, err error) {
	err = o.tryNodes(func(nodes operator, node string) error {
		ctx, cancel := context.WithTimeout(ctx, nemesis.ProofTime)
		defer cancel()
		now, err := nodes.Members(ctx, node)
		if err != nil {
			return err
		}
		if !isFinal(now) {
			return errChanging
		}
		var with, against int
		for _, voter := range now.Voters {
			seen, err := nodes.Configuration(ctx, string(voter))
			// Configuration indexes cannot be compared, because after truncating its log a node reports the log's first
			// index. But a node that has committed up to now.Index has this configuration, and not an earlier equal
			// one.
			if err == nil && seen.Committed && seen.Commit >= now.Index && seen.Equal(now.Configuration) {
				with++
			} else {
				against++
			}
		}
		if 2*with <= len(now.Voters) {
			return fmt.Errorf("of %d voters, only %d report the configuration at index %d as committed",
				with+against, with, now.Index)
		}
		agreed, o.leader = now.Configuration, string(now.Node)
		return nil
	})
	return agreed, err
}

// members waits, until ctx is done, for an agreed configuration.
func (o *adminSession) members(ctx context.Context) (agreed raft.Configuration, err error) {
	err = nemesis.Eventually(ctx, operatorPause, func() (failure error) {
		agreed, failure = o.agreed(ctx)
		return failure
	})
	return agreed, err
}

// settle waits until no command is pending. It returns false if ctx was done first.
func (o *adminSession) settle(ctx context.Context) bool {
	wait := time.Until(o.pendingUntil)
	return o.pendingUntil.IsZero() || wait <= 0 || nemesis.Pause(ctx, wait)
}

// caughtUp waits until the nodes follow a leader and have applied everything that was committed
// when it was called.
func (m raftnodes) caughtUp(ctx context.Context, ids []string) error {
	return m.await(ctx, ids, func(s api.Status, committed uint64) error {
		if s.Leader == "" || !catchup.Target(committed).Reached(s.Applied) {
			return fmt.Errorf("%s has applied %d of %d, and its leader is %q", s.ID, s.Applied, committed, s.Leader)
		}
		return nil
	})
}

// await waits up to orderTime until right accepts the status of each node. committed is the highest commit index that
// any node reported at the start.
func (m raftnodes) await(ctx context.Context, ids []string, right func(s api.Status, committed uint64) error) error {
	ctx, cancel := context.WithTimeout(ctx, orderTime)
	defer cancel()
	return m.with(func(nodes operator) error {
		committed := highestCommit(m.statuses(ctx, nodes))
		for _, id := range ids {
			if _, err := awaitStatus(ctx, nodes, id, func(s api.Status) error { return right(s, committed) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// statuses returns the status of all nodes that respond.
func (m raftnodes) statuses(ctx context.Context, nodes operator) map[string]api.Status {
	return queryStatuses(ctx, nodes, m.Cluster.Nodes())
}

func queryStatuses(ctx context.Context, asked operator, nodes []cluster.Node) map[string]api.Status {
	statusOf := map[string]api.Status{}
	for _, n := range nodes {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		if s, err := asked.Status(ctx, n.ID); err == nil {
			statusOf[n.ID] = s
		}
		cancel()
	}
	return statusOf
}

// Members returns the configuration that the leader reports, and its log index, which is at least 1. If no node is
// leader any more, it uses the report of the given node.
func Members(ctx context.Context, nodes []cluster.Node, leader string) (*cluster.Members, uint64, error) {
	asked, err := connect(nodes)
	if err != nil {
		return nil, 0, err
	}
	defer asked.Close()
	statusOf := queryStatuses(ctx, asked, nodes)
	if leads, err := leading(statusOf); err == nil {
		leader = leads
	}
	now := statusOf[leader]
	if len(now.Configuration.Voters) == 0 {
		return nil, 0, fmt.Errorf("%s is leader, but does not report the voters", leader)
	}
	return recordOf(now.Configuration), max(1, now.ConfigurationIndex), nil
}

// Release returns the version and data format that a node reports.
func Release(ctx context.Context, node cluster.Node) (cluster.Release, error) {
	asked, err := connect([]cluster.Node{node})
	if err != nil {
		return cluster.Release{}, err
	}
	defer asked.Close()
	s, err := asked.Status(ctx, node.ID)
	return cluster.Release{Version: s.Version, Format: s.Level, Latest: s.LatestLevel}, err
}

// status queries one node's status.
func (m raftnodes) status(ctx context.Context, id string) (s api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	err = m.with(func(nodes operator) (err error) {
		s, err = nodes.Status(ctx, id)
		return err
	})
	return s, err
}

// highestCommit returns the highest commit index that any node reports.
func highestCommit(statusOf map[string]api.Status) (most uint64) {
	for _, s := range statusOf {
		most = max(most, s.Commit)
	}
	return most
}

// awaitStatus waits until right accepts a node's status.
func awaitStatus(ctx context.Context,
	nodes operator, id string, right func(api.Status) error) (s api.Status, err error) {
	err = nemesis.Eventually(ctx, operatorPause, func() error {
		status, failure := nodes.Status(ctx, id)
		if failure != nil {
			return failure
		}
		s = status
		return right(status)
	})
	return s, err
}
