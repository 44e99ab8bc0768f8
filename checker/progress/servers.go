package progress

import (
	"slices"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Servers returns Options.Servers for the next run on the same cluster. Its arguments are those of [LacksAfter].
func Servers(e record.Evidence, before *Work, options Options) map[history.F][]string {
	servers, excuses := map[history.F][]string{}, options.excuses(e)
	for _, kind := range kinds(options) {
		for _, node := range options.Members {
			if proven, _ := before.mustServe(kind, node, excuses, options); proven {
				servers[kind] = append(servers[kind], node)
			}
		}
	}
	return servers
}

// mustServe is like servedBeside, but also considers earlier runs, and single successes before the first fault. The
// latter would prolong simulated runs, whose seeds must keep their traces.
func (w *Work) mustServe(kind history.F, node string, t *excuses.Timeline, options Options) (bool, []record.Excuse) {
	if slices.Contains(options.Servers[kind], node) || !options.Simulated && w.servedBesideSteady(kind, node) {
		return true, nil
	}
	return w.servedBeside(kind, node, t)
}

// servedBesideSteady reports whether a node's latest success lies between those of another node that never failed. No
// change of leader explains that.
func (w *Work) servedBesideSteady(kind history.F, node string) bool {
	own, served := w.successes[job{kind, node}]
	for j, other := range w.successes {
		if of := w.tried[j]; served && j.kind == kind && of.Worked == of.Asked && of.Worked >= minSample &&
			other.first.To < own.latest.From && own.latest.To < other.latest.From {
			return true
		}
	}
	return false
}

type successTimes struct{ first, latest record.Span }

func (w *Work) noteSuccess(op *history.Op) {
	if op.Outcome != history.OK || !showsService(op) {
		return
	}
	if w.successes == nil {
		w.successes = map[job]successTimes{}
	}
	j := job{hist.KindOf(op), op.Asked}
	times, known := w.successes[j]
	if times.latest = (record.Span{From: op.Invoke, To: op.Return}); !known {
		times.first = times.latest
	}
	w.successes[j] = times
}

// showsService reports whether an operation's outcome shows if its node serves. A client may release a lock, or return
// the events of an open watch, without reaching the node.
func showsService(op *history.Op) bool {
	return op.F != history.Release && op.F != history.Watch && op.F != history.WatchStream && !hist.IsMismatch(*op)
}
