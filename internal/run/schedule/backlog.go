package schedule

import (
	"cmp"
	"slices"
	"time"

	"coup/internal/random"
	"coup/nemesis"
)

// A backlog holds the faults that earlier runs of the system have attempted less often than others, the rarest first.
// They come right after the required faults and the essentials, so that successive short runs cover all faults.
type backlog struct {
	faults []string
	turns  map[string]int
	yield  bool // the previous episode came from the backlog

	attempted map[string]int // 1 for each fault that this cluster has had
	reserved  time.Duration  // until when it precedes scripts; see reserveBacklogTime
}

// backlogTime is how long faults that the system has never had come before random scripts. The scripts of a slow system
// would otherwise fill every short run.
const backlogTime = 20 * time.Second

// reserveBacklogTime gives that time to the backlog once the essentials are tested.
func (a *adaptive) reserveBacklogTime(now time.Duration) {
	b := &a.backlog
	if b.reserved == 0 && b.hasUntried() && len(a.spec.Turns) > 0 && a.spec.RequiresEssentials() && !a.owes() {
		b.reserved = now + backlogTime
	}
}

func (b *backlog) hasUntried() bool { return len(b.faults) > 0 && b.turns[b.faults[0]] == 0 }

func (b *backlog) isUrgent(now time.Duration) bool { return now < b.reserved && b.hasUntried() }

// newBacklog returns the backlog of the strategies that a rotation plays. It is empty if there were no earlier runs.
func newBacklog(spec Spec, r *rotation) backlog {
	b, most := backlog{turns: spec.Turns}, 0
	operations, faults := map[string]int{}, spec.ByName()
	for _, f := range spec.Faults {
		if most = max(most, b.turns[f.Name]); f.Maintenance != "" {
			operations[f.Maintenance] += b.turns[f.Name]
		}
	}
	for _, f := range spec.Faults {
		if t, _ := r.find(f.Name); b.turns[f.Name] < most && slices.Contains(r.turns, t) {
			b.faults = append(b.faults, f.Name)
		}
	}
	b.faults = nemesis.Shuffled(b.faults, random.Stream(spec.Seed, "backlog"))
	// An operation that has never run matters more than another scenario for one that has.
	rank := func(name string) int {
		if operation := faults[name].Maintenance; operation != "" && operations[operation] == 0 {
			return -1
		}
		return b.turns[name]
	}
	slices.SortStableFunc(b.faults, func(x, y string) int { return cmp.Compare(rank(x), rank(y)) })
	return b
}

// next returns the fault that starts the next episode, or "" if the rotation should choose. Faults that the system has
// had before alternate with the rotation, whose opening finds most regressions.
func (b *backlog) next(r *rotation, left time.Duration) string {
	b.faults = slices.DeleteFunc(b.faults, func(fault string) bool {
		t, _ := r.find(fault)
		return t == nil || t.Length > left || !t.fits(left)
	})
	if len(b.faults) == 0 || b.yield && b.turns[b.faults[0]] > 0 {
		b.yield = false
		return ""
	}
	fault := b.faults[0]
	b.faults, b.yield = b.faults[1:], true
	return fault
}

// played removes a fault that the run has attempted.
func (b *backlog) played(fault string) {
	if b.attempted == nil {
		b.attempted = map[string]int{}
	}
	b.faults, b.attempted[fault] = nemesis.Without(b.faults, fault), 1
}

// rest returns the backlog of a soak's next window: the faults that no window has attempted. Each window has a new
// rotation, which would seldom get to those with a small share.
func (b *backlog) rest(spec Spec, r *rotation) backlog {
	spec.Turns = b.attempted
	next := newBacklog(spec, r)
	next.attempted = b.attempted
	return next
}
