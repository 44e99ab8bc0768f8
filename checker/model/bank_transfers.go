package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
	"coup/internal/format"
)

// Jepsen's bank workload transfers amounts between accounts and reads all balances at once. Its histories do not
// include the initial balances, so these are inferred: all reads must agree on the total, and each account must have
// some initial balance that explains all of its reads.

// ofTransfers converts transfers and reads of all accounts to transactions. It reports whether there were any
// transfers.
func ofTransfers(ops []history.Op) (txns []history.Op, any bool) {
	if !slices.ContainsFunc(ops, func(op history.Op) bool { return op.F == history.Transfer }) {
		return ops, false
	}
	several := slices.ContainsFunc(ops, func(op history.Op) bool { return op.Key != ops[0].Key }) // each key is a bank
	txns = slices.Clone(ops)
	for i := range txns {
		op := &txns[i]
		account := func(v history.Value) history.Value {
			if !several {
				return v
			}
			return history.Text(op.Key + " " + nameOf(v))
		}
		switch op.F {
		case history.Read:
			var found []history.Value
			for _, entry := range hist.Elements(op.Out) {
				if pair := hist.Elements(entry); len(pair) == 2 {
					found = append(found, history.ListOf(history.Text("r"), account(pair[0]), pair[1]))
				}
			}
			op.In, op.Out = history.ListOf(found...), history.ListOf(found...)
		case history.Transfer:
			named := make(map[history.Value]history.Value)
			for _, entry := range hist.Elements(op.In) {
				if pair := hist.Elements(entry); len(pair) == 2 {
					named[pair[0]] = pair[1]
				}
			}
			amount, _ := named[history.Text("amount")].(history.Int)
			op.In = history.ListOf(history.ListOf(history.Text("add"), account(named[history.Text("from")]), -amount),
				history.ListOf(history.Text("add"), account(named[history.Text("to")]), amount))
			op.Out = nil
		}
		op.F = history.Txn
	}
	return txns, true
}

// agreed returns the most common total, and the number of reads that found it.
func agreed(totals []history.Int) (most history.Int, formatTimes int) {
	found := make(map[history.Int]int)
	for _, total := range totals {
		if found[total]++; found[total] > formatTimes {
			most, formatTimes = total, found[total]
		}
	}
	return most, formatTimes
}

// maxOpenings limits the number of initial balances that are tried for an account.
const maxOpenings = 200

// shownOpenings is the number of initial balances for which a violation is spelled out.
const shownOpenings = 3

// checkUnknownOpening checks an account as a counter with an unknown initial value.
func checkUnknownOpening(j *objectCheck) {
	var first *history.Op
	for _, op := range j.ops {
		if op.F == history.Read && op.Outcome == history.OK && (first == nil || op.Return < first.Return) {
			first = op
		}
	}
	if first == nil {
		return
	}
	held, _ := first.Out.(history.Int)
	openings := map[history.Int]bool{held: true}
	for _, op := range j.ops {
		amount, _ := op.In.(history.Int)
		if op.F != history.Add || op.Outcome == history.Fail || op.Invoke > first.Return {
			continue
		}
		before := make(map[history.Int]bool)
		for opening := range openings {
			before[opening-amount] = true
		}
		if op.Outcome != history.OK || !op.Before(first) { // it may have taken effect after the read
			maps.Copy(before, openings)
		}
		if openings = before; len(openings) > maxOpenings {
			j.undecided = tooManySums
			return
		}
	}
	type refutation struct {
		opening    history.Int
		violations []violation
	}
	var all []refutation
	for _, opening := range slices.Sorted(maps.Keys(openings)) {
		opened := hist.InitialWrite(history.Add, j.key, opening)
		trial := objectCheck{key: j.key, ops: append([]*history.Op{&opened}, j.ops...)}
		checkCounter(&trial)
		if len(trial.violations) == 0 {
			j.undecided = trial.undecided
			return
		}
		all = append(all, refutation{opening, trial.violations})
	}
	// The balance that holds longest is the likeliest, but the proof must rule out the others too.
	slices.SortStableFunc(all, func(a, b refutation) int { return cmp.Compare(b.violations[0].At, a.violations[0].At) })
	why := fmt.Sprintf(" This assumes an opening balance of %d, from the first read, by process %d at %s.", all[0].opening,
		first.Process, hist.Time(first.Return))
	for _, other := range all[1:min(len(all), shownOpenings)] {
		why += fmt.Sprintf(" If it was %d: %s", other.opening, other.violations[0].text)
	}
	if more := len(all) - shownOpenings; more > 0 {
		why += fmt.Sprintf(" With %s, no ordering of the earlier operations explains the reads either.",
			format.Of(more, "other possible balance"))
	}
	j.violations = all[0].violations
	for i := range j.violations {
		j.violations[i].text += why
	}
}
