package failure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestACorruptValueIsBlamedOnTheCrashThatInterruptedItsWrite(t *testing.T) {
	kills := events(injected(1, "kill-node", 10, 11, "n1"), injected(2, "kill-node", 30, 31, "n1"),
		injected(3, "kill-node", 50, 51, "n1"))
	first, torn, corrupt := write("k", 1, "n1", 1), unanswered(write("k", 2, "n1", 30.05)), read("k", 99, "n1", 52)
	for name, c := range map[string]struct {
		ops  []history.Op
		want int
	}{
		"interrupted":         {[]history.Op{first, torn, corrupt}, 2},
		"read intact later":   {[]history.Op{first, torn, read("k", 2, "n1", 40), corrupt}, 3},
		"overwritten later":   {[]history.Op{first, torn, write("k", 3, "n1", 40), corrupt}, 3},
		"another key's write": {[]history.Op{first, unanswered(write("j", 2, "n1", 30.05)), corrupt}, 3},
	} {
		failures := groupHistory("", kills, c.ops...)
		require.Equal(t, unwritten, failures[0].Anomaly, name)
		require.Equal(t, c.want, failures[0].Suspects[0].ID, name)
	}
}
