package runner

import (
	"fmt"
	"slices"

	"coup/nemesis"
)

// turns draws the kinds of fault of one window after the other, as many as there is room for. They follow from the
// soak's seed alone, so that a soak that goes on does the same windows.
type turns struct {
	soak  Soak
	drawn int            // windows
	had   map[string]int // by kind, how many of these had it
}

// next draws those of the next window. The kinds that came least have the first turn, so that each comes sooner or
// later.
func (t *turns) next() []nemesis.Fault {
	t.drawn++
	if t.soak.Options.Adaptive {
		return t.soak.Faults
	}
	o := t.soak.Options
	o.Duration, o.Seed = t.soak.Window, t.soak.seed(t.drawn)
	come, _ := o.dropFaults(t.soak.Faults, func(f nemesis.Fault) int {
		first := turn(f, func(f nemesis.Fault) bool { return slices.Contains(t.soak.Always, f.Name) })
		if first < 2 {
			return first
		}
		return first + t.had[f.Name]
	}, true)
	if t.had == nil {
		t.had = map[string]int{}
	}
	for _, f := range come {
		t.had[f.Name]++
	}
	return come
}

// of draws those of a window, which is no earlier than any before.
func (t *turns) of(window int) (come []nemesis.Fault) {
	for t.drawn < window {
		come = t.next()
	}
	return come
}

// seed is that of a window.
func (s Soak) seed(window int) uint64 {
	return stream(s.Options.Seed, fmt.Sprint("window ", window)).Uint64()
}

// LeftOut are the kinds of fault for which the soak is too short. A quarter of it is for healing and checks.
func (s Soak) LeftOut() (left []nemesis.LeftOut) {
	if s.Options.Adaptive {
		return nil
	}
	t := turns{soak: s}
	t.of(max(1, int(s.Options.Duration*3/4/s.Window)))
	for _, f := range s.Faults {
		if t.had[f.Name] == 0 {
			left = append(left, nemesis.LeftOut{Fault: f, Reason: errNoTime})
		}
	}
	return left
}
