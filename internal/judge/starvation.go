package judge

import (
	"coup/checker/doubt"
	"coup/checker/record"
)

// doubtStarvedStarts makes it inconclusive that no cluster formed after a crash in its first start, if the nodes were
// still starved of CPU in the second half of that round. The first half has their starts, which always need a CPU.
func doubtStarvedStarts(e *record.Evidence) {
	for _, round := range e.Incidents {
		if round.Kind != record.IncidentNotFormed {
			continue
		}
		wait := record.Span{From: (round.Since + round.At) / 2, To: round.At}
		excuse := record.StarvationExcuse(*e, wait, wait.Length())
		for i, r := range e.Findings {
			a := r.Anomaly
			if excuse != "" && r.Verdict == record.Unavailable && a != nil && a.Kind == record.AnomalyNoCluster &&
				a.At == round.At {
				r.Verdict, r.Doubt, r.Text = record.Inconclusive, doubt.Starved, r.Text+" However, "+excuse
				e.Findings[i] = r
			}
		}
	}
}
