package nemesis

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

// The faults in this file hold one direction of some connections, cause an event, and then release the held bytes. A
// message thus arrives in another term, incarnation, log or configuration than the one that it was sent in.

const (
	// snapshotWait is how long late-after-snapshot waits for a snapshot.
	snapshotWait = 5 * time.Second
	// rejoinWait, plus a failover, is how long held bytes wait for a node to catch up after a partition.
	rejoinWait = 1500 * time.Millisecond
	// bulkSize is the size of a packet that probably belongs to a transfer of a snapshot or of many entries.
	bulkSize = 1200
)

const holdProof = "the receiver acknowledges the held bytes only after the release, unless one end has closed the " +
	"connection"

// lateMessages is an active fault that holds bytes. Healing releases them before it undoes the rest.
type lateMessages struct {
	*CompositeFault
	traps *trapSet
	party party
}

// resetsSenders reports whether a trap resets the senders of the bytes that it holds.
func (f *lateMessages) resetsSenders() bool {
	return slices.ContainsFunc(f.traps.set, func(t cluster.Trap) bool { return t.ResetSender })
}

// newLateMessages usually schedules the release for shortly after the event, while the nodes are still adapting to it.
// Otherwise the bytes are held until the fault is healed.
func newLateMessages(s *Scene, traps *trapSet, p party) *lateMessages {
	f := &lateMessages{CompositeFault: Compose(s.Cluster, traps), traps: traps, party: p}
	f.Rests = Regularly(DrawTime(s.Rand, 0, 400*time.Millisecond))
	if s.Rand.IntN(3) > 0 {
		f.Step = func(ctx context.Context) error {
			f.Step = nil
			_ = traps.release(ctx) // healing tries again, and reports a failure
			return nil
		}
	}
	return f
}

// Heal implements Installed. If released bytes are missing, it undoes the rest first, because a partition may keep the
// sender from retransmitting them.
func (f *lateMessages) Heal(ctx context.Context) Outcome {
	if f.traps.Heal(ctx).Result != ResultHealed {
		Compose(f.By.Cluster, f.Parts[1:]...).Heal(ctx) // the next call reports the result
	}
	return f.CompositeFault.Heal(ctx)
}

// withoutEvent is the outcome of a fault whose event did not happen.
func withoutEvent(why string) Outcome {
	return Outcome{Result: ResultInstalled, Notes: []string{"Some held messages were released without the event that " +
		"they were to wait for: " + why + "."}}
}

// holds returns traps that hold one connection on each link, or all that are busy. Usually they reset the senders, so
// that newer messages overtake the held ones. Otherwise the senders wait, or give up by themselves.
func holds(s *Scene, links []cluster.Link) (all []cluster.Trap) {
	most, reset := []int{1, 4, 4}[s.Rand.IntN(3)], s.Rand.IntN(4) > 0
	for _, l := range links {
		t := trap(s, cluster.Hold, l.From, l.To, most)
		t.ResetSender = reset && l.To != cluster.Clients // or the client would not wait for the response
		if l.From == cluster.Clients || l.To == cluster.Clients {
			t.Most = min(most, 2) // each costs a client, and an operation with an unknown outcome
		}
		all = append(all, t)
	}
	return all
}

// resetting makes all traps reset the senders.
func resetting(traps []cluster.Trap) []cluster.Trap {
	for i := range traps {
		traps[i].ResetSender = true
	}
	return traps
}

// eitherWay returns one direction of the links between a node and each of the others. If both directions of a
// connection were held and both senders were reset, no socket would be left to receive anything.
func eitherWay(s *Scene, node string, others []string) (links []cluster.Link) {
	for _, other := range others {
		if s.Rand.IntN(3) == 0 {
			links = append(links, cluster.Link{From: node, To: other})
		} else { // to a leader, this direction has forwarded requests as well as responses
			links = append(links, cluster.Link{From: other, To: node})
		}
	}
	return links
}

// requests returns the links from the clients to two of the nodes, including the leader if it is among them.
func requests(s *Scene, nodes []string) []cluster.Link {
	nodes = Shuffled(nodes, s.Rand)
	if slices.Contains(nodes, s.Leader) {
		nodes = append([]string{s.Leader}, Without(nodes, s.Leader)...)
	}
	return towards([]string{cluster.Clients}, nodes[:min(2, len(nodes))])
}

// awaitRejoin gives a node a moment to catch up.
func (s *Scene) awaitRejoin(ctx context.Context, node string) {
	ctx, cancel := context.WithTimeout(ctx, rejoinWait+cluster.TraitsOf(s.Cluster).Failover)
	defer cancel()
	_ = s.AwaitCaughtUp(ctx, node) // a node may be waiting for the held bytes
}

// healNow heals a part of a fault while the fault is being injected.
func healNow(ctx context.Context, part Installed) error { return (&Successive{Now: part}).End(ctx) }

var lateAfterElection = connectionFault{
	focus: leaderOf,
	traps: func(s *Scene, leader string) []cluster.Trap {
		followers := Shuffled(s.others(), s.Rand)
		links := slices.Concat(eitherWay(s, leader, followers), requests(s, IDs(s.Cluster)))
		switch s.Rand.IntN(4) {
		case 0: // followers have nothing to tell each other but votes
			links = append(links, towards(followers[1:], followers[:1])...)
		case 1:
			links = append(links, cluster.Link{From: leader, To: cluster.Clients})
		}
		return holds(s, links)
	},
	event: replaceLeader,
}.on(Fault{
	Name: "late-after-election", Strategy: "late message",
	Summary: "hold messages from and to the leader, and partition it until it is replaced; they then arrive",
	Details: "At the delivery, the former leader is still partitioned, follows its successor, or has been elected again.",
	Role:    Role{RoleLeader, "isolated"}, Minimum: 3, Uses: []Ability{ToCut, toWait}, Patience: 2 * time.Minute,
	Proof: holdProof + "; " + cutProof, Evidence: []Evidence{OfLinks},
})

func replaceLeader(ctx context.Context, s *Scene, leader string, f *lateMessages) (after string, _ Outcome) {
	leadAgain, traits, former := s.Rand.IntN(3) == 0, cluster.TraitsOf(s.Cluster), []string{leader}
	partition, outcome := CutLinks(ctx, s.Cluster, former, isolated(IDs(s.Cluster), former))
	if f.Parts = append(f.Parts, partition); outcome.Result != ResultInstalled {
		return "", outcome
	}
	var successor string
	if !traits.Leader {
		Pause(ctx, max(traits.Failover, electionWait/2))
		after = leader + " was partitioned"
	} else if successor = s.AwaitLeaderOtherThan(ctx, electionWait+traits.Failover, leader); successor == "" {
		outcome = outcome.and(withoutEvent("no new leader was elected in time"))
	} else {
		Pause(ctx, commitTime)
		after = successor + " was elected"
	}
	// A receiver learns that its sender was reset only if its acknowledgment reaches the sender's kernel. Behind a
	// partition it would keep a half-open connection, perhaps forever.
	if !f.resetsSenders() {
		return after, outcome
	}
	if err := healNow(ctx, partition); err != nil || !leadAgain || successor == "" {
		return after, outcome.Unless(err)
	}
	s.awaitRejoin(ctx, leader)
	elected, err := electAgain(ctx, s, partition, leader, successor)
	if elected {
		after += " and " + leader + " was elected again"
	}
	return after, outcome.Unless(errors.Join(err, healNow(ctx, partition)))
}

// electAgain partitions the nodes so that only candidate can win, and reports whether it did.
func electAgain(ctx context.Context, s *Scene, p *Partition, candidate, leader string) (bool, error) {
	election := candidacy(s, candidate, leader)[0].cut
	p.Links = append(p.Links, minus(election, p.Links)...)
	// The voters lose the leader first, so that the candidate's log is at least as long as theirs.
	for _, links := range [][]cluster.Link{minus(election, isolated(p.Nodes, []string{candidate})), election} {
		if _, err := p.Become(ctx, links); err != nil {
			return false, err
		}
	}
	patience := electionWait + cluster.TraitsOf(s.Cluster).Failover
	return s.AwaitLeaderOtherThan(ctx, patience, Without(IDs(s.Cluster), candidate)...) != "", nil
}

// lateAfterRestart holds nothing that goes to the restarted node, because a new process has no old connections.
var lateAfterRestart = connectionFault{
	focus: anyNode,
	traps: func(s *Scene, node string) []cluster.Trap {
		others := Without(IDs(s.Cluster), node)
		return holds(s, slices.Concat(towards([]string{node}, others), requests(s, others)))
	},
	event: func(ctx context.Context, s *Scene, node string, f *lateMessages) (string, Outcome) {
		down, outcome := Killing.Hit(ctx, s.Cluster, []string{node})
		if outcome.Result == ResultSkipped {
			return "", withoutEvent(outcome.Reason)
		}
		if f.Parts = append(f.Parts, down); outcome.Result != ResultInstalled {
			return "", outcome
		}
		if healNow(ctx, down) != nil { // the exit is reported as such, and healing tries again
			return "", outcome.and(withoutEvent("the node did not restart"))
		}
		_ = s.AwaitResponse(ctx, node) // the availability checker reports a node that never responds
		s.awaitRejoin(ctx, node)
		return node + " was killed and restarted", outcome
	},
}.on(Fault{
	Name: "late-after-restart", Strategy: "late message",
	Summary: "hold messages from clients and from one node, and kill and restart that node; they then arrive",
	Minimum: 2, Uses: []Ability{ToKill, toWait}, Patience: 2 * time.Minute,
	Proof: holdProof + "; " + killProof, Evidence: []Evidence{OfDeath},
})

var lateAfterSnapshot = connectionFault{
	focus: func(s *Scene) string { return aFollower(s)[0] },
	traps: func(s *Scene, follower string) []cluster.Trap {
		ends := Shuffled([]string{follower, s.Leader}, s.Rand)
		others := eitherWay(s, s.Leader, Shuffled(Without(s.others(), follower), s.Rand)[:1])
		// A snapshot needs many writes, so no sender may wait.
		return resetting(holds(s, slices.Concat(towards(ends[:1], ends[1:]), others, requests(s, IDs(s.Cluster)))))
	},
	event: lagBehindSnapshot,
}.on(Fault{
	Name: "late-after-snapshot", Strategy: "late message after a snapshot",
	Summary: "hold messages of a follower, and partition it until the leader takes a snapshot; they then arrive",
	Details: "The first large transfer to the follower after the partition is held, too. coup waits for 5 s " +
		"for the leader to write a snapshot file or to discard a part of its log.",
	Role: Role{RoleFollower, "isolated"}, Minimum: 3, Uses: []Ability{ToCut, toWait}, Patience: 2 * time.Minute,
	Proof: holdProof + "; " + cutProof, Evidence: []Evidence{OfLinks},
})

func lagBehindSnapshot(ctx context.Context, s *Scene, follower string, f *lateMessages) (string, Outcome) {
	lagging, snapshots := []string{follower}, 1+s.Rand.IntN(2) // most systems keep some entries before their snapshot
	transfer := cluster.Trap{Action: cluster.Hold, Link: cluster.Link{From: s.Leader, To: follower}, Most: 1,
		MinSize: bulkSize, ResetSender: s.Rand.IntN(2) == 0}
	partition, outcome := CutLinks(ctx, s.Cluster, lagging, isolated(IDs(s.Cluster), lagging))
	if f.Parts = append(f.Parts, partition); outcome.Result != ResultInstalled {
		return "", outcome
	}
	call := awaitSnapshots(ctx, s.Cluster, s.Leader, snapshots)
	err := errors.Join(f.traps.network.SetTraps(ctx, f.party.only([]cluster.Trap{transfer})), healNow(ctx, partition))
	Pause(ctx, senderResetTime) // for systems that do not report whether a node has caught up
	s.awaitRejoin(ctx, follower)
	if call == "" {
		return "", outcome.and(withoutEvent("no snapshot was seen in time")).Unless(err)
	}
	return s.Leader + " replaced files (`" + call + "`)", outcome.Unless(err)
}

// awaitSnapshots waits until a node has taken a snapshot on count occasions, for at most snapshotWait.
// It returns the latest such call, or "" if there was none or the calls cannot be seen.
func awaitSnapshots(ctx context.Context, c cluster.Cluster, node string, count int) (call string) {
	ctx, cancel := context.WithTimeout(ctx, snapshotWait)
	defer cancel()
	disks, can := c.(crashpoint.Cluster)
	if !can || disks.CrashPointsPossible(crashpoint.Rename) != nil {
		<-ctx.Done()
		return ""
	}
	watch := snapshotWatch{node: node, left: count, counts: ShowsSnapshot}
	for ; watch.left > 0 && ctx.Err() == nil; Pause(ctx, ProofPause) {
		watch.poll(ctx, disks)
	}
	return watch.call
}

// These match the paths in crash points, where # stands for a number.
var (
	snapshotFile = regexp.MustCompile(`(?i)snap|checkpoint|ckpt|\.rdb\b`)
	probeFile    = regexp.MustCompile(`(?i)(\b|_|perm)(test|touch|probe|lock)[^/]*$`)
	wholeLog     = regexp.MustCompile(`(?i)^[^#]*(\b|_|raft)(wal|log|journal|aof)(\.(bin|dat|db|jsonl?))?$`)
	logSegment   = regexp.MustCompile(`(?i)(wal|log|journal|seg).*#|#.*\.(wal|log|seg|aof)|(^|/)#$`)
)

// ShowsSnapshot reports whether a file operation stores a snapshot, or discards a part of the log. Files are also
// created, renamed and deleted to check permissions, to save a vote or to begin a segment of the log.
func ShowsSnapshot(point string) bool {
	name, qualifier, _ := strings.Cut(point, " (")
	path := name[strings.LastIndex(name, " ")+1:] // for a rename, the new one
	if probeFile.MatchString(path) {
		return false
	}
	switch crashpoint.OpOf(point) {
	case crashpoint.Write:
		return qualifier == "new 1st)" && snapshotFile.MatchString(path)
	case crashpoint.Rename:
		return snapshotFile.MatchString(path) || wholeLog.MatchString(path)
	case crashpoint.Unlink:
		return logSegment.MatchString(path) && !strings.HasSuffix(path, ".tmp")
	}
	return false
}

// A snapshotWatch counts the occasions on which a node makes certain file operations.
type snapshotWatch struct {
	node   string
	counts func(point string) bool
	left   int    // occasions that are still to come
	call   string // the latest such call

	before map[string]int // the calls as of the previous poll; nil until the first
	busy   bool           // that poll saw one, so the next belongs to the same occasion
}

func (w *snapshotWatch) poll(ctx context.Context, disks crashpoint.Cluster) {
	report, err := disks.CrashPoints(ctx, w.node, crashpoint.Request{Peek: true})
	if err != nil {
		return
	}
	changed := false
	for _, point := range slices.Sorted(maps.Keys(report.Seen)) {
		if w.before != nil && report.Seen[point] > w.before[point] && w.counts(point) {
			w.call, changed = point, true
		}
	}
	if changed && !w.busy {
		w.left--
	}
	w.before, w.busy = map[string]int{}, changed
	maps.Copy(w.before, report.Seen)
}

// lateAfterReconfig must not hold its own admin commands, or one could undo the healing. It therefore leaves clients
// alone, and resets the senders before the first command, which a follower might forward.
var lateAfterReconfig = connectionFault{
	noValue: true,
	focus:   func(s *Scene) string { return aFollower(s)[0] },
	traps: func(s *Scene, follower string) []cluster.Trap {
		return resetting(holds(s, eitherWay(s, s.Leader, []string{follower})))
	},
	event: func(ctx context.Context, s *Scene, follower string, f *lateMessages) (string, Outcome) {
		addBack := s.Rand.IntN(3) > 0
		remove := func([]string, string, Rand) Change { return Change{Remove: []string{follower}} }
		removed, outcome := s.reform(ctx, remove)
		if removed != nil {
			f.Parts = append(f.Parts, removed)
		}
		switch {
		case outcome.Result != ResultInstalled:
			return "", outcome
		case !addBack || healNow(ctx, removed) != nil: // healing tries again
			return follower + " was removed", outcome
		}
		return follower + " was removed and added again", outcome
	},
}.on(Fault{
	Name: "late-after-reconfig", Strategy: "other",
	Summary: "hold messages between the leader and a follower, and remove the follower; they then arrive",
	Details: "They arrive before or after it is added again.",
	Class:   ClassMembership, Role: Role{RoleFollower, "removed"}, Minimum: 3, Patience: 2 * time.Minute,
	Systems: "any system with a membership API", Uses: []Ability{toChangeMembers(false), ToGrow, ToKill, ToCut, toWait},
	Proof: holdProof + "; " + MembersProof,
})
