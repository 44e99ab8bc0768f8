package runner

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
)

const (
	stepTrial = "try a membership change"
	// trialBound is far above the sum of the limits of a trial's steps.
	trialBound = 10 * time.Minute
)

const noteRemovalStops = "A removed node exits or does not rejoin with its data, so coup emptied its disk, and never " +
	"removed the leader. If it should rejoin, set membership.removed_log = \"\"."

const hintFailedRejoin = "If it should rejoin, this is a bug. If a removed node stops for good, set " +
	"membership.removed_log to what it logs."

const hintWrongListing = "If the client returns only once a change is committed, this is a bug."

const waiveMembership = "delete the table `[membership]` from the system file"

// tryMembership tries the membership requests, and finds out what a removed node does. If they do not work, the run
// goes on without its faults, and cannot pass. tryMembership reports whether the run has anything left to do.
func (r *running) tryMembership(l *loop) bool {
	thorough := r.OnTrialStep != nil && reconfig.CanTryMembership(r.cluster) == nil
	if r.info.Check.Continued || !thorough && !catalogue.NeedsTrial(r.cluster, r.Faults) {
		return true
	}
	begun := l.begin(stepTrial)
	r.images.tried = begun
	steps, err := l.runTrial(thorough)
	if len(steps) == 0 || l.interrupted || l.ended {
		return false
	}
	for _, step := range steps {
		if thorough {
			r.OnTrialStep(step)
		}
	}
	last := steps[len(steps)-1]
	diagnosis := fmt.Sprintf("%s failed without a fault (%s): %s.", last.Name, last.Detail, last.Remedy)
	switch {
	case last.Remedy != "":
		l.failed(stepTrial, diagnosis, begun)
		r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun,
			Text:   "Membership was not tested, because " + diagnosis,
			Waiver: waiveMembership})
		r.brokenMembership = true
	case err == nil:
		l.done(stepTrial, last.Detail, begun)
	}
	if err != nil {
		l.problem("After a trial of the membership requests, %v.", err)
		return false
	}
	r.reportRemoval()
	faults := r.playableFaults(l.options)
	l.injector.replan(faults)
	return len(faults) > 0 || len(r.Faults) == 0
}

// runTrial calls reconfig.TryMembership while the loop polls the nodes.
func (l *loop) runTrial(thorough bool) (steps []reconfig.TrialStep, err error) {
	defer l.start.pause()()
	var found []reconfig.TrialStep
	over := false
	stop, cancel := context.WithTimeout(context.Background(), trialBound)
	defer cancel()
	l.world.Inject(nemesis.ClassMembership, func(ctx context.Context, c cluster.Cluster, world nemesis.View) error {
		ctx, cancel := context.WithCancel(l.injector.discarded.Attach(ctx))
		defer cancel()
		defer context.AfterFunc(stop, cancel)()
		view := newLaneView(world, c, "", l.injector.claims, nemesis.Fault{}, nemesis.Planned{})
		return reconfig.TryMembership(ctx, c, view, thorough, func(s reconfig.TrialStep) { found = append(found, s) })
	}, func(i Injected) { steps, err, over = found, i.Err, true })
	for !over && !l.ended {
		if l.step(l.world.Now() + pollInterval); l.interrupted {
			cancel()
		}
	}
	// Clients must not be sent to the spare node, which the latest round of polls may still have.
	for polled := l.world.Now(); over && !l.broken() && (l.poller.began <= polled || l.poller.pending); {
		l.step(l.world.Now() + pollInterval)
	}
	return steps, err
}

// playableFaults returns the faults as the schedule gets them, without those that a trial has ruled out.
func (r *running) playableFaults(o Options) []nemesis.Fault {
	if reconfig.RemovalStops(r.cluster) {
		r.info.Scope.Note(noteRemovalStops)
	}
	faults := slices.DeleteFunc(slices.Clone(r.Faults), func(f nemesis.Fault) bool {
		broken := r.brokenMembership && changesMembers(f)
		return o.Schedule == nil && (broken || reconfig.RuledOut(f, r.cluster))
	})
	if len(faults) < len(r.Faults) {
		r.info.Plan = o.Spec(faults).Requirements()
	}
	return o.scriptsOn(r.cluster, r.crash.covered(faults), systems.Faults(r.System))
}

func changesMembers(f nemesis.Fault) bool { return f.Class == nemesis.ClassMembership }

// reportRemoval records what follows from the behavior of removed nodes, even if the trial of another cluster found it:
// a rejoin that failed without an explanation, a wrong listing, and the faults that are ruled out.
func (r *running) reportRemoval() {
	if failure := reconfig.LearnedRemoval(r.cluster).FailedRejoin; failure != "" {
		r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun,
			Doubt: doubt.FailedRejoin, Text: "Without any fault, " + failure + ".", Hint: hintFailedRejoin})
	}
	if wrong := reconfig.LearnedRemoval(r.cluster).WrongListing; wrong != "" {
		r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun,
			Text: "In a trial of remove-member without any fault, " + wrong + ".", Hint: hintWrongListing,
			Waiver: waiveMembership})
	}
	testsMembership := slices.ContainsFunc(r.Faults,
		func(f nemesis.Fault) bool { return changesMembers(f) && !reconfig.RuledOut(f, r.cluster) })
	for _, f := range r.Faults {
		if !reconfig.RuledOut(f, r.cluster) {
			continue
		}
		omitted := catalogue.LeftOut{Fault: f, Reason: f.Check(r.cluster), Waiver: "omit `" + f.Name + "` from `--faults`"}
		record.AddSkipped(&r.info.Scope, skippedFault(omitted))
		if !testsMembership || slices.Contains(r.Options.Named, f.Name) || slices.Contains(r.Options.Required, f.Name) {
			r.info.Findings = append(r.info.Findings, untestedFault(omitted))
		}
	}
}
