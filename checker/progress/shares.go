package progress

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
)

const (
	// defaultBaseline is the length of the baseline in a record that does not state it.
	defaultBaseline = 3 * time.Second
	// relapseTime is the time without failures after which a share has ended.
	relapseTime = 2 * requests.MaxProbation
)

// A shareWatch follows the shares of failures in a history, as the health probe does during a run.
type shareWatch struct {
	*requests.Shares
	baseline time.Duration // its end
	streaks  []*requests.Streak
	latest   map[*requests.Share]*requests.Streak
}

func newShareWatch(e *record.Evidence, shares *requests.Shares) shareWatch {
	baseline := cmp.Or(e.Timeline.Baseline, e.Timeline.Load+defaultBaseline)
	return shareWatch{Shares: shares, baseline: baseline, latest: map[*requests.Share]*requests.Streak{}}
}

// add takes the next completion, with the result of Ledger.LatestKey.
func (w *shareWatch) add(op *history.Op, key string, excused bool) {
	if op.Invoke >= w.baseline {
		w.EndBaseline()
	}
	if excused {
		w.Reset()
	}
	if excused || key == "" || op.Process >= requests.FirstRepeatProcess { // a repetition is more likely to fail
		return
	}
	previous := w.LastFailure
	w.Add(op, key, false)
	if w.LastFailure == previous {
		return
	}
	if previous == 0 || op.Invoke > previous+relapseTime {
		w.Measure(op.Invoke)
	}
	worst, description := w.Excessive()
	if description == "" || requests.ReportsLoad(worst.Error) {
		return
	}
	s := w.latest[worst]
	if s == nil || s.From != worst.Failing.From {
		s = requests.Open(requests.Kind{Width: requests.Part, Operation: worst.F, Changes: worst.Changes,
			Node: worst.Node}, worst.Failing.From)
		w.latest[worst] = s
		w.streaks = append(w.streaks, s)
	}
	s.To = worst.Failing.To
	s.Error = description
}

// unprobedShares returns the periods with too many failures that the health probe did not test at a low rate: those
// that ended, and those that lasted until the end of a record without a probe.
func (a *availability) unprobedShares() (ended, lasting []*requests.Streak) {
	if a.options.Simulated {
		return nil, nil
	}
	for _, s := range a.shares.streaks {
		calm := record.Span{From: s.To, To: s.To + relapseTime}
		last := calm.To > record.LoadPhase(a.evidence).To
		switch probed := a.evidence.Timeline.Baseline > 0; {
		case probed && (last || !slices.Equal(a.excuses.Owed(calm, excuses.Accept), []record.Span{calm})):
		case s.To >= record.LoadPhase(a.evidence).To-time.Second:
			lasting = append(lasting, s)
		default:
			ended = append(ended, s)
		}
	}
	return ended, lasting
}

// doubtShare doubts every share of failures, because only requests at a low rate tell it from load shedding.
func doubtShare(s *requests.Streak) misgiving {
	return misgiving{doubt.RateLimit, s.Error + "\nThe system may have shed load. If it did, make the client add " +
		`"rate limit" to the text of that error.`}
}
