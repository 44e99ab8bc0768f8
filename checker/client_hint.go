package checker

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/history"
)

// hintAtClient adds a hint to the earliest violation if a bug in a user's own client is a likely cause, and moves that
// violation to the front. client describes that client; it is empty for coup's own clients.
//
// A violation before the first fault is not enough for the hint, because real systems serve stale reads and lose
// updates without any fault. The history must also show one of the symptoms that clientSymptom looks for.
func (r *Report) hintAtClient(evidence Evidence, client string) {
	if client == "" {
		return
	}
	firstFault := Never
	for _, f := range evidence.Faults {
		if f.Attempt != Skipped {
			firstFault = min(firstFault, f.Begun)
		}
	}
	first := -1
	for i, reason := range r.Reasons {
		if reason.Verdict == Violation && reason.At > 0 && (first < 0 || reason.At < r.Reasons[first].At) {
			first = i
		}
	}
	if first < 0 || r.Reasons[first].At >= firstFault || r.Reasons[first].Checker != NameLinearizability {
		return
	}
	symptom := clientSymptom(evidence.Ops, r.Reasons[first].At, firstFault)
	if symptom == "" {
		return
	}
	reason := r.Reasons[first]
	reason.Text += fmt.Sprintf(" This happened at %s, before any fault. Check that %s %s.", hist.Time(reason.At), client,
		symptom)
	r.Reasons = slices.Insert(slices.Delete(r.Reasons, first, first+1), 0, reason)
}

// clientSymptom looks for signs of a faulty client in the register operations that began before the first fault. It
// returns what the user should check, or "" if there is no such sign. violation is the time of the first violation.
func clientSymptom(ops []history.Op, violation, firstFault time.Duration) string {
	type write struct {
		key   string
		value history.Value
	}
	possible := map[write]bool{} // false if every write of this value was reported as failed
	for _, op := range ops {
		w := write{op.Key, op.In}
		switch v := op.In.(type) {
		case history.Pair:
			w.value = history.Int(v[1])
		case history.Change:
			w.value = v.New
		}
		if op.Invoke < firstFault && (op.F == history.Write || op.F == history.CAS) {
			possible[w] = possible[w] || op.Outcome != history.Fail
		}
	}
	reads, found := 0, 0
	for _, op := range ops {
		if op.F != history.Read || op.Outcome != history.OK || op.Return >= firstFault {
			continue
		}
		if reads++; op.Out == nil {
			continue
		}
		found++
		switch mayApply, written := possible[write{op.Key, op.Out}]; {
		case op.Return > violation:
		case !written:
			return "uses the requested key and returns values unchanged: a read returned a value that was never " +
				"written to its key"
		case !mayApply:
			return "reports fail only for operations that can never take effect: a read returned the value of a failed write"
		}
	}
	if reads > 0 && found == 0 {
		return "reads and writes the same key: no read returned a value"
	}
	return ""
}
