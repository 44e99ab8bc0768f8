package checker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/guarantee"
	"coup/checker/internal/consistency"
	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

// NameConsistency is the checker of registers and sets for which a system declares less than linearizability.
const NameConsistency = "consistency"

// setModel is the name of the model of sets.
const setModel = "set"

var consistencyRow = row{
	name:    NameConsistency,
	check:   checkConsistency,
	applies: func(j checkState) bool { return j.findings.consistency != nil },
	conclude: func(j checkState) (string, []record.Reason) {
		j.report.Scope.Consistency = &j.findings.consistency.Measured
		return record.Conclude(j.findings.consistency.Finding)
	},
	finding: func(j checkState) *record.Finding { return &j.findings.consistency.Finding },
}

// guarantee returns what the objects of o.Model guarantee.
func (o Options) guarantee() guarantee.Guarantee { return guarantee.For(o.Consistency, o.Model) }

// LossWindows returns the periods of a run in which Options.Consistency allows writes to be lost.
func LossWindows(evidence record.Evidence, options Options) (spans []record.Span) {
	for _, w := range consistency.Windows(evidence, options.guarantee(), options.Failover) {
		spans = append(spans, w.Span)
	}
	return spans
}

// SyncDelays returns the periods of a run in which a node may have been unable to sync. They do not count toward the
// bound of a power loss. To check a part of the run with Options.LossWindows, pass them as Evidence.Stalls.
func SyncDelays(evidence record.Evidence) []record.Span { return consistency.SyncDelays(evidence) }

// AnnotateWrites adds to what a run has left behind the times of its writes, if Options.Consistency allows the next run
// to find some of them lost. clock is as for [model.LeftBehind].
func AnnotateWrites(left []*record.Stored, evidence record.Evidence, options Options, clock time.Duration) {
	if g := options.guarantee(); g.AllowsLoss() {
		consistency.Annotate(left, evidence, consistency.Windows(evidence, g, options.Failover), clock)
	}
}

// circumstances returns the input for checking a run against its guarantee, without the operations.
func (j checkState) circumstances() consistency.Input {
	g, e := j.options.guarantee(), j.evidence
	in := consistency.Input{Final: e.Timeline.Final, Sharded: consistency.Sharded(e.Observations),
		Windows: consistency.Windows(e, g, j.options.Failover), Search: j.options.forRegister()}
	if j.options.LossWindows != nil {
		in.Windows = consistency.Given(j.options.LossWindows, e.Stalls, g)
	}
	return in
}

func checkConsistency(ctx context.Context, j *checkState) {
	g, e := j.options.guarantee(), j.evidence
	if !g.Weak() {
		return
	}
	in := j.circumstances()
	if in.Looks = e.Looks; j.options.Model == setModel {
		in.Sets = j.strict.Ops
	} else {
		in.Registers = j.strict.Ops
	}
	result := consistency.Check(ctx, in, g)
	if j.options.Model == setModel {
		result.Finding = requireObservation(result.Finding, setModel, in.Sets)
	}
	if len(result.Told) == 0 && endsDivided(j.strict.Ops, in) {
		record.AddDoubt(&result.Finding, doubt.StillConverging,
			"The final reads differ, but a failover or power loss was still going "+
				"on, so the nodes may yet have converged. Repeat the run.")
	}
	if slices.ContainsFunc(in.Windows, func(w consistency.Window) bool { return w.Assumed && len(w.Faults) > 0 }) &&
		!consistency.HasRoles(e.Observations) {
		result.Notes = append(result.Notes, "The nodes do not report their roles, so each fault that can depose a leader "+
			"was assumed to cause a failover, at which writes may be lost.")
	}
	if g.AllowsLoss() && len(in.Windows) == 0 {
		result.Notes = append(result.Notes, "Where there was no failover or power loss at which the guarantee allows a "+
			"loss, every write was required to last.")
	}
	if g.Eventual.Bound > 0 && in.Final > 0 {
		result.Notes = append(result.Notes, "The bound of eventual was counted from when the cluster had settled and "+
			"recovered, not from when the faults were healed.")
	}
	if nodes := withoutFinalRead(e); g.StaleReads.Allowed && in.Final > 0 && len(nodes) > 0 {
		result.Notes = append(result.Notes, "Convergence was not checked on the nodes that served no final read: "+
			strings.Join(nodes, ", ")+".")
	}
	j.findings.consistency = &result
}

// endsDivided reports whether the final reads of a run disagree, and a window is their excuse.
func endsDivided(ops []history.Op, in consistency.Input) bool {
	if in.Final == 0 || !during(in.Windows, in.Final, record.Never) {
		return false
	}
	reads := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.F != history.Read })
	return !guarantee.Converged(reads, in.Final)
}

// withoutFinalRead returns the nodes through which no final read succeeded.
func withoutFinalRead(e record.Evidence) []string {
	nodes := map[string]bool{}
	for _, o := range e.Observations {
		nodes[o.Node] = true
	}
	for _, op := range e.Ops {
		if op.F == history.Read && op.Outcome == history.OK && op.Invoke >= e.Timeline.Final {
			delete(nodes, op.Node)
		}
	}
	return slices.Sorted(maps.Keys(nodes))
}

// historyCatchUp is how long after the last write of a standalone history its reads count as final, unless the
// guarantee has a bound.
const historyCatchUp = 5 * time.Second

// weakModels returns the operations of a standalone history, by model, that a weaker guarantee applies to. Registers
// are not among them if another model, such as that of watches, shares them.
func weakModels(kinds map[string][]history.Op, options Options) map[string][]history.Op {
	weak := map[string][]history.Op{}
	for _, name := range []string{model.Register, setModel} {
		if len(kinds[name]) > 0 && options.guarantee().Weak() {
			weak[name] = kinds[name]
		}
	}
	for name := range kinds {
		if properties := model.PropertiesOf(name); properties.Observer != "" || properties.Versioned {
			delete(weak, model.Register)
		}
	}
	return weak
}

// historyInput returns the input for checking the registers and sets of a standalone history.
func historyInput(registers, sets []history.Op, options Options) consistency.Input {
	g := options.guarantee()
	in := consistency.Input{Registers: registers, Sets: sets, Windows: consistency.Given(options.LossWindows, nil, g),
		Search: options.forRegister()}
	if options.Initial != nil {
		var initial []history.Op
		for _, key := range hist.ByKey(registers) {
			initial = append(initial, hist.InitialWrite(history.Write, key.Key, options.Initial))
		}
		in.Registers = append(initial, registers...)
	}
	var lastWrite time.Duration
	for _, op := range slices.Concat(registers, sets) {
		switch {
		case op.F == history.Read || op.Outcome == history.Fail:
		case op.Outcome == history.OK:
			lastWrite = max(lastWrite, op.Return)
		default:
			lastWrite = max(lastWrite, op.Invoke)
		}
	}
	for _, w := range in.Windows {
		lastWrite = max(lastWrite, w.To)
	}
	in.Final = lastWrite + g.CatchUp(historyCatchUp)
	return in
}

// checkHistoryConsistency checks a standalone history. Unlike a run, it may end before a key has to be current. Such a
// key is undecided, unless it is linearizable.
func checkHistoryConsistency(ctx context.Context, in consistency.Input, g guarantee.Guarantee) consistency.Result {
	result := consistency.Check(ctx, in, g)
	result.Finding = requireObservation(result.Finding, setModel, in.Sets)
	if len(result.Told) > 0 || slices.Contains(result.Measured.Held, guarantee.Linearizable) {
		return result
	}
	unbounded := g.StaleReads.Allowed && g.StaleReads.Bound == 0
	endsEarly := func(ops []history.Op) (early []history.Op) {
		last := map[string]time.Duration{} // when the last successful read of each key began
		for _, op := range ops {
			if op.F == history.Read && op.Outcome == history.OK {
				last[op.Key] = max(last[op.Key], op.Invoke)
			}
		}
		return slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
			at := last[op.Key]
			return at >= in.Final || !unbounded && !during(in.Windows, at-g.StaleReads.Bound, at)
		})
	}
	rest := consistency.Input{Registers: endsEarly(in.Registers), Sets: endsEarly(in.Sets), Search: in.Search}
	if slices.Contains(consistency.Check(ctx, rest, guarantee.Guarantee{}).Measured.Held, guarantee.Linearizable) {
		return result
	}
	gap := "The last read of some keys was during a failover or power loss, so their replicas may never have " +
		"converged. End the history with final reads."
	if unbounded {
		gap = fmt.Sprintf("For some keys, no read began at least %v after the last write, so stale reads "+
			"cannot be told from lost writes. End the history with final reads, or declare a bound.",
			g.CatchUp(historyCatchUp))
	}
	result.Unknown = append(result.Unknown, gap)
	return result
}

// windowAfter returns the index of the first window that does not end before a moment.
func windowAfter(windows []consistency.Window, at time.Duration) int {
	return sort.Search(len(windows), func(i int) bool { return windows[i].To >= at })
}

// during reports whether a period overlaps a window.
func during(windows []consistency.Window, from, to time.Duration) bool {
	i := windowAfter(windows, from)
	return i < len(windows) && windows[i].From <= to
}

// weakRevisions checks the revisions that must follow real time under a weaker guarantee. A loss may take revisions
// back, so each period between two windows is checked by itself.
func weakRevisions(ops []history.Op, g guarantee.Guarantee, in consistency.Input) record.Finding {
	periods := make([][]history.Op, len(in.Windows)+1)
	var all record.Finding
	checked, exempt := 0, 0
	for _, op := range ops {
		stale := g.StaleReads.Allowed && (op.F == history.Read || op.Outcome == history.Fail)
		if stale && op.F == history.Read && in.Final > 0 && op.Invoke >= in.Final {
			stale, op.StoreRevision = false, 0 // only its own key must be current
		}
		switch {
		case op.Revision == 0 && op.StoreRevision == 0:
		case stale || g.Eventual.Allowed || during(in.Windows, op.Invoke, op.Return):
			exempt++
		default:
			i := windowAfter(in.Windows, op.Invoke)
			periods[i], checked = append(periods[i], op), checked+1
		}
	}
	for _, period := range periods {
		found := raftstate.Revisions(period)
		for i, text := range found.Broken {
			all.Add(found.Anomalies[i], "%s", text)
		}
	}
	all.Skipped = checked == 0
	all.Summary = fmt.Sprintf("%d operations carried a revision; %s.", checked,
		format.Of(len(all.Broken), "contradiction"))
	if exempt > 0 {
		all.Notes = []string{"Revisions were not checked where the guarantee lets them go back."}
	}
	return all
}
