package runner

import "coup/checker/record"

// noteCaveats records what an environment has observed about nodes that coup has not configured, such as an address
// that has changed, or partitions that have blocked nothing.
func (r *running) noteCaveats() {
	c, ok := r.cluster.(interface {
		Caveats() (warnings, gaps []string)
	})
	if !ok {
		return
	}
	warnings, gaps := c.Caveats()
	record.Warn(&r.info.Scope, warnings...)
	for _, gap := range gaps {
		r.info.Findings = append(r.info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun, Text: gap})
	}
}
