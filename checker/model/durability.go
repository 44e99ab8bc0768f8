package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

// LeftBehind completes the final reads of a run with the writes that produced them and the writes of unknown outcome.
// clock is when the run started, relative to the start of the series.
func LeftBehind(reads []record.Stored, ops []history.Op, run int, clock time.Duration) (all []record.Stored) {
	if len(reads) > 0 && reads[0].Read.F.Workload() != "" {
		return leftBySpecified(reads, ops, run, clock)
	}
	touching := make(map[history.Value][]*history.Op)
	for i := range ops {
		if op := &ops[i]; op.F.Changes() && op.F != history.Acquire && op.Outcome != history.Fail {
			for _, c := range splitMicroOps(op.F, op.Key, op.In) {
				if was := touching[c.key]; len(was) == 0 || was[len(was)-1] != op {
					touching[c.key] = append(was, op)
				}
			}
		}
	}
	for _, s := range reads {
		read := s.Read
		s.Run, s.Read.Time = run, read.Time+clock
		if read.F == history.Dequeue {
			s.Open = undelivered(touching[history.Text(read.Key)], clock)
			all = append(all, s)
			continue
		}
		writers, open := make(map[any]*history.Op), make(map[*history.Op]bool)
		for _, place := range splitMicroOps(read.F, read.Key, read.Value) {
			elements := make(map[history.Value]bool)
			for _, e := range hist.Elements(place.value) {
				elements[e] = true
			}
			for _, op := range touching[place.key] {
				if open[op] = op.Outcome == history.Info; open[op] {
					continue
				}
				for _, c := range splitMicroOps(op.F, op.Key, op.In) {
					switch {
					case c.f == history.Read || c.key != place.key:
					case elements[c.value]:
						writers[c] = op
					case c.value == place.value, c.f == history.Add && len(elements) == 0:
						writers[place.key] = op
					}
				}
			}
		}
		events := func(ops []*history.Op, as history.Type) (all []history.Event) {
			slices.SortFunc(ops, func(a, b *history.Op) int { return int(a.Index - b.Index) })
			for _, op := range slices.Compact(ops) {
				at := op.Return
				if as == history.Invoke {
					at = op.Invoke
				}
				all = append(all, history.Event{Index: op.Index, Time: at + clock, Process: op.Process, Type: as, F: op.F,
					Key: op.Key, Value: op.In, Node: op.Node})
			}
			return all
		}
		maps.DeleteFunc(open, func(_ *history.Op, open bool) bool { return !open })
		s.Makers = events(slices.Collect(maps.Values(writers)), history.OK)
		s.Open = events(slices.Collect(maps.Keys(open)), history.Invoke)
		all = append(all, s)
	}
	return all
}

// undelivered returns the enqueues among the operations on a drained queue whose element no dequeue returned. Only
// those elements may still come out.
func undelivered(ops []*history.Op, clock time.Duration) (open []history.Event) {
	delivered := make(map[history.Value]bool)
	for _, op := range ops {
		delivered[op.Out] = true
	}
	for _, op := range ops {
		if op.F == history.Enqueue && !delivered[op.In] {
			open = append(open, history.Event{Index: op.Index, Time: op.Invoke + clock, Process: op.Process,
				Type: history.Invoke, F: op.F, Key: op.Key, Value: op.In, Node: op.Node})
		}
	}
	return open
}

// A microOp is one write to a key or one read of it.
type microOp struct {
	f     history.F
	key   history.Value
	old   history.Value // the value that a cas expects
	value history.Value
}

// splitMicroOps splits a transaction into its micro-operations. Any other operation yields a single one.
func splitMicroOps(f history.F, key string, value history.Value) (all []microOp) {
	switch f {
	case history.Compact: // it changes no current value
		return nil
	case history.ReadAtAndWrite:
		_, value = history.RevisionArgument(value)
		f = history.Write
	}
	if f != history.Txn {
		old, wanted := hist.Arguments(&history.Op{In: value})
		return []microOp{{f, history.Text(key), old, wanted}}
	}
	for _, part := range hist.Elements(value) {
		// a scan is a read of each key that it found
		if scan := hist.Elements(part); len(scan) == 3 && scan[0] == history.Text("scan") {
			for _, found := range hist.Elements(scan[2]) {
				if pair := hist.Elements(found); len(pair) == 2 {
					all = append(all, microOp{history.Read, pair[0], nil, pair[1]})
				}
			}
			continue
		}
		f, key, value := hist.MicroOp(part)
		all = append(all, microOp{f, key, nil, value})
	}
	return all
}

// Durability checks later reads of data that earlier runs left behind. Each must find the value that was last read, or
// one that writes of unknown outcome can have produced from it.
func Durability(evidence record.Evidence) (finding record.Finding) {
	places, oldest := make(map[history.Value]bool), time.Duration(0)
	between := make(map[string]int)
	for _, f := range evidence.Faults {
		if f.Attempt == record.Installed {
			between[f.Name]++
		}
	}
	handles := mayBeHandles(evidence.Ops)
	for _, look := range evidence.Looks {
		if look.Read.F == history.Acquire && handles && look.Again.Error == "" {
			continue
		}
		if a, text := describeConflict(look); text != "" {
			finding.Told = append(finding.Told, a.Reason(record.Violation, "%s", text))
			continue
		}
		was := splitMicroOps(look.Read.F, look.Read.Key, look.Read.Value)
		now := make(map[history.Value]microOp)
		for _, c := range splitMicroOps(look.Again.F, look.Again.Key, look.Again.Value) {
			now[c.key] = c
		}
		oldest = max(oldest, look.Clock+look.Again.Time-look.Read.Time)
		if look.Read.F.Workload() != "" {
			places[history.Text(look.Read.Key)] = true
			rereadSpecified(&finding, look)
			continue
		}
		for _, before := range was {
			places[before.key] = true
			made, open := writesIn(look.Makers, before.key), writesIn(look.Open, before.key)
			found := now[before.key]
			if !mayBecome(before, found.value, append(slices.Clip(made), open...), open) {
				finding.Told = append(finding.Told, describeChange(look, before, found, between))
				break
			}
		}
	}
	finding.Summary = fmt.Sprintf("Reread %s from earlier windows, up to %s after the previous read.",
		format.Of(len(places), "key"), format.Time(oldest))
	finding.Told = record.Limit(finding.Told)
	return finding
}

// describeConflict returns a sentence if a later response is wrong in another way than by showing changed data.
func describeConflict(l record.Look) (a record.Anomaly, text string) {
	a = record.Anomaly{Nodes: []string{l.Again.Node}, Key: l.Again.Key, At: l.Again.Time}
	again, at := l.Again, format.Time(l.Clock+l.Again.Time)
	who := subject(&history.Op{Process: again.Process, Node: again.Node})
	switch why, impossible := strings.CutPrefix(again.Error, history.ErrorImpossible); {
	case impossible:
		a.Kind, a.Message = record.AnomalyImpossible, strings.TrimLeft(why, ": ")
		text = fmt.Sprintf("%s read data of window %d at %s, and got a response that no correct system could give%s.", who,
			l.Run, at, why)
		a.Wording = text
	case again.F == history.Generate && again.Value == l.Read.Value:
		a.Kind = record.AnomalyDuplicateID
		text = fmt.Sprintf("%s received the ID %s at %s, but process %d had received the same ID in window %d, at %s.", who,
			hist.Value(again.Value), at, l.Read.Process, l.Run, format.Time(l.Read.Time))
	case again.F == history.Dequeue && again.Value != nil &&
		!slices.ContainsFunc(l.Open, func(e history.Event) bool { return e.Value == again.Value }):
		text = fmt.Sprintf("%s dequeued %s from %s at %s, although window %d had drained that queue, and no such element "+
			"was undelivered.", who, hist.Value(again.Value), again.Key, at, l.Run)
		a.Kind, a.Wording = record.AnomalyDuplicateWrite, text
	}
	return a, text
}

// writesIn returns the writes to key in the events.
func writesIn(events []history.Event, key history.Value) (all []microOp) {
	for _, e := range events {
		for _, c := range splitMicroOps(e.F, e.Key, e.Value) {
			if c.key == key && c.f != history.Read {
				all = append(all, c)
			}
		}
	}
	return all
}

// mayBecome reports whether the writes of unknown outcome in open can have changed a key from was to now. all holds all
// known writes to the key, from which its data type is inferred. A lock is acquired instead of read, and its fencing
// token must have increased.
func mayBecome(was microOp, now history.Value, all, open []microOp) bool {
	kind := was.f
	if kind == history.Read && len(all) > 0 {
		kind = all[0].f
	}
	before, _ := was.value.(history.Int)
	after, integer := now.(history.Int)
	_, listed := hist.OrAbsent(cmp.Or(was.value, now)).(history.List)
	switch {
	case kind == history.Acquire:
		_, token := history.CompareIntegers(was.value, was.value)
		order, numbers := history.CompareIntegers(now, was.value)
		_, wasText := was.value.(history.Text)
		_, isText := now.(history.Text)
		return !token || order > 0 || !numbers && wasText && isText // opaque strings; see checkLock
	case kind == history.Dequeue:
		return true // see describeConflict
	case kind == history.Publish, kind == history.Trim, kind == history.Purge:
		return mayRetain(was.value, now, open)
	case kind == history.Append:
		held, holds := hist.Elements(was.value), hist.Elements(now)
		return len(holds) >= len(held) && slices.Equal(holds[:len(held)], held) && eachOpen(holds[len(held):], open)
	case kind == history.Add && listed:
		more := hist.Elements(now)
		for _, e := range hist.Elements(was.value) {
			i := slices.Index(more, e)
			if i < 0 {
				return false
			}
			more = slices.Delete(more, i, i+1)
		}
		return eachOpen(more, open)
	case kind == history.Add:
		sums := map[history.Int]bool{before: true}
		for _, c := range open {
			for sum := range maps.Clone(sums) {
				amount, _ := c.value.(history.Int)
				sums[sum+amount] = true
			}
		}
		return sums[after] && (integer || now == nil)
	}
	reached := map[history.Value]bool{hist.OrAbsent(was.value): true}
	for range open { // iterate, because one write may enable another cas
		for _, c := range open {
			if c.old == nil || reached[c.old] {
				reached[hist.OrAbsent(c.value)] = true
			}
		}
	}
	return reached[hist.OrAbsent(now)]
}

// eachOpen reports whether each element can be matched with a different write of unknown outcome.
func eachOpen(elements []history.Value, open []microOp) bool {
	left := slices.Clone(open)
	for _, e := range elements {
		i := slices.IndexFunc(left, func(c microOp) bool { return c.value == e })
		if i < 0 {
			return false
		}
		left = slices.Delete(left, i, i+1)
	}
	return true
}

// describeChange describes how a key changed, which write had produced its earlier value, and which faults occurred in
// between.
func describeChange(l record.Look, was, now microOp, between map[string]int) record.Reason {
	held, holds := hist.Elements(was.value), hist.Elements(now.value)
	lost := slices.DeleteFunc(slices.Clone(held), func(e history.Value) bool { return slices.Contains(holds, e) })
	before, after, details := hist.Value(was.value), hist.Value(now.value), []string(nil)
	if len(held)+len(holds) > 0 {
		details = []string{fmt.Sprintf("It held %s, and then %s.", before, after)}
		before, after = format.Of(len(held), "element"), format.Of(len(holds), "element")
	}
	text := fmt.Sprintf("%s held %s at %s, and %s at %s, although no client changed it in between.",
		strings.Trim(hist.Value(was.key), `"`), before, format.Time(l.Read.Time), after, format.Time(l.Clock+l.Again.Time))
	a := record.Anomaly{Kind: record.AnomalyChangedData, Key: l.Read.Key, At: l.Again.Time}
	if was.f == history.Acquire {
		a.Kind = record.AnomalyTokenReset
		text = fmt.Sprintf("%s was acquired at %s with token %s, and at %s with %s: tokens must increase.",
			l.Read.Key, format.Time(l.Read.Time), before, format.Time(l.Clock+l.Again.Time), after)
	}
	if len(lost) > 0 {
		text += fmt.Sprintf(" The element %s is missing.", hist.Value(lost[0]))
	}
	for _, made := range slices.Backward(l.Makers) {
		if slices.ContainsFunc(writesIn([]history.Event{made}, was.key),
			func(c microOp) bool { return len(lost) == 0 || c.value == lost[0] }) {
			text += fmt.Sprintf(" Process %d had written it%s by %s.", made.Process,
				hist.Via(" through", history.Op{Node: made.Node}), format.Time(made.Time))
			a.Nodes = []string{made.Node}
			break
		}
	}
	sum := maps.Clone(l.Faults)
	for fault, n := range between {
		if sum == nil {
			sum = make(map[string]int)
		}
		sum[fault] += n
	}
	faults := []string{"none"}
	for i, fault := range slices.Sorted(maps.Keys(sum)) {
		faults = append(faults[:i], fmt.Sprintf("%s (%d)", fault, sum[fault]))
	}
	reason := a.Reason(record.Violation, "%s Faults in between: %s.", text, strings.Join(faults, ", "))
	reason.Details = details
	return reason
}
