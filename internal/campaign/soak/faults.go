package soak

import (
	"fmt"
	"slices"
	"time"

	"coup/internal/faultspec"
	"coup/internal/random"
	"coup/internal/run/plan"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// rotation chooses the fault types of successive windows, as many as fit into each. The choice depends only on the
// soak's seed, so a resumed soak runs the same windows.
type rotation struct {
	soak   Soak
	chosen int            // windows chosen so far
	had    map[string]int // by fault type, how many of those windows included it
}

// next chooses the faults of the next window. The least used types have priority, so that every type is eventually
// injected.
func (t *rotation) next() []nemesis.Fault {
	t.chosen++
	if t.soak.Options.Adaptive {
		return t.soak.Faults
	}
	o := t.soak.Options
	o.Duration, o.Seed = t.soak.Window, t.soak.seed(t.chosen)
	faults, _ := plan.DropFaults(o, t.soak.Faults, func(f nemesis.Fault) int {
		first := plan.Priority(f, func(f nemesis.Fault) bool { return slices.Contains(t.soak.Always, f.Name) })
		if first < 2 {
			return first
		}
		return first + t.had[f.Name]
	}, true)
	if t.had == nil {
		t.had = map[string]int{}
	}
	for _, f := range faults {
		t.had[f.Name]++
	}
	return faults
}

// of returns the faults of a window. Window numbers must increase from call to call.
func (t *rotation) of(window int) (faults []nemesis.Fault) {
	for t.chosen < window {
		faults = t.next()
	}
	return faults
}

// minAgingWindows is the length, in windows, from which a soak lets its processes age.
const minAgingWindows = 10

// faultsWhileAging returns the faults that end no process, if the soak is in its third quarter, and otherwise nil. A
// leak shows only in a process that lives for long.
func (s Soak) faultsWhileAging(tested time.Duration) []nemesis.Fault {
	if whole := s.Options.Duration; whole < minAgingWindows*s.Window || 4*tested/whole != 2 {
		return nil
	}
	return s.gentleFaults()
}

// gentleFaults returns the faults that end no process, or nil if the user has asked for restarts in every window.
func (s Soak) gentleFaults() (gentle []nemesis.Fault) {
	if !s.Options.Adaptive || s.Options.MaxReign > 0 {
		return nil
	}
	for _, f := range s.Faults {
		if keepsProcesses(f) {
			gentle = append(gentle, f)
		} else if slices.Contains(s.Always, f.Name) {
			return nil
		}
	}
	return gentle
}

func keepsProcesses(f nemesis.Fault) bool {
	process := f.Declared().Process
	return (process == faultspec.ProcessUntouched || process == faultspec.ProcessPaused) &&
		f.Class != nemesis.ClassMembership && !player.RecordsActions(f)
}

// seed returns a window's seed.
func (s Soak) seed(window int) uint64 {
	return random.Stream(s.Options.Seed, fmt.Sprint("window ", window)).Uint64()
}

// LeftOut returns the fault types for which the soak is too short. It assumes that healing and checking take a quarter
// of the time.
func (s Soak) LeftOut() (left []catalogue.LeftOut) {
	if s.Options.Adaptive {
		return nil
	}
	t := rotation{soak: s}
	t.of(max(1, int(s.Options.Duration*3/4/s.Window)))
	for _, f := range s.Faults {
		if t.had[f.Name] == 0 {
			left = append(left, catalogue.LeftOut{Fault: f, Reason: plan.ErrNoTime})
		}
	}
	return left
}
