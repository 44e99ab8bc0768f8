package replay

import (
	"slices"

	"coup/nemesis"
)

// addSimulatedCrash makes the crash of an image the last fault of the recording, as if it had been injected. It drops
// the faults that were not over by then.
func (r *Recording) addSimulatedCrash(crash []nemesis.Event) (err error) {
	over := map[int]bool{}
	for _, e := range r.events {
		over[e.ID] = e.End <= crash[0].Start && !crash[0].FirstStart
	}
	earlier := slices.DeleteFunc(slices.Clone(r.events), func(e nemesis.Event) bool { return !over[e.ID] })
	r.events = append(earlier, crash...)
	r.Options.Schedule, err = nemesis.Schedule(r.events, r.Info.Timeline.Load, r.Options.Duration)
	return err
}
