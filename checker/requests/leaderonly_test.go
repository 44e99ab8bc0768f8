package requests

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestOnlyAnOperationThatAllFollowersRefuseIsNotOwedByThem(t *testing.T) {
	for name, c := range map[string]struct {
		refusers []string
		from     int // the first round in which they refuse cas
		owed     bool
	}{
		"only the leader swaps":       {refusers: []string{"n2", "n3"}},
		"one node never swaps":        {refusers: []string{"n3"}, owed: true},
		"the followers stop swapping": {refusers: []string{"n2", "n3"}, from: 20, owed: true},
	} {
		l, now := NewLedger("registers", nil), time.Duration(0)
		for round := range 100 {
			for _, f := range []history.F{history.Write, history.CAS} {
				for _, node := range []string{"n3", "n2", "n1"} {
					now += time.Millisecond
					op := history.Op{F: f, Key: "k", Asked: node, Outcome: history.OK, Invoke: now, Return: now}
					if f == history.CAS && round >= c.from && slices.Contains(c.refusers, node) {
						op.Outcome, op.Error = history.Fail, "not leader"
					}
					l.Add(&op, false)
				}
			}
		}
		require.Equal(t, c.owed, slices.ContainsFunc(l.Streaks(), func(s *Streak) bool { return l.Owed(s, now) }), name)
	}
}
