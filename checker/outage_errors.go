package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/checker/startup"
	"coup/history"
	"coup/internal/format"
)

// quoteErrors adds to each outage the error that clients got most often during it.
func (r *Report) quoteErrors(evidence record.Evidence) {
	for i, reason := range r.Reasons {
		onAnotherCluster := reason.Checker == NameCrashPoints
		if reason.Verdict != record.Unavailable || reason.More > 0 || onAnotherCluster {
			continue
		}
		if e := mostFrequentError(evidence.Ops, cmp.Or(reason.Anomaly, &record.Anomaly{})); e.Count > 0 {
			r.Reasons[i].Details = append(slices.Clip(reason.Details),
				fmt.Sprintf("The most frequent error (%s): %s", format.Of(e.Count, "time"), e.Text))
		}
	}
}

// mostFrequentError considers the operations that an outage affected. If its time is unknown, those are the ones after
// the last success of their type.
func mostFrequentError(ops []history.Op, outage *record.Anomaly) startup.Error {
	switch outage.Kind {
	case record.AnomalyLateNotification, record.AnomalyUnexpiredLease, record.AnomalyUnfinishedChange:
		return startup.Error{} // operations were served
	}
	var errors startup.Tally
	succeeded := map[history.F]bool{}
	for i := len(ops) - 1; i >= 0; i-- {
		switch op := &ops[i]; {
		case op.Invoke < outage.Since, outage.At > outage.Since && op.Invoke > outage.At, succeeded[op.F]:
		case len(outage.Nodes) > 0 && !slices.Contains(outage.Nodes, cmp.Or(op.Asked, op.Node)):
		case outage.Operation != "" && outage.Operation != string(op.F):
		case op.Outcome == history.OK:
			succeeded[op.F] = outage.Since == 0 && outage.At == 0
		case op.Error != "" && !strings.HasPrefix(op.Error, history.ErrorMismatch) &&
			!strings.HasPrefix(op.Error, history.ErrorHeld):
			errors.Add(op.Error, op.Invoke)
		}
	}
	return errors.MostFrequent()
}

func isSetupError(r record.Reason) bool { return r.Checker == startup.Name }
