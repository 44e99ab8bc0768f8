package nemesis

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// A State describes the situation in which a recorded fault came and went, in terms that do not depend on the speed of
// the machine. A write is an operation that changed data and succeeded.
type State struct {
	// Target is RoleLeader or RoleFollower if the fault hit one node, and the leader was known.
	Target string `json:"target,omitempty"`

	// WritesBefore counts the writes since the previous fault was healed. Only the first fault of an episode waits for
	// them.
	WritesBefore int `json:"writes_before,omitempty"`
	// Served means that the nodes hit by the fault that this one followed had served a request again.
	Served bool `json:"served,omitempty"`
	// Delay is the time from then, or else from the healing of the previous fault, to the injection.
	Delay time.Duration `json:"delay_ns,omitempty"`

	Held   time.Duration `json:"held_ns,omitempty"` // how long it was active
	Writes int           `json:"writes,omitempty"`  // in that time
	Tail   time.Duration `json:"tail_ns,omitempty"` // the part of Held after the last write

	// Linger is how long clients get to reveal the damage after the fault is healed, before a new episode may repair it.
	Linger time.Duration `json:"linger_ns,omitempty"`
	// Seek is how long to keep trying to reach a recorded crash point. 0 means as long as for a point that a user names.
	Seek time.Duration `json:"seek_ns,omitempty"`
}

// Again returns another round of recorded faults, with IDs from firstID on. Even rounds repeat the recorded random
// choices, which matters if one of them caused a failure. Odd rounds make new ones, which matters if the cause was a
// race that those choices seldom hit.
func Again(faults []Planned, firstID, round int) []Planned {
	again := slices.Clone(faults)
	for i, p := range faults {
		next := &again[i]
		next.ID, next.Follows, next.Like = firstID+i, 0, 0
		if i > 0 && p.Follows == faults[i-1].ID {
			next.Follows = next.ID - 1
		}
		if round%2 == 0 {
			next.Like = p.Choices()
		}
		if p.State != nil {
			state := *p.State
			state.WritesBefore, next.State = 0, &state
		}
	}
	return again
}

// Choices returns the number that determines the entry's random choices, together with its Seed.
func (p Planned) Choices() int { return cmp.Or(p.Like, p.ID) }

// AimedAt returns the fault with a preference for RoleLeader or RoleFollower; see [Scene.Prefer]. One of the
// [MinorityPartitions] also takes the nodes to cut off, such as n1+n4. Anything else leaves the fault unchanged.
func (f Fault) AimedAt(role string) Fault {
	if side := ParseNodeList(role); side != nil && slices.Contains(MinorityPartitions(len(side)), f.Name) {
		f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
			if f.Role.Is == RoleFollower && slices.Contains(side, s.Leader) {
				side = AFollower(s)
			}
			return CutLinks(ctx, s.Cluster, side, Between(side, Without(IDs(s.Cluster), side...)))
		}
	}
	if do := f.Do; role == RoleLeader || role == RoleFollower {
		f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
			s.Prefer = role
			return do(ctx, s)
		}
	}
	return f
}

// Preferred returns the candidates with those of the preferred role first, and otherwise in the same order.
func (s *Scene) Preferred(candidates []string) []string {
	switch {
	case !slices.Contains(candidates, s.Leader):
	case s.Prefer == RoleLeader:
		return append([]string{s.Leader}, Without(candidates, s.Leader)...)
	case s.Prefer == RoleFollower:
		return append(Without(candidates, s.Leader), s.Leader)
	}
	return candidates
}
