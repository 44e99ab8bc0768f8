package diagnosis

import (
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
)

// register returns the operations on a key, or nil unless it is a register.
func (r Record) register(key string) (ops []*history.Op) {
	for i := range r.Ops {
		op := &r.Ops[i]
		if op.Key != key || op.F == history.Watch {
			continue
		}
		if _, isList := op.Out.(history.List); isList || !op.F.OfRegister() {
			return nil
		}
		ops = append(ops, op)
	}
	return ops
}

// respondingAt returns the read or cas that a known node responded to at a time, or nil.
func respondingAt(ops []*history.Op, at time.Duration) *history.Op {
	for _, op := range ops {
		if op.Return == at && op.Node != "" && (op.F == history.Read || op.F == history.CAS) {
			return op
		}
	}
	return nil
}

// intended returns the value that a change expects, and the one that it writes if it succeeds.
func intended(op *history.Op) (expected, written history.Value) {
	if !op.F.Changes() {
		return nil, nil
	}
	succeeded := *op
	succeeded.Outcome = history.OK
	return succeeded.RegisterValues()
}

func isMismatch(op *history.Op) bool {
	return op.F == history.CAS && op.Outcome == history.Fail && strings.HasPrefix(op.Error, history.ErrorMismatch)
}

// onlyWriteOf returns the one operation that may have written a value, or nil.
func onlyWriteOf(ops []*history.Op, value history.Value) (write *history.Op) {
	for _, op := range ops {
		if _, written := op.RegisterValues(); written == nil || written != value {
			continue
		}
		if write != nil {
			return nil
		}
		write = op
	}
	return write
}

// A miss is a response of a register that lacks an earlier write.
type miss struct {
	wrong  *history.Op
	missed *history.Op // the write, or the read that had returned it
	// witnesses are the operations that found the value of that write, or of one that began after it.
	witnesses []*history.Op
	// source is the only write of the old value, or nil.
	source *history.Op
	// sharing lists the nodes that returned the old value from the wrong operation on, if none returned a newer one.
	sharing []string
}

// missOf returns the miss behind a symptom. found is false for any other symptom.
func (r Record) missOf(s Symptom) (m miss, found bool) {
	if !missesWrite(s) {
		return m, false
	}
	ops := r.register(s.Key)
	wrong := respondingAt(ops, s.At)
	i := slices.IndexFunc(ops, func(op *history.Op) bool { return op.Return == s.Since && op.Outcome == history.OK })
	if wrong == nil || i < 0 {
		return m, false
	}
	m = miss{wrong: wrong, missed: ops[i]}
	old, _ := wrong.RegisterValues()
	value, written := m.missed.RegisterValues()
	if written != nil {
		value = written
	}
	if old == nil || old == value {
		return m, false
	}
	m.source = onlyWriteOf(ops, old)
	m.witnesses = witnessesOf(ops, m.missed, value)
	m.sharing = m.nodesSharing(ops, old)
	return m, true
}

// witnessesOf returns the operations that found the value which another had left, or one that was first written later.
func witnessesOf(ops []*history.Op, missed *history.Op, value history.Value) (witnesses []*history.Op) {
	firstWritten := map[history.Value]time.Duration{history.Absent{}: 0}
	for _, op := range ops {
		_, written := op.RegisterValues()
		if _, seen := firstWritten[written]; !seen {
			firstWritten[written] = op.Invoke
		}
	}
	for _, op := range ops {
		held, _ := op.RegisterValues()
		isNewer := held == value && op.Return > missed.Invoke || firstWritten[held] > missed.Return
		if held != nil && isNewer && op.Node != "" {
			witnesses = append(witnesses, op)
		}
	}
	return witnesses
}

// nodesSharing returns the value of the field sharing. It stops at the next write, which may change every state.
func (m miss) nodesSharing(ops []*history.Op, old history.Value) (nodes []string) {
	next := record.Never
	for _, op := range ops {
		if _, written := op.RegisterValues(); written != nil && op.Invoke > m.wrong.Invoke {
			next = min(next, op.Invoke)
		}
	}
	for _, op := range ops {
		held, _ := op.RegisterValues()
		switch {
		case op.Return < m.wrong.Invoke || op.Return > next && op != m.wrong:
		case slices.Contains(m.witnesses, op):
			return nil
		case held == old && op.Invoke > m.missed.Return && op.Node != "":
			nodes = withNode(nodes, op.Node)
		}
	}
	return nodes
}

// withNode returns sorted names that include one more.
func withNode(nodes []string, node string) []string {
	all := append(slices.Clone(nodes), node)
	slices.Sort(all)
	return slices.Compact(all)
}

// lastWitnessAt returns the last witness that a node served before the wrong operation began, or nil.
func (m miss) lastWitnessAt(node string) *history.Op {
	for _, op := range slices.Backward(m.witnesses) {
		if op.Node == node && op.F == history.Read && op.Return < m.wrong.Invoke {
			return op
		}
	}
	return nil
}

// lastUpset returns the time of the last election or restart of a node before a time. What a node returned before that
// says nothing about its state afterward.
func (r Record) lastUpset(node string, at time.Duration) (last time.Duration) {
	for _, o := range r.electionsDuring(record.Span{To: at + pollDelay}) {
		last = max(last, o.Time)
	}
	for _, o := range r.Observations {
		if o.Node == node && o.Time <= at && !responds(o) {
			last = max(last, o.Time)
		}
	}
	for _, a := range r.Actions {
		if slices.Contains(a.Killed, node) && a.Begun <= at {
			last = max(last, a.To)
		}
	}
	return last
}

// laterWrite returns the earliest write to another register that began after a missed one, and that the node of the
// wrong response had returned since its last upset. It returns nil if there is none.
func (r Record) laterWrite(m miss) (earliest *history.Op) {
	type keyValue struct {
		key   string
		value history.Value
	}
	since := r.lastUpset(m.wrong.Node, m.wrong.Return)
	returned := map[keyValue]bool{}
	for i := range r.Ops {
		op := &r.Ops[i]
		_, isInt := op.Out.(history.Int)
		_, isText := op.Out.(history.Text)
		if op.F == history.Read && op.Outcome == history.OK && (isInt || isText) && op.Node == m.wrong.Node &&
			op.Key != m.wrong.Key && op.Invoke > max(since, m.missed.Return) && op.Return < m.wrong.Invoke {
			returned[keyValue{op.Key, op.Out}] = true
		}
	}
	for i := range r.Ops { // in the order of their invocation
		op := &r.Ops[i]
		_, written := op.RegisterValues()
		if written == nil || !returned[keyValue{op.Key, written}] {
			continue
		}
		if op.Invoke > m.missed.Return {
			return op
		}
		delete(returned, keyValue{op.Key, written}) // the read may have returned this earlier write
	}
	return nil
}
