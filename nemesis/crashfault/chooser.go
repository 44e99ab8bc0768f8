package crashfault

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis"
)

// A chooser decides at which points one injection acts. The injection does the rest, in the same way for all of them.
type pointChooser interface {
	// attempt returns an attempt that uses one of the triggers. The first is try 0, and others follow only while the
	// wanted point has not been reached.
	attempt(triggers []crashpoint.Trigger, try int) crashpoint.Attempt
	// wanted returns the pattern or point that the injection must reach, or "" if any will do.
	wanted() string
	// inRecovery returns the next attempt to make while the node recovers, if there is to be one.
	inRecovery(recovery) (a crashpoint.Attempt, ok bool)
	// scope returns the nodes that a hit affects. The first hit has the number 0, and those during the recovery follow.
	scope(hit *crashpoint.Hit, number int) crashpoint.Scope
}

// A recovery describes the restarts of a node so far.
type recovery struct {
	trigger     crashpoint.Trigger // describes the next restart
	hits        []*nemesis.CrashPoint
	spent       time.Duration // on those hits
	subjectDown bool          // false if a sweep has hit only other nodes
}

func newPointChooser(c Config, rng crashpoint.Rand) pointChooser {
	switch {
	case c.Pattern != "":
		return namedPoint{c}
	case c.Repeat != nil:
		return replayed{c.Repeat}
	case c.Action == "stall": // stallAnyCall makes the attempts
		return namedPoint{c}
	}
	return &pointSearch{coverage: c.Coverage, rng: rng, sweeps: c.During == nil}
}

// named acts once, at a point that the user has named.
type namedPoint struct{ Config }

func (n namedPoint) attempt(triggers []crashpoint.Trigger, try int) (a crashpoint.Attempt) {
	mode := map[string]crashpoint.Mode{"kill": cmp.Or(n.Mode, crashpoint.After), "fail": crashpoint.Fail,
		"stall": crashpoint.Stall}
	a.Plan = crashpoint.Plan{Pattern: n.Pattern, PatternMode: cmp.Or(mode[n.Action], crashpoint.Hold)}
	a.Trigger = n.Coverage.TriggerFor(n.Pattern, triggers)
	if a.Trigger == "" || try%2 == 1 {
		a.Trigger = n.Coverage.LeastUsed(triggers)
	}
	if try == 0 && n.Repeat != nil && slices.Contains(triggers, n.Repeat.Install.Trigger) {
		a.Trigger = n.Repeat.Install.Trigger
	}
	return a
}

func (n namedPoint) wanted() string { return n.Pattern }

func (namedPoint) inRecovery(recovery) (a crashpoint.Attempt, ok bool) { return a, false }

func (n namedPoint) scope(*crashpoint.Hit, int) crashpoint.Scope { return n.Scope }

// replayed repeats the hits that the search has recorded.
type replayed struct{ *nemesis.CrashHits }

func (r replayed) attempt(triggers []crashpoint.Trigger, try int) crashpoint.Attempt {
	a := repeatAttempt(r.Install)
	if !slices.Contains(triggers, a.Trigger) { // it was recorded in another environment
		a.Trigger = triggers[try%len(triggers)]
	}
	return a
}

func (r replayed) wanted() string {
	if r.Install.Hit == nil {
		return ""
	}
	return r.Install.Hit.Point
}

func (r replayed) inRecovery(now recovery) (a crashpoint.Attempt, ok bool) {
	if left := r.Recovery.Chain()[len(now.hits):]; len(left) > 0 {
		return repeatAttempt(left[0]), true
	}
	return a, false
}

func (r replayed) scope(_ *crashpoint.Hit, number int) crashpoint.Scope {
	if number == 0 {
		return r.Install.Scope
	}
	return r.Recovery.Chain()[number-1].Scope
}

func repeatAttempt(recorded *nemesis.CrashPoint) crashpoint.Attempt {
	a := crashpoint.Attempt{Trigger: recorded.Trigger, Long: recorded.Long, Everywhere: recorded.Everywhere}
	a.Plan.Points = map[string]crashpoint.Mode{}
	for _, c := range recorded.AttemptHits() {
		a.Plan.Points[c.Hit.Point] = c.Hit.Mode
	}
	return a
}

const (
	// maxRecoveryHits and recoveryHitTime limit the hits that follow each other while a node recovers. Each is much
	// cheaper than a new trigger, but the cluster gets no chance to show the damage until they end.
	maxRecoveryHits = 4
	recoveryHitTime = 2 * time.Second
	// maxUrgentHits is how many further hits may follow at urgent points; see crashpoint.Coverage.ChooseUrgent.
	maxUrgentHits = 2
	// maxSweepHits and sweepHitTime replace these limits in a long search; see crashpoint.Coverage.ChooseSweep.
	maxSweepHits = 24
	sweepHitTime = time.Minute
)

// search lets the coverage choose.
type pointSearch struct {
	coverage    *crashpoint.Coverage
	rng         crashpoint.Rand
	sweeps      bool // false within maintenance, which would lose its share of the time to a sweep
	urgentTries int  // attempts during recovery that armed only urgent points
}

func (s *pointSearch) attempt(triggers []crashpoint.Trigger, _ int) crashpoint.Attempt {
	return s.coverage.Choose(triggers, s.rng)
}

func (*pointSearch) wanted() string { return "" }

func (s *pointSearch) inRecovery(now recovery) (a crashpoint.Attempt, ok bool) {
	hits := len(now.hits)
	if hits < maxRecoveryHits && now.spent <= recoveryHitTime && now.subjectDown {
		a = s.coverage.Choose([]crashpoint.Trigger{now.trigger}, s.rng)
		// A failed call would have to be recorded with the installation, because it excuses later crashes.
		maps.DeleteFunc(a.Plan.Points, func(_ string, m crashpoint.Mode) bool { return m == crashpoint.Fail })
		for _, earlier := range now.hits { // the node must get past these to reach the rest of its recovery
			class := s.coverage.ClassOf(earlier.Hit.Point)
			delete(a.Plan.Points, class)
			a.Expected = nemesis.Without(a.Expected, class)
		}
		return a, true
	}
	if a, ok = s.coverage.ChooseSweep(now.trigger); ok && s.sweeps && hits < maxSweepHits &&
		now.spent <= sweepHitTime {
		return a, true
	}
	if s.urgentTries >= maxUrgentHits && hits >= maxRecoveryHits+maxUrgentHits {
		return a, false
	}
	s.urgentTries++
	a = s.coverage.ChooseUrgent(now.trigger)
	return a, len(a.Plan.Points) > 0
}

func (s *pointSearch) scope(hit *crashpoint.Hit, _ int) crashpoint.Scope {
	return s.coverage.Next(hit.Point).Scope
}
