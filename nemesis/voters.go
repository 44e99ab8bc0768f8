package nemesis

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
)

const (
	// drainTime is how long nodes get to sync the entries that they received before a partition.
	drainTime = 100 * time.Millisecond
	// leadTime is how long a leader that has lost its voters gets to append the writes of clients to its log.
	leadTime = 250 * time.Millisecond
)

// killVoters finds nodes that forget their vote in a crash (Raft paper, section 5.2).
//
// A forgotten vote does harm only if the voter crashes before it stores an entry of the new leader, which would remind
// it of the term, and if it then elects another node in the same term. Both leaders then have different entries with
// the same index and term, which Raft takes to be equal.
var killVoters = Fault{
	Name: "kill-voters", Strategy: "forgotten vote",
	Summary: "force an election, and cut the voters' power just after they vote; they restart apart from the winner",
	Details: "The voters then elect a second leader. A system that forgets votes gives both leaders the same term, and " +
		"their logs diverge.",
	Effect: Effect{Files: faultspec.FilesUnsynced},
	Class:  ClassOther, OnRequest: true, Halts: true, Minimum: 3, RealNodes: true, Patience: 2 * time.Minute,
	Evidence: []Evidence{OfDeath, OfLinks},
	Uses:     []Ability{CrashFault{}.possible, ToCut, ToKill, toReportLeader, toWait},
	Systems:  "any system; containers may need --disk-helper",
	Proof:    killProof + "; " + cutProof, Do: killAfterVote,
}

func killAfterVote(ctx context.Context, s *Scene) (Installed, Outcome) {
	nodes, followers := IDs(s.Cluster), Shuffled(s.others(), s.Rand)
	candidate, voters := followers[0], slices.Sorted(slices.Values(followers[1:1+len(nodes)/2]))
	electorate := append([]string{candidate}, voters...)
	// The former leader stays out of the second election if a majority remains without it. Its log is the longest, and
	// the entries of the first winner must lie beyond the end of the second winner's log to escape being overwritten.
	apart := []string{candidate}
	if len(nodes)-2 > len(nodes)/2 {
		apart = append(apart, s.Leader)
	}
	election := slices.Concat(Between(electorate, Without(nodes, electorate...)), allLinks(voters))

	// The voters lose the leader first, so that the candidate's log is at least as long as theirs.
	partition, cut := CutLinks(ctx, s.Cluster, voters, Between(voters, Without(nodes, electorate...)))
	if cut.Result != ResultInstalled {
		return partition, cut
	}
	become := func(ctx context.Context, links []cluster.Link) (err error) {
		partition.Links = append(partition.Links, minus(links, partition.Links)...)
		cut.Links = links // checkers rely on the cut that holds from now on
		cut.Probes, err = partition.Become(ctx, links)
		return err
	}
	Pause(ctx, drainTime)
	polls := voteWatch{Executor{s.Cluster}, voters}
	err := polls.arm(ctx, crashpoint.Plan{Pattern: "fsync *", PatternMode: crashpoint.After})
	if err == nil {
		err = become(ctx, election)
	}
	if err == nil && !polls.await(ctx, candidacyTime+cluster.TraitsOf(s.Cluster).Failover) {
		cut.Notes = []string{"kill-voters killed a node that had not synced a vote in time."}
	}
	// An armed node blocks until it is killed, so the kill must happen even if the run has just been interrupted.
	lasting, cancel := polls.Healing(ctx)
	defer cancel()
	down, after, unkilled := KillNodes(lasting, s.Cluster, voters)
	Pause(ctx, leadTime)
	cut.Processes, err = after, errors.Join(err, unkilled, become(lasting, isolated(nodes, apart)))

	f := Compose(s.Cluster).Then(func(ctx context.Context, _ *Outcome) error { return polls.arm(ctx, crashpoint.Plan{}) })
	f.Parts = append(f.Parts, down)
	f.Then(func(ctx context.Context, _ *Outcome) error {
		if len(partition.Left) > 0 { // healing may be repeated
			s.AwaitLeaderOtherThan(ctx, electionWait+cluster.TraitsOf(s.Cluster).Failover, apart...)
			Pause(ctx, leadTime)
		}
		return nil
	})
	f.Parts = append(f.Parts, partition)
	return f, cut.Unless(err)
}

// A voteWatch stops nodes at their next fsync. A node that hears from no leader has nothing to sync but a vote.
type voteWatch struct {
	Executor
	voters []string
}

func (w voteWatch) send(ctx context.Context, node string, r crashpoint.Request) (crashpoint.Report, error) {
	return w.Cluster.(crashpoint.Cluster).CrashPoints(ctx, node, r)
}

// arm replaces the plan of all voters.
func (w voteWatch) arm(ctx context.Context, plan crashpoint.Plan) error {
	return w.Each(w.voters, func(id string) error {
		_, err := w.send(ctx, id, crashpoint.Request{Arm: &plan})
		return err
	})
}

// await reports whether all voters were stopped within patience.
func (w voteWatch) await(ctx context.Context, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return w.Each(w.voters, func(id string) error {
		return Eventually(ctx, ProofPause, func() error {
			report, err := w.send(ctx, id, crashpoint.Request{Wait: time.Second})
			if err == nil && report.Hit == nil {
				err = errors.New("no fsync")
			}
			return err
		})
	}) == nil
}
