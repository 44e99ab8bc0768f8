package failure

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"coup/checker/record"
	"coup/history"
)

// dateCounters moves the evidence about a wrong counter back to its last correct read. A counter does not show which
// change was lost or repeated, and stays wrong in later reads, whichever faults are active then. A kill may do new
// damage, so the reads after it begin a new series.
func dateCounters(symptoms []*symptom, ops []history.Op, faults []*fault) {
	type series struct {
		key     string
		tooHigh bool
	}
	reads, firsts := counterReads(ops), map[series]*symptom{}
	for _, s := range slices.SortedStableFunc(slices.Values(symptoms), func(a, b *symptom) int {
		return cmp.Compare(a.at, b.at)
	}) {
		id := series{s.Anomaly.Key, s.Anomaly.Kind == record.AnomalyCounterTooHigh}
		times := reads[id.key]
		if len(times) == 0 || !id.tooHigh && !isMissedWrite(s.anomaly) {
			continue
		}
		first := firsts[id]
		if first == nil || slices.ContainsFunc(faults, func(f *fault) bool {
			return len(f.killed) > 0 && first.at < f.begun && f.begun <= s.at
		}) {
			first, firsts[id] = s, s
			s.since = times[max(0, sort.Search(len(times), func(i int) bool { return times[i] >= s.since })-1)]
		}
		if s.since = first.since; id.tooHigh { // addLossSuspects ranks the others
			s.suspects, s.uncertain = first.suspects, first.uncertain
		}
	}
}

// counterReads returns for each counter when its first change began and when its reads returned, in order.
func counterReads(ops []history.Op) map[string][]time.Duration {
	created, reads := map[string]time.Duration{}, map[string][]time.Duration{}
	for i := range ops {
		op := &ops[i]
		at, added := created[op.Key]
		_, number := op.Out.(history.Int)
		switch {
		case op.F == history.Add && !added:
			created[op.Key] = op.Invoke
		case op.F == history.Read && op.Outcome == history.OK && added && number:
			if reads[op.Key] == nil {
				reads[op.Key] = []time.Duration{at}
			}
			reads[op.Key] = append(reads[op.Key], op.Return)
		}
	}
	for _, times := range reads {
		slices.Sort(times)
	}
	return reads
}
