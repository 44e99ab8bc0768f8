package progress

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
)

// A lastPhase holds what did not work after all faults were healed.
type lastPhase struct {
	lacks []Lack
	// failed holds the obligations of the lacks that were tried for long enough.
	failed []*requests.Streak
	doubts map[*requests.Streak]misgiving
	// untested names the lacks that were tried too little.
	untested []string
}

func (p lastPhase) doubt(s *requests.Streak) misgiving { return p.doubts[s] }

// lastPhase takes the results of workBeforeAndAfter.
func (a *availability) lastPhase(before, since *Work, whole time.Duration) lastPhase {
	if s := a.nothingAfterHealing(); s != nil {
		return lastPhase{failed: []*requests.Streak{s}}
	}
	t := a.evidence.Timeline
	lacks, demotions := lacksOf(before, since, since.nodes(), a.options, a.excuses)
	a.apply(demotions...)
	a.excuseSlowNodes(since, whole)
	p := lastPhase{lacks: lacks, doubts: map[*requests.Streak]misgiving{}}
	due := max(whole, a.excuses.UpAt()) + a.options.MaxGap // a run that goes on waits that long for a recovery
	for _, lack := range lacks {
		var m misgiving
		switch {
		case lack.class && lack.Asked < minSample && t.Final > 0:
			p.untested = append(p.untested, lack.String())
			continue
		case lack.Kind == largeValues && lack.Asked >= minSample && !a.everSucceeded(largeValues):
			m = sizeLimit
		case lack.neverServed():
			m = a.neverServed(lack.Node)
		case lack.Unseen || lack.effective() > 0:
			continue
		case lack.Asked-lack.Worked < minSample || !a.exceeds(lack.Span, a.options.maxWait()):
			// A run that did not wait for a single type ended early, or did not have to.
			if gaveUp(a.evidence, GoalRecovered) || t.Again > 0 && t.Final > 0 && fellSilent(lack.Node, before, since) {
				p.untested = append(p.untested, lack.String())
			}
			continue
		case lack.doubtful:
			m = misgiving{doubt.SecondPrimary,
				lack.Node + " served beside another node only around a fault, so it may have been a second primary."}
		}
		s := a.obligationOf(lack, whole)
		if t.Interrupted && t.End < due {
			m = misgiving{doubt.Interrupted, "The run was interrupted."}
		}
		p.failed = append(p.failed, s)
		p.doubts[s] = m
	}
	return p
}

// obligationOf returns the streak of a lack. It begins where the ledger's does, which may be before the last phase.
func (a *availability) obligationOf(lack Lack, whole time.Duration) *requests.Streak {
	s := requests.Open(requests.Kind{Width: requests.OneType, Node: lack.Node, Class: string(lack.Kind)}, whole)
	for _, op := range hist.Pointers(a.evidence.Ops) {
		fits := hist.KindOf(op) == lack.Kind || lack.class && op.Class == string(lack.Kind)
		if fits && op.Invoke >= whole && (lack.Node == "" || op.Asked == lack.Node) {
			s.Note(requests.Try{At: op.Invoke}, op.Error)
		}
	}
	if len(s.Tries) == 0 {
		s.To = a.evidence.Timeline.End
	}
	for _, longer := range a.ledger.Outages(requests.OneType) {
		if !longer.Ended && longer.Node == lack.Node && typeOf(longer) == lack.Kind {
			s.From = min(s.From, longer.From)
		}
	}
	return s
}

// nothingAfterHealing returns the outage of a cluster that has not served since all faults were healed, or nil. If
// clients never resumed, only the lack of a leader shows that.
func (a *availability) nothingAfterHealing() *requests.Streak {
	t := a.evidence.Timeline
	if t.Quiet == 0 || slices.ContainsFunc(a.evidence.Ops,
		func(op history.Op) bool { return op.Outcome == history.OK && op.Invoke >= t.Quiet }) {
		return nil
	}
	s := requests.Open(wholeCluster, a.evidence.HealedAt())
	s.To = t.End
	for _, part := range during(a.ledger.Outages(requests.AllTypes), record.Span{From: t.Quiet, To: record.Never}) {
		s.Tries = append(s.Tries, part.Tries...)
	}
	if len(s.Tries) > 0 {
		return s
	}
	responses := slices.DeleteFunc(slices.Clone(a.evidence.Observations),
		func(o record.Observation) bool { return o.Asked < s.From || o.Error != "" })
	led := slices.ContainsFunc(responses, func(o record.Observation) bool { return o.Role == "leader" })
	if len(responses) == 0 || led || s.Length() < a.options.MaxGap/2 {
		return nil
	}
	s.Class = "election"
	return s
}

// doubtUntested records what the run gave up on, unless the table has explained that.
func (a *availability) doubtUntested(p lastPhase) {
	if a.hasReported(record.Span{From: a.evidence.Timeline.Again, To: record.Never}) {
		return
	}
	if len(p.untested) > 0 && a.findings() == 0 {
		record.AddDoubt(&a.found, doubt.FewAttempts, fmt.Sprintf("The run does not show that these operations work after "+
			"the last fault: %s.", hist.List(p.untested, 5)))
	}
	for _, missed := range a.evidence.Incidents {
		if missed.Kind == record.IncidentDeadline && missed.Goal == GoalRepeated {
			record.AddDoubt(&a.found, doubt.RefusedKind,
				fmt.Sprintf("A request did not succeed when coup repeated it: %s.", missed.Detail))
		}
	}
}

// fellSilent reports whether a node was one of several that served before the first fault, and served nothing at the
// end.
func fellSilent(node string, before, since *Work) bool {
	_, atFirst := before.first[node]
	_, atLast := since.first[node]
	return atFirst && len(before.first) > 1 && !atLast && !since.held[node]
}

// excuseSlowNodes applies the excuses of the nodes that served in the last phase only after a long wait.
func (a *availability) excuseSlowNodes(since *Work, whole time.Duration) {
	for _, node := range since.nodes() {
		if at, served := since.first[node]; served && at-whole > a.options.maxWait() {
			a.apply(a.excuses.OwnExcuses(node, record.Span{From: at, To: at})...)
		}
	}
}

// largeValues is the class of the writes whose values may exceed a limit of the system; see history.Op.Class.
const largeValues = "large-value write"

// sizeLimit doubts the failures of large values if none has ever been accepted.
var sizeLimit = misgiving{doubt.ValueSize, "No large value was ever accepted. If the system limits the size of values, " +
	"declare the limit: set max_value_size in the system file, or Server.MaxValueSize."}

func (a *availability) everSucceeded(class string) bool {
	return slices.ContainsFunc(a.evidence.Ops,
		func(op history.Op) bool { return op.Class == class && op.Outcome == history.OK })
}
