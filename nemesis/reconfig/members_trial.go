package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/witness"
)

// This file has the trial of a membership API. It adds a spare node, removes it and adds it again, which shows whether
// the adapter works, and what a removed node does. A thorough trial then empties the disk of the first node.

const (
	// trialTime bounds each step of a trial once the nodes respond, in addition to two failovers.
	trialTime = 6 * time.Second
	// farewellTime is how long a removed node is watched for its exit.
	farewellTime = 1500 * time.Millisecond
)

// A TrialStep is the result of one step of [TryMembership].
type TrialStep struct {
	Name   string // such as the name of a request
	Detail string // what happened
	Remedy string // the key or request to change; empty if the step succeeded
}

// A RemovalResult is what a trial has seen a removed node do.
type RemovalResult struct {
	Stops bool // it exited, or did not rejoin with its data
	// FailedRejoin describes the failure if the node had neither exited nor closed, so that it may be a bug.
	FailedRejoin string
	// WrongListing describes the first listing that the requests did not explain. That says nothing about the node.
	WrongListing string
}

// A RemovalLearner is software that may leave it to coup to find out whether a removed node stops for good.
type RemovalLearner interface {
	// RemovalUnknown reports whether that is neither declared nor learned.
	RemovalUnknown() bool
	// LearnRemoval records the first result. If the node stops, Farewell returns cluster.AnyExit from then on.
	LearnRemoval(RemovalResult)
	// LearnedRemoval returns that result, or the zero value.
	LearnedRemoval() RemovalResult
}

// CanTryMembership returns what a cluster lacks for [TryMembership], or nil.
func CanTryMembership(c cluster.Cluster) error {
	f := nemesis.Fault{Name: "a membership change", Minimum: 3, Uses: []nemesis.Ability{toReconfigure, nemesis.ToGrow,
		nemesis.ToKill, nemesis.RoomForOne}}
	return f.Check(c)
}

// LearnedRemoval returns what a trial has found out about the cluster's software, or the zero value.
func LearnedRemoval(c cluster.Cluster) RemovalResult {
	if learner, learns := API(c).(RemovalLearner); learns {
		return learner.LearnedRemoval()
	}
	return RemovalResult{}
}

// KnownRemoval returns a result that spares other clusters of the same software their trial, or nil if there is none.
func KnownRemoval(c cluster.Cluster) *RemovalResult {
	learner, learns := API(c).(RemovalLearner)
	if !learns || learner.RemovalUnknown() || learner.LearnedRemoval().FailedRejoin != "" {
		return nil
	}
	return new(learner.LearnedRemoval())
}

// RemovalStops reports whether a trial has found that removed nodes stop for good.
func RemovalStops(c cluster.Cluster) bool { return LearnedRemoval(c).Stops }

// RuledOut reports whether a trial has found that a fault is impossible.
func RuledOut(f nemesis.Fault, c cluster.Cluster) bool {
	return RemovalStops(c) && errors.Is(f.Check(c), ErrRejoinsEmpty)
}

// A trial is one call of TryMembership.
type trial struct {
	*reconfiguration
	report func(TrialStep)
	spare  string
	// learner is the software if, when the trial began, it was unknown what its removed nodes do. Otherwise it is nil.
	learner RemovalLearner
	// started means that the current process of the spare node has responded.
	started bool
	// discards means that the spare node has stopped working since its removal.
	discards bool
	// unhealed is set if a partition of the trial may still be active.
	unhealed error
}

// TryMembership reports each step of a trial, and stops at the first that fails. thorough includes the optional
// requests and the first node. Without it, only the listing is tried if it is known what a removed node does. A trial
// must precede the workload, because only then is the exit of the spare node excused. An error means that the original
// members could not be restored.
func TryMembership(ctx context.Context, c cluster.Cluster, view nemesis.View, thorough bool,
	report func(TrialStep)) error {
	scene := &nemesis.Scene{Cluster: c, View: view, Rand: rand.New(rand.NewPCG(0, 0))}
	t := &trial{reconfiguration: newReconfiguration(scene), report: report}
	t.farewell = cluster.AnyExit
	if learner, learns := t.software.(RemovalLearner); learns && learner.RemovalUnknown() {
		t.learner = learner
	}
	if !t.tryListing(ctx) || !thorough && t.learner == nil {
		return nil
	}
	asLearner := thorough && t.features.Learners
	works := t.tryStart(ctx) && (!asLearner || t.tryAdding(ctx, membership.AddLearner)) && t.tryVoter(ctx) &&
		(!thorough || t.tryRoles(ctx)) && t.tryRemoval(ctx, thorough)
	if t.unhealed != nil {
		return t.unhealed
	}
	if _, running := t.runningNode(t.spare); running && (!works || t.discards) {
		if err := t.discardSpare(ctx); err != nil {
			return err
		}
	}
	if err := t.restoreMembers(ctx); err != nil || !works {
		return err
	}
	learned := LearnedRemoval(c)
	reported := learned.WrongListing != "" || learned.FailedRejoin != "" // the run raises a doubt about either
	if t.Violation() != nil && !reported {
		t.step("remove-member", "", t.Violation(), requestRemedy("remove-member"))
		return nil
	}
	if !thorough {
		return nil
	}
	return t.tryFirstNode(ctx)
}

// restoreMembers ends the trial with the original members.
func (t *trial) restoreMembers(ctx context.Context) error {
	if healed := t.Heal(ctx); healed.Result != nemesis.ResultHealed {
		return errors.New(healed.Reason)
	}
	return nil
}

// joinSetting returns the key of the system file that decides how a joining node starts.
func (t *trial) joinSetting() string {
	if file, is := t.software.(interface{ JoinSetting() string }); is {
		return file.JoinSetting()
	}
	return "membership.join"
}

// joinRemedy returns the remedy for a node that does not become a member after its start.
func (t *trial) joinRemedy() string {
	if t.features.JoinsOnStart {
		return "make " + t.joinSetting() + " add the node that it starts"
	}
	return "make " + t.joinSetting() + " start a node that waits to be added; if a node must be added before it " +
		"starts, set membership.add_before_start"
}

// step reports a step, and whether it has succeeded.
func (t *trial) step(name, detail string, err error, remedy string) bool {
	if err == nil {
		t.report(TrialStep{Name: name, Detail: detail})
		return true
	}
	if log, exited := t.spareExit(); exited {
		err = fmt.Errorf("%s exited: %s", t.spare, cmp.Or(strings.Join(log[max(0, len(log)-1):], ""), "it logged nothing"))
		remedy = t.joinRemedy()
	}
	t.report(TrialStep{Name: name, Detail: cluster.SummarizeOutput(nemesis.ErrorText(err)), Remedy: remedy})
	return false
}

func (t *trial) tryListing(ctx context.Context) bool {
	traits := cluster.TraitsOf(t.Cluster)
	bound := trialTime + 2*t.failover
	if !traits.Leader { // the cluster may still be forming
		bound = max(bound, nemesis.StartTime, traits.Start)
	}
	err := t.ProveWithin(ctx, bound, t.checkInitial)
	remedy := "make the client's list-members succeed, at least at the leader"
	switch {
	case errors.Is(err, witness.ErrNoMembership):
		remedy = "make the client's list-members return each voter's ID, such as n1, or its address"
	case errors.Is(err, errOtherVoters):
		remedy = "make list-members return all voters, the leader too, or make all nodes voters in start or [formation]"
	}
	detail := "the voters are " + strings.Join(t.config.Voters, ", ")
	if t.leaderLists {
		detail += "; only the leader lists them"
	}
	return t.step("list-members", detail, err, remedy)
}

// tryStart starts the spare node, or reserves it if it must first be a member.
func (t *trial) tryStart(ctx context.Context) bool {
	spare, err := t.prepareSpare(ctx)
	if err == nil {
		t.spare, t.movable = spare.ID, []string{spare.ID}
		t.allowExit(spare.ID)
		if _, offline := t.offline[spare.ID]; offline {
			return true
		}
		t.watchSpare(ctx, farewellTime, func(responds bool) bool { return responds })
		err = t.awaitJoinable(ctx, []cluster.Node{spare})
	}
	if _, exited := t.spareExit(); exited {
		err = errors.New("it exited")
	}
	return t.step("start a spare node", t.spare+" runs", err, "check "+t.joinSetting())
}

// watchSpare reports whether the spare node exits, or done becomes true, within a time limit.
func (t *trial) watchSpare(ctx context.Context, limit time.Duration, done func(responds bool) bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end) && nemesis.Pause(ctx, nemesis.ProofPause); {
		_, err := t.scene.Status(ctx, t.spare)
		if _, exited := t.spareExit(); exited || ctx.Err() == nil && done(err == nil) {
			return true
		}
	}
	return false
}

// spareExit returns the last log lines of the spare node if it has exited by itself.
func (t *trial) spareExit() (log []string, exited bool) {
	if recorder, ok := t.Cluster.(cluster.ExitRecorder); ok {
		if death := recorder.ExpectedDeath(t.spare); death != nil {
			return death.Log, true
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), nemesis.ObserveTime)
	defer cancel()
	state, err := t.Process(ctx, t.spare)
	return nil, err == nil && state.State == "dead" && slices.Contains(nemesis.IDs(t.Cluster), t.spare)
}

// whileSpareRuns calls do with a context that ends once the spare node has exited, has responded for as long as a step
// may take, or has not responded for as long as a start may take.
func (t *trial) whileSpareRuns(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		defer cancel()
		if !t.started {
			limit := max(nemesis.StartTime, cluster.TraitsOf(t.Cluster).Start)
			t.started = t.watchSpare(ctx, limit, func(responds bool) bool { return responds })
		}
		t.watchSpare(ctx, trialTime+2*t.failover, func(bool) bool { return false })
	}()
	err := do(ctx)
	cancel()
	<-watched
	return err
}

func requestRemedy(name string) string {
	return "make the client's " + name + " succeed at the leader, and return once the change is committed"
}

// tryAdding sends the request that gives the spare node a role in the cluster.
func (t *trial) tryAdding(ctx context.Context, op membership.Op) bool {
	name, detail := "add-learner", t.spare+" is a learner"
	done := func(c membership.Config) bool { return c.Contains(t.spare) }
	if op == membership.Demote {
		name, done = "demote-member", func(c membership.Config) bool { return slices.Contains(c.Learners, t.spare) }
	}
	err := t.whileSpareRuns(ctx, func(ctx context.Context) error { return t.request(ctx, change{op, t.spare}, done) })
	return t.step(name, detail, err, requestRemedy(name))
}

// makeVoter returns once the spare node is a voter, and has caught up.
func (t *trial) makeVoter(ctx context.Context) error {
	return t.whileSpareRuns(ctx, func(ctx context.Context) error {
		if err := t.moveTo(ctx, append(slices.Clone(t.original), t.spare)); err != nil {
			return err
		}
		return t.scene.AwaitCaughtUp(ctx, t.spare)
	})
}

func (t *trial) tryVoter(ctx context.Context) bool {
	name := "add-member"
	if t.config.Contains(t.spare) {
		name = "promote-member"
	}
	remedy := requestRemedy(name)
	if t.features.JoinsOnStart {
		name, remedy = "join", t.joinRemedy()
	}
	err := t.makeVoter(ctx)
	t.started = err == nil
	if slices.Contains(t.config.Voters, t.spare) || t.lastError == nil && !t.settled {
		remedy = "make " + t.joinSetting() + " start a node that listens for its peers, and forms no cluster of its own"
	}
	if err != nil && t.spareLags(ctx) {
		remedy += "; or make role report the Raft log index in applied"
	}
	if err != nil && t.hasJoinedByItself(ctx) {
		err = errors.New(t.spare + " became a member before coup had added it")
		remedy = "omit add-member and add-learner from the client, and set membership.removed_log"
	}
	return t.step(name, t.spare+" is a voter", err, remedy)
}

// spareLags reports whether the spare node has applied some entries, but not all.
func (t *trial) spareLags(ctx context.Context) bool {
	status, err := t.scene.Status(ctx, t.spare)
	return err == nil && status.Applied > 0 && status.Applied < t.scene.Committed(ctx)
}

// hasJoinedByItself reports whether the spare node is listed, although nobody has asked the client to add it.
func (t *trial) hasJoinedByItself(ctx context.Context) bool {
	isChange := func(r membership.Request) bool { return r.Op != membership.List }
	if t.features.JoinsOnStart || slices.ContainsFunc(t.history.Requests, isChange) {
		return false
	}
	listing, err := t.currentMembers(ctx)
	return err == nil && listing.Listed.Contains(t.spare)
}

// tryRoles sends the optional requests that change the role of a voter.
func (t *trial) tryRoles(ctx context.Context) bool {
	if t.features.Demotes && !(t.tryAdding(ctx, membership.Demote) && t.tryVoter(ctx)) {
		return false
	}
	if !t.features.Transfers || !cluster.TraitsOf(t.Cluster).Leader {
		return true
	}
	leader, _ := nemesis.CurrentLeader(ctx, t.scene.View)
	successor := nemesis.Without(t.original, leader)[0]
	err := t.ProveWithin(ctx, trialTime+2*t.failover, func(ctx context.Context) error {
		if now, _ := nemesis.CurrentLeader(ctx, t.scene.View); now == successor {
			return nil
		}
		return cmp.Or(t.sendToVoters(ctx, change{membership.Transfer, successor}), errors.New(successor+" does not lead"))
	})
	return t.step("transfer-to-member", successor+" leads", err, "make the client's transfer-to-member hand over to member")
}

// tryRemoval removes the spare node, and compares what it does then with what the system declares.
// Unless it is thorough, it goes on after a wrong listing, because the run's faults can record that as a violation.
func (t *trial) tryRemoval(ctx context.Context, thorough bool) bool {
	var wrongListing error
	if !thorough && !t.stopsWhenRemoved() {
		t.setAside = func(violation error) { wrongListing = cmp.Or(wrongListing, violation) }
		defer func() { t.setAside = nil }()
	}
	bounded, cancel := context.WithTimeout(ctx, trialTime+2*t.failover)
	defer cancel()
	removed := func(c membership.Config) bool { return !c.Contains(t.spare) }
	err := t.request(bounded, change{membership.Remove, t.spare}, removed)
	if err != nil {
		t.report(TrialStep{"remove-member", cluster.SummarizeOutput(nemesis.ErrorText(err)), requestRemedy("remove-member")})
		return false
	}
	t.report(TrialStep{Name: "remove-member", Detail: t.spare + " is no member"})
	t.watchSpare(ctx, farewellTime, func(bool) bool { return false })
	if t.stopsWhenRemoved() {
		return t.checkFarewell() && t.tryRejoining(ctx)
	}
	result, detail := t.observeRemoval(ctx)
	result.WrongListing = nemesis.ErrorText(wrongListing)
	if t.learner != nil && ctx.Err() == nil {
		t.learner.LearnRemoval(result)
	}
	t.discards = result.Stops
	switch {
	case !result.Stops:
		t.report(TrialStep{Name: "rejoin", Detail: detail})
	case RemovalStops(t.Cluster):
		t.report(TrialStep{Name: "rejoin", Detail: detail + ", so coup empties the disk of a removed node"})
	default:
		t.report(TrialStep{"rejoin", detail, "if a removed node stops for good, set membership.removed_log to what it logs"})
		return false
	}
	return true
}

// observeRemoval tries to add the removed spare node again with its data, and describes the result. The removal
// explains a failure only if the node had already exited or closed before that attempt.
func (t *trial) observeRemoval(ctx context.Context) (result RemovalResult, detail string) {
	silent := !t.spareResponds(ctx)
	if _, exited := t.spareExit(); exited {
		return RemovalResult{Stops: true}, t.spare + " exited when it was removed"
	}
	detail, err := t.rejoin(ctx, "its data")
	if _, exited := t.spareExit(); exited {
		err = errors.New("it exited")
	}
	if err == nil {
		return RemovalResult{}, detail
	}
	if silent && !t.spareResponds(ctx) {
		return RemovalResult{Stops: true}, t.spare + " closed when it was removed"
	}
	detail = fmt.Sprintf("%s kept running after its removal, but did not rejoin with its data (%s)", t.spare,
		cluster.SummarizeOutput(nemesis.ErrorText(err)))
	return RemovalResult{Stops: true, FailedRejoin: detail}, detail
}

func (t *trial) spareResponds(ctx context.Context) bool {
	_, err := t.scene.Status(ctx, t.spare)
	return err == nil
}

// checkFarewell reports whether the spare node, if it has exited, has logged what the system declares.
func (t *trial) checkFarewell() bool {
	log, exited := t.spareExit()
	words := t.software.Farewell()
	if !exited || words == cluster.AnyExit || strings.Contains(strings.Join(log, "\n"), words) {
		return true
	}
	t.report(TrialStep{"removed_log", fmt.Sprintf("%s exited without logging %q", t.spare, words),
		fmt.Sprintf("set membership.removed_log to a part of its last lines, such as %.100q", log[max(0, len(log)-1):])})
	return false
}

// tryRejoining adds the spare node again with an empty disk.
func (t *trial) tryRejoining(ctx context.Context) bool {
	t.started = false
	err := t.recoverCluster(ctx)
	var detail string
	if t.allowExit(t.spare); err == nil {
		detail, err = t.rejoin(ctx, "an empty disk")
	}
	return t.step("rejoin", detail, err,
		"make the client's add-member accept a former member; its field wiped can give the node a new identity")
}

// discardSpare kills the spare node before it removes it, because a broken one may keep the members from agreeing.
func (t *trial) discardSpare(ctx context.Context) error {
	if _, exited := t.spareExit(); !exited {
		_ = t.Cluster.(cluster.Killer).Kill(ctx, t.spare) // wipe tries again
	}
	err := t.ProveWithin(ctx, trialTime+2*t.failover, func(ctx context.Context) error {
		for _, node := range slices.Concat(nemesis.Without(t.scene.View.Leaders(ctx), t.spare), t.original) {
			if listing, err := t.list(ctx, node); err == nil && !listing.Listed.Contains(t.spare) {
				return nil
			} else if err == nil {
				break
			}
		}
		// Some systems list nothing while an addition is pending.
		return cmp.Or(t.sendToVoters(ctx, change{membership.Remove, t.spare}), errors.New("no listing confirms it"))
	})
	if err != nil {
		return fmt.Errorf("%s could not be removed: %w", t.spare, err)
	}
	t.movable = nil
	return t.wipe(ctx, t.spare)
}
