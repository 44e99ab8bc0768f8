package model

import (
	"context"
	"fmt"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/specification"
	"coup/history"
	"coup/internal/format"
)

// The state of a workload's own model is opaque, and one result need not determine it. A soak therefore keeps all
// modifying operations on such a key, and checks them again together with each later read.

// leftBySpecified is LeftBehind for a workload with its own model. It keeps nothing if the final operation modifies the
// object. Makers holds both the invocation and the completion of each acknowledged operation.
func leftBySpecified(reads []record.Stored, ops []history.Op, run int, clock time.Duration) (all []record.Stored) {
	byKey := make(map[string][]history.Op)
	for _, key := range hist.ByKey(relevantTo(ops)) {
		byKey[key.Key] = key.Ops
	}
	for _, s := range reads {
		if s.Read.F.Changes() {
			continue
		}
		s.Run, s.Read.Time = run, s.Read.Time+clock
		for _, op := range byKey[s.Read.Key] {
			e := history.Event{Index: op.Index, Time: op.Invoke + clock, Process: op.Process, Type: history.Invoke, F: op.F,
				Key: op.Key, Value: op.In, Node: op.Node}
			if done := e; op.Outcome == history.Info {
				s.Open = append(s.Open, e)
			} else if op.F.Changes() {
				done.Index, done.Time, done.Type, done.Value = op.Completion, op.Return+clock, history.OK, op.Out
				s.Makers = append(s.Makers, e, done)
			}
		}
		all = append(all, s)
	}
	return all
}

// rereadSpecified checks a later read of a key whose workload has its own model, and adds any problem to finding.
func rereadSpecified(finding *record.Finding, look record.Look) {
	if look.Again.Value == look.Read.Value {
		return
	}
	m, err := Find(specification.ModelName(look.Read.F.Workload()))
	if err != nil {
		finding.Unknown = append(finding.Unknown, fmt.Sprintf("%s could not be checked: %v.", look.Read.Key, err))
		return
	}
	var ops []history.Op
	add := func(e history.Event, outcome history.Type, end time.Duration, result history.Value) {
		ops = append(ops, history.Op{Index: e.Index, Process: e.Process, F: e.F, Key: e.Key, In: e.Value, Out: result,
			Invoke: e.Time, Return: end, Outcome: outcome, Node: e.Node})
	}
	for i := 0; i+1 < len(look.Makers); i += 2 {
		add(look.Makers[i], history.OK, look.Makers[i+1].Time, look.Makers[i+1].Value)
	}
	for _, e := range look.Open {
		add(e, history.Info, history.Never, nil)
	}
	for i, e := range []history.Event{look.Read, look.Again} { // both began after every acknowledged operation
		result := e.Value
		e.Index, e.Process, e.Time, e.Value = int64(-2-i), -1-i, hist.LastEvent(ops)+1, nil
		add(e, history.OK, e.Time+1, result)
	}
	g := newGuard(context.Background(), m.specification, ops, register.Options{}.WithDefaults().KeyTimeout)
	switch c, undecided := g.checkObject(look.Read.Key, ops); {
	case g.defect.Load() != nil:
		finding.Disputed = append(finding.Disputed, g.describeDefect())
	case c != nil:
		finding.Add(record.Anomaly{Kind: record.AnomalyChangedData, Key: look.Read.Key, At: look.Again.Time,
			Workload: g.spec.Workload, Operation: look.Read.F.String()},
			"%s of %s returned %s at %s, and %s at %s, although no client changed it in "+
				"between. The model of %s does not allow that.", look.Read.F, look.Read.Key, hist.Value(look.Read.Value),
			format.Time(look.Read.Time), hist.Value(look.Again.Value), format.Time(look.Clock+look.Again.Time),
			g.spec.Workload)
	case undecided != "":
		finding.Unknown = append(finding.Unknown, g.describeUnsure(look.Read.Key, undecided))
	}
}
