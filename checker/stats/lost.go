package stats

import (
	"slices"
	"sort"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A loss is an acknowledged change that a later read at the primary lacked.
type loss struct {
	acknowledged time.Duration
	noticed      time.Duration // when that read completed
}

// lostCommits returns the losses of a run, and a value for Failover.Counted. It only measures: whether a loss is
// allowed is for the checkers to decide.
func lostCommits(e record.Evidence, model string) (lost []loss, counted string) {
	switch {
	case model == "" || model == "register":
		return lostWrites(e), countedSome
	case model == "set" || model == "log" || slices.ContainsFunc(e.Ops, appends):
		lost, counted = lostElements(e)
		return append(lost, lostEarlier(e.Looks)...), counted
	}
	return nil, CountedNone
}

// lostEarlier returns the commits to sets and logs that earlier windows of a soak had read, and that are gone now.
func lostEarlier(looks []record.Look) (lost []loss) {
	counted := map[string]bool{}
	for _, l := range looks {
		if l.Again.F != history.Read || l.Again.Type != history.OK || l.Again.Value == l.Read.Value || counted[l.Read.Key] {
			continue
		}
		counted[l.Read.Key] = true
		was, now := hist.Elements(l.Read.Value), hist.Elements(l.Again.Value)
		for _, made := range l.Makers {
			if slices.Contains(was, made.Value) && !slices.Contains(now, made.Value) {
				lost = append(lost, loss{made.Time - l.Clock, l.Again.Time})
			}
		}
	}
	return lost
}

func appends(op history.Op) bool {
	return op.F == history.Txn && slices.ContainsFunc(hist.Elements(op.In), func(part history.Value) bool {
		f, _, _ := hist.MicroOp(part)
		return f == history.Append
	})
}

// atPrimary returns a function that reports whether an operation was served by a writer that was not known to be a
// replica. What a replica lacks may only be late.
func atPrimary(e record.Evidence) func(*history.Op) bool {
	responses := map[string][]record.Observation{}
	for _, o := range e.Observations {
		if o.Error == "" {
			responses[o.Node] = append(responses[o.Node], o)
		}
	}
	return func(op *history.Op) bool {
		own := responses[op.Node]
		i := sort.Search(len(own), func(i int) bool { return own[i].Time > op.Invoke })
		return !e.Reader(op.Node) && (i == 0 || own[i-1].Role == "" || own[i-1].Role == "leader")
	}
}

// eachAccess calls visit for each key that a successful operation on collections has read or added to.
func eachAccess(op *history.Op, visit func(reads bool, key, value history.Value)) {
	switch {
	case op.Outcome != history.OK:
	case op.F == history.Read:
		visit(true, history.Text(op.Key), op.Out)
	case op.F == history.Add || op.F == history.Append:
		visit(false, history.Text(op.Key), op.In)
	case op.F == history.Txn:
		for _, part := range hist.Elements(op.Out) {
			if f, key, value := hist.MicroOp(part); f == history.Read || f == history.Append {
				visit(f == history.Read, key, value)
			}
		}
	}
}

// eachScan calls visit for each scan of a successful transaction, with the pairs of a key and a list that it found.
func eachScan(op *history.Op, visit func(prefix history.Text, found []history.Value)) {
	if op.Outcome != history.OK || op.F != history.Txn {
		return
	}
	for _, part := range hist.Elements(op.Out) {
		if scan := hist.Elements(part); len(scan) == 3 && scan[0] == history.Text("scan") {
			prefix, _ := scan[1].(history.Text)
			visit(prefix, hist.Elements(scan[2]))
		}
	}
}

// lostElements returns the commits that added an element to a set or a list whose last read lacks it.
func lostElements(e record.Evidence) (lost []loss, counted string) {
	type read struct {
		op     *history.Op
		result history.Value
		has    map[history.Value]bool
	}
	last, primary := map[history.Value]*read{}, atPrimary(e)
	note := func(op *history.Op, key, value history.Value) {
		if (last[key] == nil || op.Invoke >= last[key].op.Invoke) && primary(op) {
			last[key] = &read{op: op, result: value}
		}
	}
	written := map[history.Text]bool{}
	scans := map[history.Text]*history.Op{} // the last one of each prefix
	for i := range e.Ops {
		op := &e.Ops[i]
		eachAccess(op, func(reads bool, key, value history.Value) {
			if text, _ := key.(history.Text); reads {
				note(op, key, value)
			} else {
				written[text] = true
			}
		})
		eachScan(op, func(prefix history.Text, found []history.Value) {
			if (scans[prefix] == nil || op.Invoke >= scans[prefix].Invoke) && primary(op) {
				scans[prefix] = op
			}
			for _, entry := range found {
				if pair := hist.Elements(entry); len(pair) == 2 {
					note(op, pair[0], pair[1])
				}
			}
		})
	}
	for key := range written { // a scan is also a read of each key that it did not find
		for end := range len(key) + 1 {
			if scan := scans[key[:end]]; scan != nil && (last[key] == nil || scan.Invoke > last[key].op.Invoke) {
				last[key] = &read{op: scan}
			}
		}
	}
	for _, r := range last {
		r.has = map[history.Value]bool{}
		for _, element := range hist.Elements(r.result) {
			r.has[element] = true
		}
	}
	counted = CountedAll
	for i := range e.Ops {
		op, noticed := &e.Ops[i], record.Never
		eachAccess(op, func(reads bool, key, element history.Value) {
			switch r := last[key]; {
			case reads:
			case r != nil && op.Return < r.op.Invoke && !r.has[element]:
				noticed = min(noticed, r.op.Return)
			case r == nil || e.Timeline.Final == 0 || r.op.Invoke < e.Timeline.Final:
				counted = countedSome
			}
		})
		if noticed != record.Never {
			lost = append(lost, loss{op.Return, noticed})
		}
	}
	return lost, counted
}

// lostWrites returns the writes to registers after which the primary returned an older value, and never theirs again.
func lostWrites(e record.Evidence) (lost []loss) {
	primary := atPrimary(e)
	for _, key := range record.Keys(e) {
		var reads, writes []*history.Op
		written := map[history.Value]time.Duration{nil: hist.Earliest} // by when; nil is the absent key
		lastRead := map[history.Value]time.Duration{}
		for _, op := range key.Ops {
			_, value := hist.Arguments(op)
			switch {
			case op.Outcome == history.Fail:
			case op.F == history.Delete:
				written[nil] = max(written[nil], op.Return)
			case op.F == history.Write || op.F == history.CAS:
				written[value], writes = op.Return, append(writes, op)
			case op.F == history.Read && op.Outcome == history.OK && primary(op):
				lastRead[op.Out], reads = max(lastRead[op.Out], op.Invoke), append(reads, op)
			}
		}
		for _, w := range writes {
			_, value := hist.Arguments(w)
			if i := slices.IndexFunc(reads, func(r *history.Op) bool {
				at, known := written[r.Out]
				return known && at < w.Invoke && w.Return < r.Invoke && lastRead[value] < r.Invoke
			}); i >= 0 {
				lost = append(lost, loss{w.Return, reads[i].Return})
			}
		}
	}
	return lost
}
