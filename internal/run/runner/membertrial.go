package runner

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
)

const (
	stepTrial = "try a membership change"
	// trialBound is far above the sum of the limits of a trial's steps.
	trialBound = 10 * time.Minute
)

const noteRemovalStops = "A removed node exits or does not rejoin with its data, so coup emptied its disk, and never " +
	"removed the leader. If it should rejoin, set membership.removed_log = \"\"."

// tryMembership tries the membership requests, and finds out what a removed node does. If they do not work, the run
// goes on without its faults, and cannot pass. tryMembership reports whether the run has anything left to do.
func (r *running) tryMembership(l *loop) bool {
	thorough := r.OnTrialStep != nil && nemesis.CanTryMembership(r.cluster) == nil
	if r.info.Check.Continued || !thorough && !nemesis.NeedsTrial(r.cluster, r.Faults) {
		return true
	}
	begun := l.begin(stepTrial)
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
			Text: "Membership was not tested, because " + diagnosis})
		r.brokenMembership = true
	case err == nil:
		l.done(stepTrial, last.Detail, begun)
	}
	if err != nil {
		l.problem("After a trial of the membership requests, %v.", err)
		return false
	}
	faults := r.playableFaults(l.options)
	l.injector.replan(faults)
	return len(faults) > 0 || len(r.Faults) == 0
}

// runTrial calls nemesis.TryMembership while the loop polls the nodes.
func (l *loop) runTrial(thorough bool) (steps []nemesis.TrialStep, err error) {
	defer l.start.pause()()
	var found []nemesis.TrialStep
	over := false
	stop, cancel := context.WithTimeout(context.Background(), trialBound)
	defer cancel()
	l.world.Inject(nemesis.ClassMembership, func(ctx context.Context, c cluster.Cluster, world nemesis.View) error {
		ctx, cancel := context.WithCancel(l.injector.discarded.Attach(ctx))
		defer cancel()
		defer context.AfterFunc(stop, cancel)()
		view := newLaneView(world, c, "", l.injector.claims, nemesis.Fault{}, nemesis.Planned{})
		return nemesis.TryMembership(ctx, c, view, thorough, func(s nemesis.TrialStep) { found = append(found, s) })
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
	if nemesis.RemovalStops(r.cluster) {
		r.info.Scope.Note(noteRemovalStops)
	}
	faults := slices.DeleteFunc(slices.Clone(r.Faults), func(f nemesis.Fault) bool {
		broken := r.brokenMembership && f.Class == nemesis.ClassMembership
		return o.Schedule == nil && (broken || nemesis.RuledOut(f, r.cluster))
	})
	if len(faults) < len(r.Faults) {
		r.info.Plan = o.Spec(faults).Requirements()
	}
	changesMembers := slices.ContainsFunc(faults, func(f nemesis.Fault) bool { return f.Class == nemesis.ClassMembership })
	for _, f := range r.Faults {
		needed := !changesMembers || slices.Contains(o.Required, f.Name)
		if needed && nemesis.RuledOut(f, r.cluster) {
			r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun,
				Text: fmt.Sprintf("%v, and these do not. Omit it from --faults.", f.Check(r.cluster))})
		}
	}
	return o.scriptsOn(r.cluster, r.crash.covered(faults), systems.Faults(r.System))
}
