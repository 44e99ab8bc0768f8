package failure

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

func judge(model string, ops []history.Op) []record.Reason {
	for i := range ops {
		ops[i].Index, ops[i].Process = int64(i), i
	}
	evidence := record.Evidence{Ops: ops, Timeline: record.Timeline{Load: seconds(1)}}
	return checker.Judge(context.Background(), evidence, checker.Options{Model: model}).Reasons
}

func labels(failures []checker.Failure) map[string]string {
	all := map[string]string{}
	for _, f := range failures {
		all[f.Signature] = f.Known
	}
	return all
}

func TestAKnownFailureDoesNotCoverAnomaliesThatAreOnlyCounted(t *testing.T) {
	const lost, stale = lostWrite, staleValue
	entry := []checker.KnownFailure{{Signature: lost, Causes: []string{PowerLoss}, Link: "x"}}
	faults := events(injected(1, "kill-all", 10, 11, members...), injected(2, "isolate-follower", 40, 45, "n3"))
	one := history.Int(1)
	for model, c := range map[string]struct {
		write   history.F
		nothing history.Value
		one     history.Value
	}{"": {history.Write, nil, one}, "set": {history.Add, history.ListOf(), history.ListOf(one)}} {
		t.Run(model, func(t *testing.T) {
			var ops []history.Op
			for i := range 30 {
				key := fmt.Sprint("k", i)
				ops = append(ops, op(c.write, key, one, "n1", 9.9), op(history.Read, key, c.nothing, members[i%3], 12))
				ops = append(ops, op(history.Read, key, c.nothing, "n3", 42)) // it stays lost during the partition
			}
			group := func(known []checker.KnownFailure, more ...history.Op) []checker.Failure {
				ops := append(ops[:len(ops):len(ops)], more...)
				return Group(judge(model, ops), Run{Members: members, Ops: ops, Events: faults, Known: known})
			}
			require.Equal(t, map[string]string{lost: "x"}, labels(group(entry)))

			found := group(entry, failed(op(c.write, "z", one, "n1", 50)), op(history.Read, "z", c.one, "n1", 51))
			require.Equal(t, map[string]string{lost: "x", failedOp: ""}, labels(found))
			require.Contains(t, found[1].Proof[0], "had failed")
			require.Empty(t, found[1].Reasons)

			missed := []history.Op{op(c.write, "z", one, "n1", 43), op(history.Read, "z", c.nothing, "n3", 44)}
			require.Equal(t, map[string]string{lost: "x", stale: ""}, labels(group(entry, missed...)))

			// A batch labels failures after they have been grouped.
			found = group(nil, append(missed, op(history.Read, "z", c.nothing, "n2", 46))...)
			Label(found, entry)
			require.Equal(t, map[string]string{lost: ""}, labels(found))
			require.Contains(t, NearMisses(found, entry)[0], `the cause "partition"`)
			Label(found, append(entry, checker.KnownFailure{Signature: lost, Causes: []string{Partition}, Link: "y"}))
			require.Equal(t, map[string]string{lost: "x"}, labels(found))
		})
	}
}

func TestAKnownFailureDoesNotCoverAnomaliesThatWereNotDescribed(t *testing.T) {
	reasons := []record.Reason{
		{Verdict: record.Violation, Checker: checker.NameObjects, Text: "A write had failed, but took effect."},
		{Verdict: record.Violation, Checker: checker.NameObjects, Text: "And 5 more of the same kind.", More: 5}}
	require.Equal(t, []string{failedOp}, signatures(groupSentences(reasons, Run{})))
	found := groupSentences(reasons, Run{Known: []checker.KnownFailure{{Signature: failedOp, Link: "x"}}})
	require.Equal(t, map[string]string{failedOp: "x", "objects: unclassified anomalies": ""}, labels(found))
	require.Equal(t, 5, found[1].Symptoms)
}

func TestReturnedTextDoesNotDecideTheSignature(t *testing.T) {
	found := groupHistory("", nil, op(history.Read, "k", history.Text("the write had failed"), "n1", 1))
	require.Equal(t, []string{unwritten}, signatures(found))
}

// writeSkews returns the reasons for a history that has an impossible response, and a write skew with each statement.
func writeSkews(t *testing.T, statements ...string) []record.Reason {
	lines := `{"process":0,"type":"invoke","f":"txn","value":[["r","z",null]]}
{"process":0,"type":"fail","f":"txn","error":"impossible_response: gone"}
`
	for i, sql := range statements {
		lines += fmt.Sprintf(`{"process":0,"type":"invoke","f":"txn","value":[["r","x%[1]d",null],["append","y%[1]d",1]]}
{"process":1,"type":"invoke","f":"txn","value":[["r","y%[1]d",null],["append","x%[1]d",1]]}
{"process":0,"type":"ok","f":"txn","value":[["r","x%[1]d",null],["append","y%[1]d",1]],"sql":%[2]q}
{"process":1,"type":"ok","f":"txn","value":[["r","y%[1]d",null],["append","x%[1]d",1]]}
`, i, sql)
	}
	var events []history.Event
	_, err := history.Scan(strings.NewReader(lines), "", func(batch []history.Event) error {
		events = append(events, batch...)
		return nil
	})
	require.NoError(t, err)
	ops, err := history.Ops(events)
	require.NoError(t, err)
	return checker.CheckHistory(t.Context(), ops, nil, checker.Options{Isolation: "serializable"}).Reasons
}

func TestAKnownWriteSkewDoesNotCoverOneWithOtherStatements(t *testing.T) {
	const skew = "transactions: G2-item"
	require.ElementsMatch(t, []string{"responses: gone", skew}, signatures(Group(writeSkews(t, "ctid", "other"), Run{})),
		"the response does not explain the cycles")
	run := Run{Known: []checker.KnownFailure{{Signature: skew, Log: "ctid", Link: "x"}}}
	for statements, want := range map[string][]string{"ctid ctid": {"x"}, "ctid other": {"x", ""}, "other ctid": {""}} {
		var links []string
		for _, f := range Group(writeSkews(t, strings.Fields(statements)...), run) {
			if f.Signature == skew {
				links = append(links, f.Known)
			}
		}
		require.ElementsMatch(t, want, links, statements)
	}
}
