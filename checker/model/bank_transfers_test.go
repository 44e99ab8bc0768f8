package model

import (
	"math/rand/v2"
	"slices"
	"strings"

	"coup/checker/internal/hist"
	"coup/history"
)

// randomTransfers returns a random history of a bank whose accounts a, b and c have initial balances.
func randomTransfers(r *rand.Rand) []history.Op {
	ops := having(generator(generateBank), readAll)(r)
	if !slices.ContainsFunc(ops, func(op history.Op) bool { return strings.Contains(hist.Value(op.In), "add") }) {
		return randomTransfers(r)
	}
	first := map[history.Value]history.Int{history.Text("a"): 2, history.Text("b"): 5, history.Text("c"): -1}
	for i := range ops {
		op := &ops[i]
		parts := microOps(op.In)
		if parts[0][0] == history.Text("add") {
			op.F = history.Transfer
			op.In = history.ListOf(history.ListOf(history.Text("from"), parts[0][1]),
				history.ListOf(history.Text("to"), parts[1][1]), history.ListOf(history.Text("amount"), parts[1][2]))
			op.Out = nil
			continue
		}
		var held []history.Value
		for _, part := range parts {
			held = append(held, history.ListOf(part[1], part[2].(history.Int)+first[part[1]]))
		}
		if op.F, op.In = history.Read, nil; op.Outcome == history.OK {
			op.Out = history.ListOf(held...)
		}
	}
	return ops
}

// referenceTransfers reports whether any initial balances explain the history.
func referenceTransfers(ops []history.Op) bool {
	txns, _ := ofTransfers(ops)
	return referenceAccounts(txns, 25)
}
