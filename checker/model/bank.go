package model

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/txn"
	"coup/history"
)

// bank checks transactions that transfer money between accounts. Each transaction must consist of adds that sum to
// zero.
//
// A transaction that reads all accounts of a group that is connected by transfers must find the group's initial total.
// An account without transfers is a group by itself. In addition, each account must behave as a counter, so no
// acknowledged transfer may be lost.
//
// Accounts start at 0, except in a history of history.Transfer operations, whose initial balances are inferred from the
// reads.
//
// It checks at the isolation level of c. An empty level means the strictest.
func bank(ops []history.Op, c conditions) (finding record.Finding) {
	ops, unknown := ofTransfers(ops)
	group := make(map[history.Value]history.Value) // union-find parent of each account
	var of func(account history.Value) history.Value
	of = func(account history.Value) history.Value {
		if next, known := group[account]; known && next != account {
			group[account] = of(next)
			return group[account]
		}
		group[account] = account
		return account
	}
	first := make(map[history.Value]history.Int) // initial balances
	for _, op := range ops {
		var one history.Value
		sum := history.Int(0)
		for _, part := range hist.Elements(op.In) {
			f, account, value := hist.MicroOp(part)
			if of(account); f != history.Add || op.Outcome == history.Fail {
				continue
			}
			amount, _ := value.(history.Int)
			if op.Process == hist.NoProcess {
				first[account] += amount
				continue
			}
			if sum += amount; one == nil {
				one = of(account)
			}
			group[of(account)] = one
		}
		if sum != 0 {
			finding.Unknown = append(finding.Unknown,
				fmt.Sprintf("A transaction of process %d at %s adds %d to the total, so the expected total is unknown.", op.Process,
					hist.Time(op.Invoke), sum))
			return finding
		}
	}
	size, right := make(map[history.Value]int), make(map[history.Value]history.Int)
	for account := range group {
		size[of(account)]++
		right[of(account)] += first[account]
	}
	type reading struct {
		op    *history.Op
		group history.Value
		total history.Int
	}
	var found []reading // reads that cover all accounts of a group
	totals := make(map[history.Value][]history.Int)
	for i := range ops {
		op := &ops[i]
		if op.Outcome != history.OK {
			continue
		}
		total, met := make(map[history.Value]history.Int), make(map[history.Value]int)
		changed := false
		for _, part := range hist.Elements(op.Out) {
			f, account, value := hist.MicroOp(part)
			if changed = changed || f != history.Read; f == history.Read {
				held, _ := value.(history.Int)
				total[of(account)] += held
				met[of(account)]++
			}
		}
		for account, sum := range total {
			if changed || met[account] != size[account] {
				continue
			}
			found, totals[account] = append(found, reading{op, account, sum}), append(totals[account], sum)
		}
	}
	algorithm, wrong := checkCounter, 0
	why := make(map[history.Value]string)
	if unknown {
		algorithm = checkUnknownOpening
		for group, all := range totals {
			total, formatTimes := agreed(all)
			one := found[slices.IndexFunc(found, func(r reading) bool { return r.group == group && r.total == total })].op
			right[group], why[group] = total, fmt.Sprintf(", as %d of %d reads found, such as that of process %d at %s",
				formatTimes, len(all), one.Process, hist.Time(one.Return))
		}
	}
	for _, r := range found {
		if must := right[r.group]; r.total != must {
			wrong++
			finding.Add(record.Anomaly{Kind: record.AnomalyWrongTotal, Nodes: []string{r.op.Node}, At: r.op.Return},
				"Process %d found a total of %d%s at %s, but the total must be %d%s: %s.", r.op.Process, r.total,
				hist.Via(" at", *r.op), hist.Time(r.op.Return), must, why[r.group], hist.Value(r.op.Out))
		}
	}
	finding.Summary = fmt.Sprintf("%d of %d reads of all accounts found the right total.", len(found)-wrong, len(found))
	if len(found) == 0 {
		finding.Unknown = append(finding.Unknown, "No transaction read all accounts.")
	}
	var bounded atomic.Int64 // accounts that were only checked against their least and greatest possible balance
	accounts := each(counters(ops, c), "accounts", "", func(j *objectCheck) {
		if algorithm(j); j.undecided == tooManySums {
			if j.undecided = ""; unknown || !checkLastBalances(j) {
				bounded.Add(1)
			}
		}
	})
	finding.Summary += " " + accounts.Summary
	if n := bounded.Load(); n > 0 {
		finding.Summary += fmt.Sprintf(" For %d of them only the bounds of the balance could be checked.", n)
	}
	for i, a := range accounts.Anomalies {
		finding.Add(a, "%s", accounts.Broken[i])
	}
	finding.Unknown = append(finding.Unknown, accounts.Unknown...)
	return finding
}

// behind is how far a replica that serves a read may lag, if the isolation level does not respect real time.
const behind = time.Second

// counters splits the transactions into counter operations on individual accounts. If the level allows stale reads, it
// keeps only the reads that were invoked after all transfers, and at a reader endpoint only the final ones.
func counters(ops []history.Op, c conditions) (all []history.Op) {
	guaranteed, err := txn.FindLevel(c.isolation)
	strict := err != nil || guaranteed.RealTime()
	changed := time.Duration(0) // invocation time of the last transfer
	for _, op := range ops {
		sums := make(map[history.Value]history.Int)
		var order []history.Value
		for _, part := range hist.Elements(op.In) {
			if f, account, value := hist.MicroOp(part); f == history.Add {
				if _, met := sums[account]; !met {
					order = append(order, account)
				}
				amount, _ := value.(history.Int)
				sums[account] += amount
				changed = max(changed, op.Invoke)
			}
		}
		one := op
		for _, account := range order {
			one.F, one.Key, one.In, one.Out = history.Add, nameOf(account), sums[account], nil
			all = append(all, one)
		}
		for _, part := range hist.Elements(op.Out) {
			f, account, value := hist.MicroOp(part)
			if _, adds := sums[account]; f == history.Read && op.Outcome == history.OK && !adds {
				one.F, one.Key, one.In, one.Out = history.Read, nameOf(account), nil, value
				all = append(all, one)
			}
		}
	}
	if strict {
		return all
	}
	kept := all[:0]
	for _, op := range all {
		if op.F == history.Read {
			if op.Invoke <= changed || c.evidence.Reader(op.Asked) && (c.settled == 0 || op.Invoke < c.settled) {
				continue
			}
			op.Invoke -= behind
		}
		kept = append(kept, op)
	}
	return kept
}

// nameOf returns an account's name for display.
func nameOf(account history.Value) string {
	if name, text := account.(history.Text); text {
		return string(name)
	}
	return hist.Value(account)
}
