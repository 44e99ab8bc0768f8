package checker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/consistency"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/guarantee"
)

// NameConsistency is the checker of registers and sets for which a system declares less than linearizability.
const NameConsistency = "consistency"

// setModel is the name of the model of sets.
const setModel = "set"

var consistencyRow = row{
	name:    NameConsistency,
	check:   checkConsistency,
	applies: func(j checkState) bool { return j.findings.consistency != nil },
	conclude: func(j checkState) (string, []Reason) {
		j.report.Scope.Consistency = &j.findings.consistency.Measured
		return record.Conclude(j.findings.consistency.Finding)
	},
	finding: func(j checkState) *Finding { return &j.findings.consistency.Finding },
}

// guarantee returns what the objects of o.Model guarantee.
func (o Options) guarantee() guarantee.Guarantee { return guarantee.For(o.Consistency, o.Model) }

// LossWindows returns the periods of a run in which Options.Consistency allows writes to be lost.
func LossWindows(evidence Evidence, options Options) (spans []Span) {
	for _, w := range consistency.Windows(evidence, options.guarantee(), options.Failover) {
		spans = append(spans, w.Span)
	}
	return spans
}

func checkConsistency(ctx context.Context, j *checkState) {
	g, e := j.options.guarantee(), j.evidence
	if !g.Weak() {
		return
	}
	in := consistency.Input{Final: e.Timeline.Final, Sharded: consistency.Sharded(e.Observations),
		Windows: consistency.Windows(e, g, j.options.Failover), Search: j.options.forRegister()}
	if j.options.LossWindows != nil {
		in.Windows = consistency.Given(j.options.LossWindows, g)
	}
	if j.options.Model == setModel {
		in.Sets = j.strict.Ops
	} else {
		in.Registers = j.strict.Ops
	}
	result := consistency.Check(ctx, in, g)
	if j.options.Model == setModel {
		result.Finding = requireObservation(result.Finding, setModel, in.Sets)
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
	if result.MayLoseEarlier && len(e.Looks) > 0 {
		result.Notes = append(result.Notes, "A loss may have reached back into the previous window, so the data of that "+
			"window was accepted as it was found.")
	}
	j.findings.consistency = &result
}

// historyCatchUp is how long after the last write of a standalone history its reads count as final, unless the
// guarantee has a bound.
const historyCatchUp = 5 * time.Second

// weakModels returns the operations of a standalone history, by model, that a weaker guarantee applies to. Registers
// are not among them if another model, such as that of watches, shares them.
func weakModels(kinds map[string][]history.Op, options Options) map[string][]history.Op {
	weak := map[string][]history.Op{}
	for _, name := range []string{Register, setModel} {
		if len(kinds[name]) > 0 && options.guarantee().Weak() {
			weak[name] = kinds[name]
		}
	}
	for name := range kinds {
		if properties := PropertiesOf(name); properties.Observer != "" || properties.Versioned {
			delete(weak, Register)
		}
	}
	return weak
}

// checkHistoryConsistency checks the registers and sets of a standalone history.
func checkHistoryConsistency(ctx context.Context, registers, sets []history.Op, g guarantee.Guarantee,
	options Options) consistency.Result {
	in := consistency.Input{Registers: registers, Sets: sets, Windows: consistency.Given(options.LossWindows, g),
		Search: options.forRegister()}
	var lastWrite, lastRead time.Duration
	for _, op := range slices.Concat(registers, sets) {
		switch {
		case op.F == history.Read && op.Outcome == history.OK:
			lastRead = max(lastRead, op.Invoke)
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
	catchUp := g.CatchUp(historyCatchUp)
	in.Final = lastWrite + catchUp
	result := consistency.Check(ctx, in, g)
	result.Finding = requireObservation(result.Finding, setModel, sets)
	if g.StaleReads.Allowed && g.StaleReads.Bound == 0 && lastRead < in.Final && len(result.Told) == 0 &&
		!slices.Contains(result.Measured.Held, guarantee.Linearizable) {
		result.Unknown = append(result.Unknown, fmt.Sprintf("No read began at least %v after the last write, so stale "+
			"reads cannot be told from lost writes. End the history with final reads, or declare a bound.", catchUp))
	}
	return result
}

// orderedOps returns the operations whose revisions must follow real time under a guarantee.
func orderedOps(ops []history.Op, g guarantee.Guarantee) []history.Op {
	switch {
	case !g.Weak():
		return ops
	case g.Eventual.Allowed || g.AllowsLoss():
		return nil
	}
	return slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
		return op.F == history.Read || op.Outcome == history.Fail
	})
}
