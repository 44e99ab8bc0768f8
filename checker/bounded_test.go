package checker

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a verdict that grows with the size or the number of wrong responses, and a sentence that loses its end.
func TestAVerdictIsBounded(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	ops := []history.Op{operation(0, 1, 2, history.Read, nil, history.Text(long), history.OK),
		operation(1, 3, 4, history.Read, nil, nil, history.Fail)}
	ops[1].Error, ops[1].Node = long, long
	for i := range 3 * maxEntries {
		op := read(2, 10+2*i, 11+2*i, 1)
		op.Key, op.Index = fmt.Sprint(i), int64(i)
		ops = append(ops, op)
	}
	for _, report := range []Report{CheckHistory(t.Context(), ops, nil, Options{SkipCrossCheck: true}),
		Judge(t.Context(), record.Evidence{Ops: ops, Problems: []string{long}}, Options{SkipCrossCheck: true})} {
		text, err := json.Marshal(report)
		require.NoError(t, err)
		require.Less(t, len(text), 300_000)
		require.Equal(t, record.Violation, report.Verdict)
		require.Contains(t, report.Reasons[0].Text, "(1048576 bytes) from n1 at 0.002 s, although no client ever wrote")
	}
}
