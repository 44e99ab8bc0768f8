package model

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/specification"
	"coup/history"
	"coup/internal/format"
)

// specified returns the Model for a workload's Porcupine model.
func specified(s specification.Specification) Model {
	m := Model{Name: specification.ModelName(s.Workload), Summary: s.Summary, does: s.Operations, specification: &s}
	if slices.ContainsFunc(s.Operations, func(f history.F) bool { return f.Final() && f.Changes() }) {
		m.properties.SoakLimit = "The workload's final operation modifies its key, so no key of an earlier window was checked again."
	}
	return m.WithLimits(context.Background(), register.Options{})
}

// WithLimits returns a copy of m that stops searching when ctx ends or a time limit in options is reached, and that
// draws its counterexamples in options.Pages. It affects only the Porcupine model of a workload.
func (m Model) WithLimits(ctx context.Context, options register.Options) Model {
	if m.specification != nil {
		m.check = func(ops []history.Op, c conditions) record.Finding {
			return checkSpecified(ctx, m.specification, ops, c.evidence, options.WithDefaults())
		}
	}
	return m
}

// A counterexample is the shortest prefix of an object's history that has no linearization.
type counterexample struct {
	key     string
	ops     []history.Op
	culprit history.Op // the operation whose completion ends the prefix
}

// maxExplained is the number of counterexamples that are minimized and drawn.
const maxExplained = 3

// checkSpecified checks that the history of each key is linearizable with respect to a workload's model.
func checkSpecified(ctx context.Context, spec *specification.Specification, ops []history.Op, evidence record.Evidence,
	options register.Options) (finding record.Finding) {
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	if i := slices.IndexFunc(ops, func(op history.Op) bool { return !slices.Contains(spec.Operations, op.F) }); i >= 0 {
		finding.Unknown = []string{fmt.Sprintf("No operation was checked: this program's workload %s has no operation %s.",
			spec.Workload, string(ops[i].F))}
		return finding
	}
	g := newGuard(ctx, spec, ops, options.KeyTimeout)
	keys, consistent, results := hist.ByKey(ops), 0, 0
	var found []counterexample
	for i, key := range keys {
		c, undecided := g.checkObject(key.Key, key.Ops)
		if g.defect.Load() != nil { // none of the model's results can be trusted
			return record.Finding{Summary: fmt.Sprintf("The model of %s is defective.", spec.Workload),
				Disputed: []string{g.describeDefect()}}
		}
		switch {
		case c != nil:
			found = append(found, *c)
		case undecided != "":
			record.AddDoubt(&finding, doubt.Undecided, g.describeUnsure(key.Key, undecided))
		default:
			consistent++
			results += len(slices.DeleteFunc(relevantTo(key.Ops), func(op history.Op) bool { return op.Outcome != history.OK }))
		}
		if rest := len(keys) - i - 1; rest > 0 && (g.abandoned || ctx.Err() != nil) {
			finding.Unknown = append(finding.Unknown, fmt.Sprintf("The check ended with %s left.", format.Of(rest, "key")))
			break
		}
	}
	switch {
	case consistent < len(keys):
	case results == 0:
		finding.Unknown = []string{fmt.Sprintf("No operation of the workload %s succeeded, so nothing was checked.",
			spec.Workload)}
	case !g.rejects:
		finding.Unknown = []string{fmt.Sprintf("The model of the workload %s accepted every step, even with results that "+
			"coup had altered, so it could not have found a violation: make Step compare the output with the state.",
			spec.Workload)}
	}
	slices.SortStableFunc(found, func(a, b counterexample) int { return cmp.Compare(a.culprit.Return, b.culprit.Return) })
	for i, c := range found {
		if i < maxExplained {
			finding.Told = append(finding.Told, g.explain(c, evidence, options))
		} else {
			finding.Add(g.anomaly(c), "%s", g.headline(c))
		}
	}
	if g.defect.Load() != nil { // it showed only in an explanation
		finding.Disputed = []string{g.describeDefect()}
	}
	finding.Summary = fmt.Sprintf("%d of %s are linearizable by the model of %s, %s.", consistent,
		format.Of(len(keys), "key"), spec.Workload, format.Of(len(ops), "operation"))
	return finding
}

// relevantTo returns the operations that a model sees: those that succeeded, and those that may have had an effect.
func relevantTo(ops []history.Op) []history.Op {
	return slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
		return op.Outcome == history.Fail || op.Outcome == history.Info && !op.F.Changes()
	})
}

// checkObject checks the operations on one key. If it cannot decide, undecided says what the model did.
func (g *guard) checkObject(key string, ops []history.Op) (c *counterexample, undecided string) {
	for _, part := range g.partition(relevantTo(ops)) {
		if c != nil { // only an earlier violation matters, since its time decides which fault is suspected
			part = relevantTo(register.Until(part, c.culprit.Return-1))
		}
		s := g.search(part, routineAudits)
		if s.result == porcupine.Illegal {
			// Before the system is accused, the model is audited on every step that the accusation rests on.
			s = g.search(part, thoroughAudits)
		}
		switch s.result {
		case porcupine.Unknown:
			undecided = s.undecided
		case porcupine.Illegal:
			culprit, _ := register.FirstViolation(part, func(prefix []history.Op) bool {
				return g.search(relevantTo(prefix), 0).result == porcupine.Illegal
			})
			c = &counterexample{key, relevantTo(register.Until(part, culprit.Return)), *culprit}
			g.auditViolation(*c, part, ops)
		}
	}
	if c != nil {
		return c, ""
	}
	return nil, undecided
}

func (g *guard) describeDefect() string {
	return fmt.Sprintf("The model of the workload %s %s.", g.spec.Workload, *g.defect.Load())
}

func (g *guard) describeUnsure(key, undecided string) string {
	return fmt.Sprintf("%s could not be checked: the model of the workload %s %s.", key, g.spec.Workload, undecided)
}

func (g *guard) anomaly(c counterexample) record.Anomaly {
	return record.Anomaly{Kind: record.AnomalyModel, Nodes: []string{c.culprit.Node}, Key: c.key, At: c.culprit.Return,
		Workload: g.spec.Workload, Operation: c.culprit.F.String()}
}

// headline describes a counterexample in one sentence.
func (g *guard) headline(c counterexample) string {
	return fmt.Sprintf("%s stopped being linearizable at %s: %s, which the model of %s allows in no ordering of the "+
		"earlier operations.", c.key, hist.Time(c.culprit.Return), hist.Action(c.culprit), g.spec.Workload)
}

// The limits of an explanation.
const (
	maxRemovalSearches = 200 // searches for operations that a counterexample does not need
	maxListed          = 20  // operations in the text
	maxProof           = 200 // operations in the diagram; a longer counterexample has only those of the text
)

// explain minimizes a counterexample, and describes and draws it.
func (g *guard) explain(c counterexample, evidence record.Evidence, options register.Options) record.Reason {
	reason := g.anomaly(c).Reason(record.Violation, "%s", g.headline(c))
	ops := g.minimize(c)
	s := g.newSearch(0)
	s.culprit = c.culprit.Index
	if s.run(ops); s.result == porcupine.Illegal && !s.culpritAccepted && len(s.culpritStates) > 0 {
		reason.Details = append(reason.Details,
			"That result is impossible in each state that the earlier operations can lead to: "+
				hist.List(s.culpritStates, maxStates)+".")
	}
	heading := fmt.Sprintf("The model forbids this history of %s on %s:", format.Of(len(ops), "operation"), c.key)
	proof := slices.SortedStableFunc(slices.Values(ops), func(a, b history.Op) int {
		return cmp.Compare(listedAt(a), listedAt(b))
	})
	listed := proof
	if len(ops) > maxListed {
		heading = fmt.Sprintf("The model forbids a history of %d operations on %s. These matter most:", len(ops), c.key)
		chosen := g.mostRelevant(ops, c.culprit)
		listed = slices.DeleteFunc(slices.Clone(proof), func(op history.Op) bool { return !chosen[op.Index] })
	}
	reason.Details = append(reason.Details, heading)
	for _, op := range listed {
		reason.Details = append(reason.Details, "  "+hist.Describe(op)+".")
	}
	if len(proof) > maxProof {
		proof = listed
	}
	for _, op := range proof {
		step := record.Operation{Text: hist.Action(op), From: op.Invoke}
		if op.Outcome == history.OK {
			step.To = op.Return
		}
		reason.Proof = append(reason.Proof, step)
	}
	if s.result == porcupine.Illegal {
		s = g.newSearch(0)
		reason.Page = register.Draw(s.model(), s.active, c.key, ops, evidence, options)
	}
	return reason
}

// mostRelevant selects maxListed operations of a counterexample, by Index. After the culprit, it prefers those whose
// loss would explain the violation, then those that have the culprit's value, and then the latest.
func (g *guard) mostRelevant(ops []history.Op, culprit history.Op) map[int64]bool {
	scores, deadline := map[int64]int{}, time.Now().Add(g.timeout)
	for i, op := range slices.Backward(ops) {
		if op.Index == culprit.Index {
			scores[op.Index] += 4
		}
		if op.Outcome == history.OK && time.Now().Before(deadline) && g.trial(slices.Delete(slices.Clone(ops), i, i+1), nil) {
			scores[op.Index] += 2
		}
		if slices.ContainsFunc([]history.Value{op.In, op.Out}, func(v history.Value) bool {
			return v != nil && (v == culprit.In || v == culprit.Out)
		}) {
			scores[op.Index]++
		}
	}
	ranked := slices.SortedStableFunc(slices.Values(ops), func(a, b history.Op) int {
		return cmp.Or(scores[b.Index]-scores[a.Index], cmp.Compare(listedAt(b), listedAt(a)))
	})
	chosen := map[int64]bool{}
	for _, op := range ranked[:maxListed] {
		chosen[op.Index] = true
	}
	return chosen
}

// listedAt returns an operation's position in an explanation: its completion, so that the culprit comes last, or its
// invocation if it has none.
func listedAt(op history.Op) time.Duration {
	if op.Outcome == history.Info {
		return op.Invoke
	}
	return op.Return
}

// minimize removes operations that never changed the state, as long as the rest has no linearization. It keeps all
// others, because without the cause of a result any history would look like a counterexample.
func (g *guard) minimize(c counterexample) []history.Op {
	s := g.newSearch(0)
	s.modified = map[int64]bool{}
	if s.run(c.ops); s.result != porcupine.Illegal {
		return c.ops
	}
	removable := slices.DeleteFunc(slices.Clone(c.ops), func(op history.Op) bool {
		modified, stepped := s.modified[op.Index]
		return op.Index == c.culprit.Index || modified || op.F.Changes() && (!stepped || op.Outcome != history.OK)
	})
	ops, searches, deadline := c.ops, 0, time.Now().Add(g.timeout)
	for size := len(removable); size > 0; size /= 2 {
		for chunk := range slices.Chunk(removable, size) {
			rest := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
				return slices.ContainsFunc(chunk, func(other history.Op) bool { return other.Index == op.Index })
			})
			if len(rest) == len(ops) {
				continue
			}
			if searches++; searches > maxRemovalSearches || time.Now().After(deadline) {
				return ops
			}
			switch g.search(rest, 0).result {
			case porcupine.Illegal:
				ops = rest
			case porcupine.Unknown:
				return ops
			}
		}
	}
	return ops
}
