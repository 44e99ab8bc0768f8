package schedule

import (
	"slices"
	"time"

	"coup/nemesis"
)

// recipe takes the steps of a recipe in order, however long each of them takes. The run's duration is only a limit.
type recipe struct {
	*fixed
	hold, rest time.Duration // see nemesis.Recipe
}

func newRecipe(spec Spec, run Run, r nemesis.Recipe) recipe {
	spec.Overtime = 0 // a step is neither extended nor repeated
	return recipe{newFixed(spec, run, &Lane{plan: slices.Clone(spec.Plan())}), r.Hold, r.Rest}
}

// Retry implements Schedule. No step is skipped.
func (r recipe) Retry(l *Lane, since, now time.Duration) bool {
	r.fixed.Retry(l, since, now)
	return true
}

// Injected implements Schedule.
func (r recipe) Injected(l *Lane, e nemesis.Event, _ time.Duration) {
	l.advance()
	l.current.HealAt, l.retryAt = e.End-r.start+r.hold, e.End+r.rest
}

// Healed implements Schedule.
func (r recipe) Healed(l *Lane, _, heal nemesis.Event) { l.retryAt = heal.End + r.rest }

// Over implements Schedule. A recipe ends after the rest that follows its last step.
func (r recipe) Over(now time.Duration, expired bool) bool {
	l := r.lanes[0]
	return expired || l.Idle() && l.exhausted() && now >= l.retryAt
}
