package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/workload/sqlspec"
)

// NameResponses is the checker of responses that no correct system could give, whatever happened before.
const NameResponses = "responses"

var responsesRow = row{
	name: NameResponses,
	applies: func(j checkState) bool {
		found := j.impossible()
		return len(found.Broken)+len(found.Unknown) > 0
	},
	conclude: func(j checkState) (string, []record.Reason) { return record.Conclude(j.impossible()) },
}

func (j checkState) impossible() record.Finding {
	found := impossibleResponses(j.evidence.Ops, map[string][]history.Op{j.options.Model: j.evidence.Ops},
		j.evidence.Faults...)
	if n := addImpossibleStatus(&found, j.evidence); n > 0 {
		found.Summary += fmt.Sprintf(" %s reported an impossible status.", format.Of(n, "node"))
	}
	return found
}

// addImpossibleStatus adds the impossible responses to status requests, and returns how many nodes gave one. These
// requests also probe nodes that are not set up yet, so such a response proves a bug only from a node that was ready.
func addImpossibleStatus(found *record.Finding, e record.Evidence) (nodes int) {
	ready, reported := map[string]bool{}, map[string]record.Verdict{}
	for _, o := range e.Observations {
		why, is := strings.CutPrefix(o.Error, history.ErrorImpossible+": ")
		wasReady := ready[o.Node]
		ready[o.Node] = o.Error == ""
		if !is || e.Timeline.Load == 0 || o.Asked < e.Timeline.Load || reported[o.Node] == record.Violation {
			continue
		}
		text := fmt.Sprintf("A status request to %s at %s got a response that no correct system could give: %s.", o.Node,
			hist.Time(o.Time), strings.TrimSuffix(why, "."))
		// A fault may restart a node between two requests.
		if wasReady && len(record.ActiveDuring(e.Faults, record.Span{From: o.Asked - excuses.ResumeTime, To: o.Time})) == 0 {
			reported[o.Node] = record.Violation
			found.Add(record.Anomaly{Kind: record.AnomalyImpossible, Nodes: []string{o.Node}, At: o.Time, Message: why},
				"%s", text)
		} else if reported[o.Node] == "" {
			reported[o.Node] = record.Inconclusive
			record.AddDoubt(found, doubt.StartingStatus,
				text+" If a node may respond like this while it starts or joins, make "+
					"the client report an ordinary failure.")
		}
	}
	return len(reported)
}

// impossibleResponses finds the responses that a client reported as impossible, and the results whose type does not fit
// their model. kinds holds the operations by model. The other checkers would ignore the former like any failed request,
// and may take the latter for an empty result.
func impossibleResponses(ops []history.Op, kinds map[string][]history.Op,
	faults ...record.Fault) (found record.Finding) {
	type response struct {
		op *history.Op
		sqlspec.Finding
	}
	var all []response
	for i := range ops {
		if why, is := strings.CutPrefix(ops[i].Error, history.ErrorImpossible); is {
			findings := sqlspec.DecodeFindings(ops[i].Findings)
			if len(findings) == 0 {
				findings = sqlspec.Findings{{Detail: strings.TrimLeft(why, ": ")}}
			}
			for _, f := range findings {
				all = append(all, response{&ops[i], f})
			}
		}
	}
	for name, ops := range kinds {
		properties := model.PropertiesOf(name)
		fractions := properties.Reads == model.IntegerValue && slices.ContainsFunc(ops, func(op history.Op) bool {
			return op.F == history.Add && !isInteger(op.In)
		})
		for i := range ops {
			if op := &ops[i]; op.Outcome == history.OK && !fractions {
				if want := wantedResult(properties, op); want != "" {
					why := fmt.Sprintf("it returned %s instead of %s", hist.Value(op.Out), want)
					all = append(all, response{op, sqlspec.Finding{Detail: why}})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b response) int { return int(a.op.Index - b.op.Index) })
	for _, r := range all {
		at := r.op.Return
		if at == record.Never {
			at = r.op.Invoke
		}
		if r.Damage {
			if fault := damagingFault(faults, ops, at); fault != "" {
				if len(found.Unknown) == 0 {
					record.AddDoubt(&found, doubt.DamagedFiles, fmt.Sprintf("%s reported damaged data at %s: %s. %s may have "+
						"damaged the files earlier.", r.op.Node, hist.Time(at), strings.TrimSuffix(r.String(), "."), fault))
				}
				continue
			}
		}
		if r.op.SQL != "" {
			if found.Details == nil {
				found.Details = map[int][]string{}
			}
			found.Details[len(found.Broken)] = strings.Split("The statements:\n  "+strings.ReplaceAll(r.op.SQL, "\n", "\n  "), "\n")
		}
		found.Add(record.Anomaly{Kind: record.AnomalyImpossible, Nodes: []string{r.op.Node}, Key: r.op.Key, At: at,
			Message: r.String(), Code: string(r.Code), Operation: r.Kind, SQL: r.op.SQL != ""},
			"Process %d's %s%s at %s got a response that no correct system could give: %s.",
			r.op.Process, strings.TrimSuffix(fmt.Sprintf("%s of %s", r.op.F, r.op.Key), " of "),
			hist.Via(" through", *r.op), hist.Time(at), strings.TrimSuffix(r.String(), "."))
	}
	found.Summary = fmt.Sprintf("The clients received %s.", format.Of(len(all), "impossible response"))
	return found
}

// damagingFault returns the name of a fault that may have left files damaged at a time, or "". It may have hit any
// node, because replicas copy files. Only an audit reads all data.
func damagingFault(faults []record.Fault, ops []history.Op, at time.Duration) string {
	rule := excuses.DamageRule{Verified: func(node string, loss record.Fault) time.Duration {
		audited := record.Never
		for _, op := range ops {
			if op.Class == sqlspec.Audit && op.Outcome == history.OK && op.Node == node && op.Invoke > loss.From {
				audited = min(audited, op.Return)
			}
		}
		return audited
	}}
	for _, d := range rule.Damages(faults) {
		if d.From < at && at <= d.To {
			return d.Fault.Name
		}
	}
	return ""
}

// wantedResult returns the type that the result of a successful operation on an object of a model must have, or "" if
// it has that type.
func wantedResult(of model.Properties, op *history.Op) string {
	_, list := op.Out.(history.List)
	switch {
	case op.F == history.Generate && op.Out == nil:
		return "an ID"
	case op.Out == nil:
	case op.F == history.Watch || op.F == history.WatchStream || op.F == history.Drain || op.F == history.Txn,
		op.F == history.Read && of.Reads == model.ListValue:
		if !list {
			return "a list"
		}
		if of.Integers && op.F == history.Txn && slices.ContainsFunc(hist.Elements(op.Out), func(part history.Value) bool {
			f, _, balance := hist.MicroOp(part)
			return f == history.Read && balance != nil && !isInteger(balance)
		}) {
			return "balances that are integers"
		}
	case op.F == history.Read && of.Reads == model.IntegerValue && !isInteger(op.Out):
		return "an integer"
	case op.F == history.Read && of.Reads == model.TextValue && list:
		return "a string"
	}
	return ""
}

func isInteger(v history.Value) bool {
	_, is := history.CompareIntegers(v, v)
	return is
}
