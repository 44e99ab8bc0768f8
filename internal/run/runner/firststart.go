package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/internal/judge/exits"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
	"coup/nemesis/primitive"
)

const (
	// The search spends an eighth of the duration on first starts, but only in a run that is simulated or lasts at least
	// schedule.LongRun. It spends a quarter if the run has no other fault and no crash images.
	firstStartShare     = 8
	soleFirstStartShare = 4
	// earlyFirstStarts replaces that time in a default run, whose workload must not wait, if the crash images or an
	// additional cluster go on with the search.
	earlyFirstStarts = 2 * time.Second
	// namedFirstStarts is how many times a named crash point is hit. firstStartMisses is how many consecutive starts
	// may reach no crash point before the search stops.
	namedFirstStarts = 3
	firstStartMisses = 3
	// firstStartFailures is how many starts that the cluster does not survive end the search.
	firstStartFailures = 3
)

// splitFirstStart moves the faults and schedule entries that act before the workload from s into the result.
func (s *Setup) splitFirstStart() (c crashPoints) {
	if !slices.ContainsFunc(s.Faults, crashfault.Uses) {
		return c
	}
	replay := slices.ContainsFunc(s.Options.Schedule, func(p nemesis.Planned) bool { return p.CrashHits != nil })
	long := s.Options.Duration >= schedule.LongRun && (!s.Team.Additional || s.Team.Claim("first start")) ||
		s.Options.Environment == simulatedEnvironment
	s.Options.Schedule = slices.DeleteFunc(slices.Clone(s.Options.Schedule), func(p nemesis.Planned) bool {
		early := p.CrashHits != nil && p.CrashHits.Install.AtFirstStart()
		if early {
			c.replayed = append(c.replayed, p)
		}
		return early
	})
	s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f nemesis.Fault) bool {
		acts, only := crashfault.HitsFirstStart(f)
		isOf := func(p nemesis.Planned) bool { return p.Fault == f.Name }
		if replay {
			acts = slices.ContainsFunc(c.replayed, isOf)
			only = only || acts && !slices.ContainsFunc(s.Options.Schedule, isOf)
		}
		if only || acts && (replay || long) {
			c.firstStart = append(c.firstStart, f)
		}
		if only {
			s.Options.Schedule = slices.DeleteFunc(s.Options.Schedule, isOf)
		}
		return only
	})
	return c
}

// firstStarts repeats the first start of a cluster. This is the first phase of a run. The loop does not poll the
// nodes meanwhile, so that no observation of a discarded cluster is recorded.
type firstStarts struct {
	*running
	world   *realtime
	scene   nemesis.Scene
	crashed []string // the targets of the latest round
}

// crashFirstStarts runs the faults that act during the first start, and leaves a healthy cluster that no client has
// used yet. It returns false if it cannot provide such a cluster, or if the run must stop at a failure.
func (r *running) crashFirstStarts(ctx context.Context, world *realtime, l *loop) bool {
	l.lastID = schedule.LastID(r.Options.Spec(r.Faults).Plan())
	s := &firstStarts{running: r, world: world, scene: nemesis.Scene{Cluster: r.cluster, View: world}}
	if l.showingHint(func() error { return primitive.AwaitCluster(ctx, &s.scene, 0) }) != nil {
		if len(r.crash.firstStart) > 0 {
			s.fail(record.Inconclusive, "The first start was not tested, because the cluster did not form by itself in time.")
		}
		return true // the loop explains what is wrong
	}
	_ = crashfault.CollectPoints(ctx, r.cluster, r.crash.coverage, crashpoint.FirstStart) // faults report a failure
	defer r.images.repeatFirstStart(world.Now())()
	for _, f := range r.crash.covered(r.crash.firstStart) {
		_, only := crashfault.HitsFirstStart(f)
		err := crashfault.CanRepeatFirstStart(f, r.cluster)
		if err == nil && r.Options.ActionLog {
			err = errors.New("an action log cannot span several clusters")
		}
		switch {
		case err != nil && (only || r.crash.replayed != nil):
			s.fail(record.Inconclusive, "%s could not act during the first start: %v.", f.Name, err)
		case err != nil:
			r.noteCrashPoints("The crash points of the first start were not searched: %v.", err)
		case !s.run(ctx, f):
			return false
		}
	}
	return true
}

func (s *firstStarts) fail(verdict record.Verdict, format string, args ...any) {
	s.info.Findings = append(s.info.Findings, record.Reason{Verdict: verdict, Checker: checker.NameCrashPoints,
		Text: fmt.Sprintf(format, args...)})
}

// next returns the schedule entry for a fault's next round. ok is false if no more rounds are needed.
func (s *firstStarts) next(f nemesis.Fault, hits int, spent time.Duration) (p nemesis.Planned, ok bool) {
	if s.crash.replayed != nil {
		own := slices.DeleteFunc(slices.Clone(s.crash.replayed), func(p nemesis.Planned) bool { return p.Fault != f.Name })
		if hits == len(own) {
			return p, false
		}
		return own[hits], true
	}
	p = nemesis.Planned{ID: s.loop.lastID + 1, Seed: s.Options.Seed, Fault: f.Name}
	if crashfault.PatternOf(f) != "" {
		return p, hits < namedFirstStarts
	}
	if _, only := crashfault.HitsFirstStart(f); only {
		return p, spent < s.Options.Duration
	}
	if len(s.Faults) == 1 && !s.hasImages() {
		return p, spent < s.Options.Duration/soleFirstStartShare
	}
	if s.Options.EarlyFaults && !s.Team.Additional && (s.hasImages() || s.Team.Claim != nil) {
		return p, spent < earlyFirstStarts
	}
	return p, spent < s.Options.Duration/firstStartShare
}

// run performs all rounds of one fault. A named crash point stops at the first round that the cluster does not survive.
// The search continues, since one bug would otherwise hide all later points.
func (s *firstStarts) run(ctx context.Context, f nemesis.Fault) (healthy bool) {
	const step = StepFirstStart
	begun := s.world.Now()
	s.Observer.Step(Step{Name: step, State: StepBegan})
	defer s.expectExits("")
	s.loop.start.crashing()
	defer s.loop.endFirstStart()
	hits, misses, failures, mostFailures := 0, 0, 0, firstStartFailures
	if crashfault.PatternOf(f) != "" || s.Options.Reproduce {
		mostFailures = 1
	}
	var skipped string
	for healthy = true; healthy && failures < mostFailures && misses < firstStartMisses && ctx.Err() == nil; {
		planned, ok := s.next(f, hits, s.world.Now()-begun)
		if !ok {
			break
		}
		s.expectExits(cluster.AnyExit) // a node that keeps exiting fails the round, and not the whole run
		if !s.reconnect() {            // the round empties the disks
			return false
		}
		start, stalled := s.world.Now(), s.world.Stalled()
		var last []*nemesis.CrashPoint
		if last, skipped = s.round(ctx, f, planned); len(last) == 0 {
			// The round may have emptied the disks once more, or not at all. Only a new cluster fits a new connection.
			if misses++; !s.startFromScratch(ctx) {
				return ctx.Err() != nil
			}
		} else {
			hits, misses = hits+1, 0
		}
		failure := primitive.AwaitCluster(ctx, &s.scene, exits.MaxStarts)
		incident := record.Incident{Kind: record.IncidentNotFormed, Since: start, At: s.world.Now(),
			Stalled: s.world.Stalled() - stalled, Nodes: s.crashed}
		s.loop.handleExits(nil)
		s.loop.searchLogs()
		_ = crashfault.CollectPoints(ctx, s.cluster, s.crash.coverage, crashpoint.FirstStart)
		if failure != nil && ctx.Err() == nil {
			incident.Detail = strings.ReplaceAll(failure.Error(), "\n", "; ")
			failures, healthy = failures+1, s.explain(ctx, incident, last)
		}
	}
	_, only := crashfault.HitsFirstStart(f)
	state := StepDone
	switch {
	case failures > 0:
		state = StepFailed
	case ctx.Err() != nil:
	case hits == 0 && only || misses == firstStartMisses && s.crash.replayed != nil:
		s.fail(record.Inconclusive, "%s never happened: %s.", f.Name, skipped)
	}
	s.Observer.Step(Step{Name: step, Detail: format.Of(hits, "start"), State: state, Took: s.world.Now() - begun})
	reproduced := failures > 0 && s.Options.Reproduce && len(s.Options.Schedule) == 0 // the workload would add nothing
	return healthy && !reproduced
}

// expectExits calls ExpectExit for all nodes, which also forgets their earlier exits.
func (s *firstStarts) expectExits(words string) {
	for _, node := range names(s.cluster) {
		s.cluster.(cluster.ExitExplainer).ExpectExit(node, words)
	}
}

// round starts the cluster from scratch, crashes a node at a crash point and restarts it. It returns the crash points
// that were hit, or the reason why none was.
func (s *firstStarts) round(ctx context.Context, f nemesis.Fault, p nemesis.Planned) (hits []*nemesis.CrashPoint,
	skipped string) {
	scene := s.scene
	scene.Rand, s.loop.lastID = targetChoices(p), max(s.loop.lastID, p.ID)
	record := func(phase nemesis.Phase, start time.Duration, outcome nemesis.Outcome) {
		e := nemesis.Event{ID: p.ID, Fault: f.Name, Seed: &p.Seed, Phase: phase, Start: start, End: s.world.Now(),
			FirstStart: true, Like: p.Like, Outcome: outcome}
		hits = append(hits, outcome.CrashPoint.Hits()...)
		s.loop.recordFault(e)
	}
	start := s.world.Now()
	installed, outcome := crashfault.HitFirstStart(ctx, catalogue.AsRecorded(f, p), &scene)
	if s.crashed = outcome.Targets; installed != nil {
		record(nemesis.Install, start, outcome)
		start = s.world.Now()
		journal := nemesis.NewJournal(s.world.Now) // for the crashes during the recovery
		healed := installed.Heal(journal.Attach(ctx))
		healed.Journal = journal.Rest(nemesis.Event{}, nemesis.Event{})
		record(nemesis.Heal, start, healed)
	}
	return hits, outcome.Reason
}

// startFromScratch forms a new cluster on empty disks, with a new connection. It reports whether that worked.
func (s *firstStarts) startFromScratch(ctx context.Context) bool {
	if !s.reconnect() {
		return false
	}
	err := primitive.StartFromScratch(ctx, &s.scene)
	if err != nil && ctx.Err() == nil {
		s.problem("The cluster could not be started again on empty disks: %v. Use --faults %s=running to omit the "+
			"first start.", err, crashfault.SearchName)
	}
	return err == nil
}

// explain records a cluster that did not form. That counts only if the cluster does form without a crash; that restart
// also lets the run continue past the bug. It returns whether the run continues, on a healthy cluster.
func (s *firstStarts) explain(ctx context.Context, incident record.Incident, hits []*nemesis.CrashPoint) bool {
	for _, hit := range hits {
		alone := *hit
		alone.Trigger = crashpoint.FirstStart // a later hit was triggered by a restart, but on files of the first start
		incident.Hits = append(incident.Hits, record.CrashHit{Node: hit.Node, Point: hit.Hit.Point, At: incident.Since,
			Repeat: format.Quote(crashfault.Spell(&alone))})
	}
	round := slices.DeleteFunc(slices.Clone(s.loop.exits.incidents),
		func(i record.Incident) bool { return i.Exit == nil || i.At < incident.Since })
	found := s.loop.exits.rules.Judge(record.Evidence{Incidents: append(round, incident)}).Reasons[0]
	for _, node := range names(s.cluster) {
		if slices.ContainsFunc(round, func(i record.Incident) bool { return i.Node == node }) ||
			slices.ContainsFunc(hits, func(c *nemesis.CrashPoint) bool { return c.Node == node }) {
			s.keepStartData(ctx, node, found, true)
		}
	}
	if !s.startFromScratch(ctx) {
		return ctx.Err() != nil // the loop reports the interrupt
	}
	s.loop.recordIncident(incident)
	s.running.announce(found)
	// A replay may be looking for a failure of the workload.
	if found.Verdict != record.Inconclusive && s.Options.StopAtViolation && !s.Options.Reproduce {
		s.loop.live.report("the cluster did not survive a crash in its first start")
	}
	return !s.loop.live.stopped()
}
