package rundir

import (
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a merge that reads a whole log before its first line, and one that trusts the order of a log.
func TestLogsAreMergedInOrderWhileTheyAreRead(t *testing.T) {
	const count = 20_000
	text := strings.Repeat("x", 1000)
	read := 0
	log := func(node string) iter.Seq[Line] {
		return func(yield func(Line) bool) {
			for i := range count {
				at := time.Duration(i)
				if i%100 == 99 {
					at -= 500 // from a file that was copied late
				} else if i == 7 {
					at = time.Hour
				}
				if read++; !yield(Line{At: at, Node: node, Text: text}) {
					return
				}
			}
		}
	}
	merged := mergeByTime([]iter.Seq[Line]{inTimeOrder(log("n1")), inTimeOrder(log("n2"))})
	for range merged {
		break
	}
	require.Less(t, read, count/2)
	want := slices.Concat(slices.Collect(log("n1")), slices.Collect(log("n2")))
	slices.SortStableFunc(want, byTime)
	require.True(t, slices.Equal(want, slices.Collect(merged)))
}
