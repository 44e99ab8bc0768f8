package progress

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// writesAt returns consecutive writes at the nodes a and b, and then many that only a serves. A capital letter is a
// refusal.
func writesAt(nodes string) *Work {
	var w Work
	for i, node := range strings.Split(nodes+strings.Repeat("aB", 2*minSample), "") {
		op := write(1, 100*i, 100*i+10, int64(i))
		if op.Asked = strings.ToLower(node); op.Asked != node {
			op = failed(op)
		}
		w.Take(&op)
	}
	return &w
}

// Catches a follower that stops after a few operations or between two runs, and a former leader that is taken for one.
func TestANodeThatServedBesideAnotherMustKeepServing(t *testing.T) {
	for start, lacks := range map[string]string{"ab": "[write b]", "": "[]", "bbb": "[]", "aAbb": "[]"} {
		o := Options{Members: []string{"a", "b"}, Operations: []history.F{history.Write}}
		before := writesAt(start)
		for run := range 3 {
			require.Equal(t, lacks, fmt.Sprint(Lacks(before, writesAt(""), o.Members, o)), "%q, run %d", start, run)
			o.Servers, before = Servers(record.Evidence{}, before, o), writesAt("")
		}
	}
}
