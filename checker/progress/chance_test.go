package progress

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/requests"
	"coup/history"
)

func TestChanceExplainsAFailingKeyOnlyIfOtherKeysFailOftenToo(t *testing.T) {
	for name, c := range map[string]struct {
		failsEvery  int
		ended, want bool
	}{
		"half of all reads fail":  {2, true, true},
		"few reads fail":          {20, true, false},
		"the key never succeeded": {2, false, false},
	} {
		var ops []history.Op
		for i := range 1000 {
			op := history.Op{F: history.Read, Key: fmt.Sprint("k", i), Asked: "n1", Outcome: history.OK,
				Invoke: time.Duration(i) * 30 * time.Millisecond}
			if i%c.failsEvery == 0 {
				op.Outcome = history.Fail
			}
			ops = append(ops, op)
		}
		s := requests.Open(requests.Kind{Operation: history.Read, Key: "unlucky"}, 0)
		for i := range 12 {
			s.Note(requests.Try{At: time.Duration(i) * 2 * time.Second, Node: "n1"}, "database is locked")
		}
		s.Ended = c.ended
		require.Equal(t, c.want, unlucky(s, ops), name)
	}
}
