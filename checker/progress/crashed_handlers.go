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
	"coup/internal/format"
)

const (
	// exactLogTime is the longest period between two searches of a log for which one coincidence counts.
	exactLogTime = 2 * time.Second
	// minCoincidences applies otherwise, because the line may stem from a fault within that period.
	minCoincidences = 3
)

// crashedHandlers reports the requests that lost their connection without an excuse while their node logged a runtime
// error. Correct systems have either, but both together are an internal error that the server could not send.
func (a *availability) crashedHandlers() {
	logged := slices.DeleteFunc(slices.Clone(a.evidence.Incidents), func(i record.Incident) bool {
		return i.Kind != record.IncidentRuntimeError || len(i.Log) == 0 ||
			requests.IsExpected(i.Log[0], a.options.ExpectedErrors)
	})
	if len(logged) == 0 {
		return
	}
	dropped := a.droppedRequests()
	var first record.Incident
	crashed := map[*history.Op]bool{}
	for _, line := range logged {
		coinciding := slices.DeleteFunc(slices.Clone(dropped), func(op *history.Op) bool {
			span := inProgress(&a.evidence, op)
			return op.Asked != line.Node || span.To < line.Since || span.From > line.At
		})
		if line.At-line.Since > exactLogTime && min(len(coinciding), 1+line.Repeats) < minCoincidences {
			continue
		}
		if len(crashed) == 0 {
			first = line
		}
		for _, op := range coinciding {
			crashed[op] = true
		}
	}
	if len(crashed) == 0 {
		return
	}
	record.AddDoubt(&a.found, doubt.InternalError, fmt.Sprintf("%s lost the connection without a fault, while the node "+
		"logged a runtime error.\nThe first one, by %s at %s: %s\nIf a correct system logs it, add a part of its text to "+
		"expected_errors in the system file, or to Server.ExpectedErrors.", format.Of(len(crashed), "request"),
		first.Node, hist.Time(first.At), format.Truncate(first.Log[0], requests.MaxQuoted)))
}

// droppedRequests returns the requests that lost their connection at a time when an internal error has no excuse.
func (a *availability) droppedRequests() (dropped []*history.Op) {
	for _, op := range hist.Pointers(a.evidence.Ops) {
		if !requests.Refused(op) || !requests.LostConnection(op.Error) {
			continue
		}
		if _, excused := a.excuses.InternalError(op, inProgress(&a.evidence, op), a.options.ExpectedErrors); !excused {
			dropped = append(dropped, op)
		}
	}
	return dropped
}
