package consistency

import (
	"fmt"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

// doubtAssumedFailovers reports the losses that only a failover would allow, if nothing shows that there was one.
func (r *Result) doubtAssumedFailovers(in Input) {
	var since time.Duration
	for i, loss := range r.Measured.Losses {
		until := record.Never
		if i+1 < len(r.Measured.Losses) {
			until = r.Measured.Losses[i+1].From
		}
		if loss.Writes > 0 && loss.Assumed && !loss.PowerLoss && loss.NewLeader == "" &&
			!in.hasNewWriter(record.Span{From: since, To: until}, loss.From) {
			record.AddDoubt(&r.Finding, doubt.UnseenFailover, fmt.Sprintf("The system lost %s at %s, but nothing shows "+
				"that another server took over. Make the client report roles.", format.Of(loss.Writes, "write"),
				hist.Time(loss.From)))
		}
		since = loss.To
	}
}

// hasNewWriter reports whether, within a span, some node acknowledged writes only after a time and another one before.
func (in Input) hasNewWriter(within record.Span, at time.Duration) bool {
	for _, ops := range [][]history.Op{in.Registers, in.Sets} {
		writers, last := map[string]bool{}, ""
		for i := range ops {
			switch op := &ops[i]; {
			case op.Outcome != history.OK || !hist.IsChange(op) || op.Invoke > within.To:
			case op.Invoke < at:
				writers[op.Node], last = op.Invoke >= within.From, op.Node
			case last != "" && op.Node != last && !writers[op.Node]:
				return true
			}
		}
	}
	return false
}
