package batch

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/failure"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

// A failure also disappears if nothing looks for it any more. This file keeps that from counting as a fix.

// unsearched returns the IDs of the failures that the cells of a batch had no full chance to show. A change can defeat
// a reproducer and leave the bug, which only a cell then finds.
func (b Batch) unsearched(r Report, record *failurerecord.Record) (ids []string) {
	for _, e := range record.Entries {
		own, _ := b.cellFor(e)
		if r.LacksResult(e) || slices.ContainsFunc(r.Cells, func(c Result) bool {
			return c.couldShow(e) && c.same(own) && c.Test.Runs == 0
		}) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// LacksResult reports whether a cell that could have shown a failure has no result.
func (r Report) LacksResult(e *failurerecord.Entry) bool {
	return slices.ContainsFunc(r.Undone, func(c Cell) bool { return c.couldShow(e) }) ||
		slices.ContainsFunc(r.Cells, func(c Result) bool {
			return c.couldShow(e) && (c.Test == nil || c.Verdict == record.Harness)
		})
}

func (c Cell) couldShow(e *failurerecord.Entry) bool {
	return c.Missing == "" && c.Subject.System == e.System && e.Reproducer.Fits(c.Subject)
}

// relaxedSince is like relaxed, for the directories of two runs. A seed has no recorded run, and repeats its own flags.
func relaxedSince(recorded, replayed string, f checker.Failure) string {
	before, unrecorded := rundir.LoadInfo(recorded)
	now, err := rundir.LoadInfo(replayed)
	if recorded == "" || unrecorded != nil || err != nil {
		return ""
	}
	return cmp.Or(relaxed(before.Check, now.Check, f), redefined(before, now))
}

// redefined names a table of the system file that defined a fault of the recorded run, and has changed. It returns ""
// if there is none.
func redefined(before, now rundir.Info) string {
	for _, key := range slices.Sorted(maps.Keys(before.Check.Definitions)) {
		_, name, _ := strings.Cut(key, ".") // empty for stop, which many faults use
		used := slices.ContainsFunc(before.Plan, func(p record.Plan) bool { return strings.Contains(p.Fault, name) })
		if used && before.Check.Definitions[key] != now.Check.Definitions[key] {
			return "table " + key
		}
	}
	return ""
}

// relaxed names a requirement on which a failure may depend, and that no longer holds. It returns "" if there is none.
func relaxed(before, now rundir.CheckOptions, f checker.Failure) string {
	quotedOnlyIn := func(texts, others []string) bool {
		quoted := func(text string) bool { return strings.Contains(strings.Join(f.Proof, "\n"), text) }
		return slices.ContainsFunc(texts, quoted) && !slices.ContainsFunc(others, quoted)
	}
	switch {
	case quotedOnlyIn(before.Processes.Patterns.Broken, now.Processes.Patterns.Broken):
		return "value of broken"
	case quotedOnlyIn(now.ExpectedErrors, before.ExpectedErrors):
		return "value of expected_errors"
	case acceptsMore(before.Waivers, now.Waivers):
		return "value of accepted_doubts"
	case slices.ContainsFunc(before.Operations, func(op history.F) bool { return !slices.Contains(now.Operations, op) }):
		return "operations in its client"
	case failure.IsCrash(f):
	case f.Verdict == record.Unavailable:
		if now.MaxGap > before.MaxGap || now.Failover > before.Failover || now.Restart > before.Restart ||
			now.Start > before.Start {
			return "time limits"
		}
	case now.Consistency != before.Consistency || now.Isolation != before.Isolation || now.Queue != before.Queue:
		return "guarantees"
	}
	return ""
}

// acceptsMore reports whether a doubt has become accepted. A bug that was a failure once may be a doubt the next time.
func acceptsMore(before, now *rundir.Waivers) bool {
	earlier := cmp.Or(before, new(rundir.Waivers)).Doubts
	return now != nil && slices.ContainsFunc(now.Doubts, func(id string) bool { return !slices.Contains(earlier, id) })
}
