package progress

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
)

// minStall is the shortest stall that a run reports.
const minStall = 2 * time.Second

// OftenStalled reports whether coup lost so much of a run that subtracting its stalls from a delay could hide a real
// outage. Such a run passes only if it also meets every limit on the wall clock. Its successes count as usual.
func OftenStalled(e record.Evidence) bool {
	whole := record.Span{To: e.Timeline.End}
	return e.Stalled(whole) >= minStall && record.StallExcuse(e, whole) != ""
}

// undecided returns the sentence for a delay that is within its limit only if the stalls of a run are subtracted.
func undecided(e record.Evidence, delay string) string {
	whole := record.Span{To: e.Timeline.End}
	return fmt.Sprintf("%s However, coup was stalled for %.1f of the run's %.1f s: its process or the whole machine "+
		"stood still. Repeat the run on a less busy machine.",
		delay, e.Stalled(whole).Seconds(), whole.Length().Seconds())
}

// excusedDelay describes the first limit that a run would have missed if its stalls were ignored, or returns "".
func excusedDelay(e record.Evidence, options Options) string {
	e.Stalls = nil
	found := Availability(e, options)
	if all := slices.Concat(found.Broken, found.Unknown); len(all) > 0 {
		return all[0]
	}
	return extendedPhase(e, options.withDefaults())
}

// extendedPhase describes a wait outside the workload that took longer than an outage may, or returns "". Only the
// runner's timeouts limit these waits, and stalls extend those.
func extendedPhase(e record.Evidence, options Options) string {
	t := e.Timeline
	if t.Again == 0 || t.Final == 0 || options.Troubled {
		return ""
	}
	final := record.Span{From: t.Final, To: t.End}
	for _, wait := range []struct {
		record.Span
		goal    string
		restart time.Duration
	}{
		{record.Span{From: t.Formed, To: t.Load}, "the cluster to start", options.Restart},
		{record.Span{From: e.HealedAt(), To: t.Again}, "the cluster to settle", options.Restart},
		{record.Span{From: t.Again, To: t.Final}, "every node and operation type to work again", 0},
		{stats.LongestOutage(e.Ops, final), "the next final read", 0},
	} {
		if wait.Length() > max(options.MaxGap+wait.restart, options.Start) {
			return fmt.Sprintf("coup waited from %s to %s for %s.", hist.Time(wait.From), hist.Time(wait.To), wait.goal)
		}
	}
	return ""
}

// ExcusedSteps returns a sentence for each step of a recipe that met its bound only because coup was often stalled.
func ExcusedSteps(e record.Evidence, r Recipe) (unknown []string) {
	if !OftenStalled(e) {
		return nil
	}
	for _, s := range r.Steps {
		if awake := (Step{Unavailable: s.Unavailable}); r.late(awake) && !r.late(s) {
			unknown = append(unknown, undecided(e, r.describeLate(s)))
		}
	}
	return unknown
}

// Idle returns the time before the first successful operation and the time after the last one. Both exclude stalls of
// coup or the machine.
func Idle(e record.Evidence) (before, after time.Duration) {
	end := max(e.Timeline.End, hist.LastEvent(e.Ops))
	first, last := end, time.Duration(0)
	for _, op := range e.Ops {
		if op.Outcome == history.OK {
			first, last = min(first, op.Return), max(last, op.Return)
		}
	}
	for _, look := range e.Looks {
		last = max(last, look.Again.Time)
	}
	return first - e.Stalled(record.Span{To: first}), end - last - e.Stalled(record.Span{From: last, To: end})
}

// describeStalls returns sentences about the total stall time of coup or the machine and about clock jumps, or "" if
// there was nothing significant.
func describeStalls(e record.Evidence) (text string) {
	whole := record.Span{To: max(e.Timeline.End, hist.LastEvent(e.Ops))}
	if all := e.Stalled(whole); all >= minStall {
		longest := slices.MaxFunc(e.Stalls, func(a, b record.Span) int { return int(a.Length() - b.Length()) })
		text = fmt.Sprintf(" coup was stalled for %.1f s in total and for up to %.1f s at a time: its process or the whole machine stood still.",
			all.Seconds(), longest.Length().Seconds())
	}
	for _, j := range e.Jumps {
		text += fmt.Sprintf(" At %s the machine's clock jumped by %v, as happens when a suspended machine resumes.",
			hist.Time(j.At), j.By.Round(time.Second))
	}
	return text
}
