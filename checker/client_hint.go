package checker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/guarantee"
	"coup/checker/internal/consistency"
	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// hintAtRefusals quotes the error of each failed write that took effect, which is the Message of its anomaly. Clients
// often take a timeout or a lost connection for a refusal.
func (r *Report) hintAtRefusals(options Options) {
	for i, reason := range r.Reasons {
		if reason.Anomaly == nil || reason.Anomaly.Kind != record.AnomalyFailedWrite {
			continue
		}
		hint := fmt.Sprintf("Check that %s reports fail only if an operation can never take effect. After a timeout, for "+
			"example, its outcome is unknown.", cmp.Or(options.Client, "the client"))
		if text := reason.Anomaly.Message; strings.HasPrefix(text, history.ErrorMismatch) {
			hint = "The cas reported a mismatch, but took effect. That happens if it runs twice: check whether the client, " +
				"or a node that forwards it, sends it again after a lost response."
		} else if text != "" {
			hint = fmt.Sprintf("The write had failed with the error %q. %s", format.Shorten(text, 200), hint)
		}
		r.Reasons[i].Hint = hint
	}
}

// staleReadOf examines the read behind a violation of linearizability. found is false for any other reason.
func staleReadOf(reason record.Reason, ops []history.Op) (s register.StaleRead, found bool) {
	if reason.Checker != NameLinearizability || reason.Anomaly == nil {
		return s, false
	}
	return register.FindStaleRead(ops, reason.Anomaly.Key, reason.At)
}

// hintAtRepetitions gives a hint to each stale read of a user's system that a repeated write explains as well.
func (r *Report) hintAtRepetitions(ops []history.Op, options Options) {
	if options.Client == "" {
		return
	}
	for i, reason := range r.Reasons {
		if reason.Hint != "" {
			continue
		}
		switch s, found := staleReadOf(reason, ops); {
		case !found:
		case s.MayBeRepeated():
			r.Reasons[i].Hint = "The write of this value had an unknown outcome, " + repetitionAdvice
		case s.Overlapped && len(s.Newer) == 0:
			r.Reasons[i].Hint = "The write of this value was still under way when it was overwritten, " + repetitionAdvice
		}
	}
}

const repetitionAdvice = "so it may have taken effect twice: check whether the client, or a node that forwards it, " +
	"sends it again after a lost response."

// showsLag reports whether some violations are evidence of a replica that lags: a node other than the leader returned
// an old value that no repeated write explains, and none of them shows such a write.
func showsLag(reasons []*record.Reason, evidence record.Evidence) (lags bool) {
	for _, reason := range reasons {
		s, found := staleReadOf(*reason, evidence.Ops)
		if found && s.Repeated() {
			return false
		}
		explained := s.MayBeRepeated() || s.Overlapped && len(s.Newer) == 0
		lags = lags || found && !explained && !ledAt(evidence.Observations, s.Read.Node, reason.At)
	}
	return lags
}

// ledAt reports whether a node's last status before a time said that it was the leader of all data.
func ledAt(observations []record.Observation, node string, at time.Duration) (leads bool) {
	for _, o := range observations {
		if o.Node == node && o.Time <= at {
			leads = o.Role == "leader" && len(o.Of) == 0
		}
	}
	return leads
}

// hintAtSetup gives a hint to the violations that appeared before the first fault, because their usual cause is a bug
// in a user's own client, or nodes that do not know each other. They remain violations: real systems also serve stale
// reads and lose updates without any fault.
func (r *Report) hintAtSetup(evidence record.Evidence, options Options) {
	r.hintAtRefusals(options)
	r.hintAtRepetitions(evidence.Ops, options)
	if options.Troubled || options.Continued {
		return
	}
	firstFault := record.Never
	for _, f := range evidence.Faults {
		if f.Attempt != record.Skipped {
			firstFault = min(firstFault, f.Begun)
		}
	}
	var early []*record.Reason
	onRegisters := record.Never // the time of the first violation of linearizability
	for i := range r.Reasons {
		reason := &r.Reasons[i]
		if reason.Verdict != record.Violation || reason.At <= 0 || reason.At >= firstFault ||
			reason.Checker == NameProcesses ||
			reason.Checker == NameCrashPoints {
			continue
		}
		if early = append(early, reason); reason.Checker == NameLinearizability {
			onRegisters = min(onRegisters, reason.At)
		}
	}
	var ops []history.Op
	if onRegisters != record.Never {
		ops = slices.Clone(hist.InvokedUntil(evidence.Ops, firstFault-1))
	}
	advice := setupAdvice(ops, onRegisters, options)
	// Advice to weaken the guarantee needs evidence, or it hides a bug.
	if strings.HasSuffix(advice, staleReadsAdvice) &&
		!(showsLag(early, evidence) && onlyReadsAreStale(evidence.Ops, record.Never, options)) {
		advice = strings.TrimSuffix(strings.TrimSuffix(advice, staleReadsAdvice), lagAdvice)
	}
	if advice == "" {
		return
	}
	when := "It appeared before any fault was injected."
	if len(evidence.FirstStart) > 0 {
		when = "It appeared before any fault other than the crashes of the first start."
	}
	if !strings.HasSuffix(advice, staleReadsAdvice) {
		advice += " If the setup is right, the system has a bug."
	}
	for _, reason := range early {
		reason.Hint = cmp.Or(reason.Hint, when+" "+advice)
	}
}

// setupAdvice returns what the user should check, or "" if nothing points to the setup. ops are the register operations
// before the first fault, and violation is the time of their first violation.
func setupAdvice(ops []history.Op, violation time.Duration, options Options) string {
	reads, nodes := readsOfOwnWrites(ops)
	if reads >= leastOwnReads && nodes > 1 {
		return replicationAdvice
	}
	if options.Client == "" {
		return ""
	}
	if symptom := cmp.Or(readSymptom(ops, violation), casSymptom(ops, violation)); symptom != "" {
		if strings.HasSuffix(symptom, noValueRead) && len(options.Members) > 1 {
			symptom += ". Also check that the nodes replicate"
		}
		return fmt.Sprintf("Check that %s %s.", options.Client, symptom)
	}
	if len(options.Members) != 1 && onlyReadsAreStale(ops, violation, options) {
		if servingNodes(ops) < 2 { // no replica answered from its own copy, so this is the leader's bug
			return ""
		}
		if reads > 0 { // the other nodes may be cut off, or only far behind
			return replicationAdvice + lagAdvice + staleReadsAdvice
		}
		return staleReadsAdvice
	}
	text := "Check that " + options.Client + " maps each operation and its result correctly"
	if len(options.Members) != 1 {
		text += ", and that the nodes replicate to each other"
	}
	return text + "."
}

const replicationAdvice = "Each node returned only the values that were written through it. Check that the nodes " +
	"replicate: each must listen for its peers on {address}, not on localhost, and learn of them from {peers} or " +
	"[formation]."

const lagAdvice = " They may also just lag. "

const staleReadsAdvice = "Stale reads explain it, as when a node answers from its own copy. If your system allows " +
	"that, add `consistency = \"stale-reads\"` to the system file to test the rest."

// servingNodes counts the nodes that served most of the reads, or most of the writes, that were sent to them after the
// first success. If only the leader serves, that is at most one node, even if the leader changes.
func servingNodes(ops []history.Op) int {
	type requests struct {
		node  string
		reads bool
	}
	firstSuccess := record.Never
	for _, op := range ops {
		if op.Outcome == history.OK {
			firstSuccess = min(firstSuccess, op.Invoke)
		}
	}
	surplus := map[requests]int{} // of those served over those declined
	for _, op := range ops {
		if op.Invoke < firstSuccess {
			continue
		}
		asked := requests{cmp.Or(op.Asked, op.Node), op.F == history.Read}
		if op.Node == asked.node && (op.Outcome == history.OK || hist.IsMismatch(op)) {
			surplus[asked]++
		} else {
			surplus[asked]--
		}
	}
	serving := map[string]bool{}
	for asked, n := range surplus {
		if n > 0 {
			serving[asked.node] = true
		}
	}
	return len(serving)
}

// onlyReadsAreStale reports whether the history up to a violation satisfies stale-reads.
func onlyReadsAreStale(ops []history.Op, violation time.Duration, options Options) bool {
	in := consistency.Input{Search: options.forRegister()}
	for _, op := range ops {
		if op.Invoke > violation || op.Return > violation && op.F == history.Read {
			continue
		}
		if op.Return > violation { // its result may depend on later operations
			op.Outcome = history.Info
			op.Return = history.Never
		}
		in.Registers = append(in.Registers, op)
	}
	result := consistency.Check(context.Background(), in, guarantee.For("stale-reads", model.Register))
	return !result.Skipped && len(result.Told)+len(result.Unknown) == 0
}

// A keyValue is a value of one register.
type keyValue struct {
	key   string
	value history.Value
}

// storedBy returns what an operation tries to store. ok is false unless it is a write or a cas.
func storedBy(op history.Op) (w keyValue, ok bool) {
	w = keyValue{op.Key, op.In}
	switch v := op.In.(type) {
	case history.Pair:
		w.value = history.Int(v[1])
	case history.Change:
		w.value = v.New
	}
	return w, op.F == history.Write || op.F == history.CAS
}

// leastOwnReads is the number of reads from which it is no coincidence that each returned a write of its own node.
const leastOwnReads = 6

// readsOfOwnWrites counts the reads that returned a value, and their nodes. Both are 0 if any of them returned a value
// that another node had received.
func readsOfOwnWrites(ops []history.Op) (reads, nodes int) {
	through := map[keyValue]string{}
	for _, op := range ops {
		if w, ok := storedBy(op); ok {
			through[w] = op.Node
		}
	}
	seen := map[string]bool{}
	for _, op := range ops {
		if op.F != history.Read || op.Outcome != history.OK || op.Out == nil {
			continue
		}
		if node, written := through[keyValue{op.Key, op.Out}]; !written || node != op.Node {
			return 0, 0
		}
		reads++
		seen[op.Node] = true
	}
	return reads, len(seen)
}

const noValueRead = "no read returned a value"

// readSymptom returns what the reads suggest that a client does wrong, as the end of "Check that the client", or "".
func readSymptom(ops []history.Op, violation time.Duration) string {
	possible := map[keyValue]bool{}          // false if every write of this value was reported as failed
	firstWrite := map[string]time.Duration{} // by key
	for _, op := range ops {
		if w, ok := storedBy(op); ok {
			possible[w] = possible[w] || op.Outcome != history.Fail
			firstWrite[op.Key] = min(op.Invoke, cmp.Or(firstWrite[op.Key], record.Never))
		}
	}
	var reads, found, written int
	var wrong *history.Op // the first read of a value that no write can have stored
	for i, op := range ops {
		if op.F != history.Read || op.Outcome != history.OK {
			continue
		}
		if reads++; op.Out == nil {
			continue
		}
		mayApply, sent := possible[keyValue{op.Key, op.Out}]
		if found++; sent {
			written++
		}
		if !mayApply && wrong == nil && op.Return <= violation {
			wrong = &ops[i]
		}
	}
	if reads > 0 && found == 0 {
		return "reads and writes the same key: " + noValueRead
	}
	if wrong == nil {
		return ""
	}
	switch _, sent := possible[keyValue{wrong.Key, wrong.Out}]; {
	case sent:
		return "reports fail only for operations that can never take effect: a read returned the value of a failed write"
	case wrong.Out == history.Text(""):
		return "returns null for a missing key: a read returned an empty string, which was never written"
	case slices.Contains(absentValues, wrong.Out) && !acknowledgedBefore(ops, *wrong):
		return fmt.Sprintf("returns null for a missing key: a read returned %v before any write to its key had finished",
			wrong.Out)
	case written == 0 && found > 1:
		return "returns the stored value with its type unchanged: no read returned a value that had been written"
	case wrong.Return < cmp.Or(firstWrite[wrong.Key], record.Never):
		return "returns null for a missing key: a read returned a value before anything was written to its key"
	}
	return "uses the requested key and returns values unchanged: a read returned a value that was never written to its key"
}

// absentValues are other values with which stores and their libraries stand in for a missing key.
var absentValues = []history.Value{history.Int(0), history.Int(-1), history.Text("null"), history.Text("nil"),
	history.Text("(nil)"), history.Text("<nil>"), history.Text("None")}

// acknowledgedBefore reports whether a write to the key of a read had succeeded before that read began.
func acknowledgedBefore(ops []history.Op, read history.Op) bool {
	return slices.ContainsFunc(ops, func(op history.Op) bool {
		return op.Key == read.Key && op.F.Changes() && op.Outcome == history.OK && op.Return < read.Invoke
	})
}

// leastMismatches is the number of mismatches without any success that make a cas suspicious.
const leastMismatches = 3

// casSymptom is like readSymptom for compare-and-set.
func casSymptom(ops []history.Op, violation time.Duration) string {
	var swapped, mismatched int
	var offender history.Op
	for _, op := range ops {
		switch {
		case hist.IsMismatch(op):
			mismatched++
		case op.F == history.CAS && op.Outcome == history.OK:
			swapped++
		}
		if op.F == history.CAS && op.Return == violation {
			offender = op
		}
	}
	switch {
	case swapped == 0 && (hist.IsMismatch(offender) || mismatched >= leastMismatches):
		return "passes the expected and the new value of a cas in the right order and type: no cas succeeded"
	case offender.Outcome == history.OK && mismatched == 0:
		return "compares the value in a cas, and reports a mismatch: every cas was confirmed, even with an old value"
	}
	return ""
}
