package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
)

// signatures maps cells of the gallery to the signature that each must have with every seed.
var signatures = map[string]string{
	"drops/registers":            "stale value",
	"renumbers/registers":        "revisions contradict each other",
	"one-byte/registers":         "value that nobody wrote",
	"denies-its-table/registers": "responses: no such table",
	"drops/set":                  "stale value",
	"garbles/set":                "responses: it returned * instead of a list",
	"doubles/log":                "write took effect twice",
	"forgets/lock":               "fencing token did not increase",
	"hurries/lock":               "lock held twice",
	"keeps/lock":                 "free lock reported as held",
	"clings/lock":                "lease does not expire",
	"skips/watch":                "watch missed a change",
	"reorders/watch":             "watch out of order",
	"renumbers/watch":            "watch invented a change",
	"late/watch":                 "late notification",
	"hurries/ephemeral":          "key of a live session gone",
	"keeps/ephemeral":            "key outlived its session",
	"drops/append":               "lost write",
	"halves/bank":                "wrong total",
	"refuses/bank":               "some operations never succeed",
	"drops/queue":                "queue skipped an element",
	"reorders/queue":             "queue out of order",
	"refuses/queue":              "outage",
	"one-refuses/queue":          "node does not recover",
	"doubles/counter":            "counter too high",
	"drops/unique-ids":           "duplicate ID",

	"compacts-unasked/mvcc":    "revision wrongly reported as compacted",
	"announces-first/mvcc":     "watch progress ahead of events",
	"trims-one-more/retention": "retained entry lost",
	"ignores-purges/retention": "removed entry returned",
}

// Catches a checker that gives an anomaly the wrong kind, or whose sentence decides the signature. The seeds put the
// anomalies on different nodes and keys.
func TestRealViolationsHaveStableSignatures(t *testing.T) {
	untested, tested := strings.Fields(every), 0
	for _, c := range cells(gallery) {
		want, listed := signatures[c.String()]
		if !listed {
			continue
		}
		untested, tested = slices.DeleteFunc(untested, func(w string) bool { return w == c.workload }), tested+1
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(2) {
				require.Contains(t, classified(t, inMemory(t, c, seed+1)), want, "seed %d", seed+1)
			}
		})
	}
	require.Empty(t, untested, "add a cell of each workload to signatures")
	require.Len(t, signatures, tested, "signatures names a cell that the gallery lacks")
	for model, lies := range unasked {
		for lie := range strings.FieldsSeq(lies) {
			t.Run("history/"+lie+"/"+model, func(t *testing.T) {
				report := checker.CheckHistory(t.Context(), heard(model, lie), nil, checker.Options{Model: model})
				require.NotEmpty(t, classified(t, report))
			})
		}
	}
}

// classified returns the signatures of a report, and checks that none is merely a masked sentence.
func classified(t *testing.T, r checker.Report) (all []string) {
	t.Helper()
	for i, reason := range r.Reasons {
		if reason.Verdict == record.Violation {
			require.NotNil(t, reason.Anomaly, reason.Text)
			r.Reasons[i].Text = "Nonsense."
		}
	}
	for _, f := range failure.Group(r.Reasons, failure.Run{Members: []string{"n1", "n2", "n3"}}) {
		require.NotRegexp(t, `(?i)process \*|\* s\b|\b[nk]\d`, f.Signature, f.Proof[0])
		require.NotRegexp(t, `(?i)process \d|\d s\b|\d times|\n`, f.Title)
		require.LessOrEqual(t, len(f.Title), 100, f.Title)
		require.NoError(t, failure.Validate([]checker.KnownFailure{{Signature: f.Signature, Link: "x"}}))
		all = append(all, f.Signature)
	}
	return all
}
