package model

import (
	"fmt"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Counter checks that counters are linearizable. A counter starts at 0, Add adds a number to it, and Read returns it.
//
// Counter first looks for a read outside the bounds that the additions allow. If there is none, it searches all
// possible states of the counter.
func Counter(ops []history.Op) record.Finding { return each(ops, "counters", "counter", checkCounter) }

// counting is the state of a read that is in flight.
type counting struct {
	least, most int64       // bounds on the counter since the read was invoked
	before      *history.Op // the read with the highest value among those that completed before this one
}

const tooManySums = "too many sums are possible"

func checkCounter(j *objectCheck) {
	for _, op := range j.ops {
		if _, number := op.In.(history.Int); op.F == history.Add && op.Outcome != history.Fail && !number {
			j.model, j.undecided = "", fmt.Sprintf("%s was added, which is not an integer", hist.Value(op.In))
			return
		}
	}
	least, most := int64(0), int64(0) // current bounds on the counter
	grows := true
	under := make(map[*history.Op]*counting)
	var greatest *history.Op // the completed read with the highest value
	for _, e := range hist.Events(j.ops) {
		op := e.Op
		switch {
		case op.Outcome == history.Fail:
		case op.F == history.Add:
			n := int64(op.In.(history.Int))
			grows = grows && n >= 0
			if e.Begins == (n > 0) {
				most += n
			} else {
				least += n
			}
			for _, read := range under {
				read.least, read.most = min(read.least, least), max(read.most, most)
			}
		case op.F != history.Read || op.Outcome != history.OK:
		case !reads("counter", op.Out):
			j.model, j.undecided = "", fmt.Sprintf("%s was read, which is not an integer", hist.Value(op.Out))
			return
		case e.Begins:
			under[op] = &counting{least, most, greatest}
		default:
			held, _ := op.Out.(history.Int)
			read := under[op]
			delete(under, op)
			what := fmt.Sprintf("%s read %d in %s at %s, although", subject(op), held, j.key, hist.Time(op.Return))
			switch {
			case int64(held) < read.least:
				j.addViolation(record.AnomalyMissedWrite, op, op.Invoke,
					"%s the counter had been at least %d ever since %s.", what, read.least, hist.Time(op.Invoke))
			case int64(held) > read.most:
				j.addViolation(record.AnomalyCounterTooHigh, op, op.Invoke,
					"%s the counter had been at most %d ever since %s.", what, read.most, hist.Time(op.Invoke))
			case grows && read.before != nil && read.before.Out.(history.Int) > held:
				j.addViolation(record.AnomalyReadWentBack, op, read.before.Return, "%s process %d had read %s at %s.",
					what, read.before.Process, hist.Value(read.before.Out), hist.Time(read.before.Return))
			}
			if _, number := op.Out.(history.Int); number && (greatest == nil || greatest.Out.(history.Int) < held) {
				greatest = op
			}
		}
	}
	if len(j.violations) > 0 {
		return
	}
	switch read, sure := impossibleSum(j.ops); {
	case !sure:
		j.undecided = tooManySums
	case read != nil:
		j.reportUnexplained(read)
	}
}
