package register

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/history"
)

// randomRegister simulates clients of a register that sometimes responds incorrectly. Times come from a small range, so
// that many coincide.
func randomRegister(r *rand.Rand) []history.Op {
	type point struct{ at, op int }
	count := 1 + r.IntN(9)
	ops := make([]history.Op, count)
	var points []point
	for i := range ops {
		begin := r.IntN(16)
		end := begin + r.IntN(8)
		ops[i] = history.Op{Process: i, Invoke: at(begin), Return: at(end), Outcome: history.OK, Key: "k", Node: "n1"}
		points = append(points, point{10 * begin, i})
		points[i].at += r.IntN(10*(end-begin) + 1)
	}
	slices.SortStableFunc(points, func(a, b point) int { return a.at - b.at })
	held := history.Value(history.Absent{})
	next := history.Int(0)
	texts := r.IntN(8) == 0
	fresh := func() history.Value {
		next++
		if texts {
			return history.Text(fmt.Sprint(next))
		}
		return next
	}
	some := func() history.Value { // a value written earlier, later or never
		if v := history.Int(r.IntN(count + 2)); v > 0 && !texts {
			return v
		} else if v > 0 {
			return history.Text(fmt.Sprint(v))
		}
		return history.Absent{}
	}
	wrong := r.IntN(3) * 6 // percent of responses
	for _, p := range points {
		op := &ops[p.op]
		expected := held
		if r.IntN(4) == 0 {
			expected = some()
		}
		switch r.IntN(5) {
		case 0, 1:
			op.F, op.Out = history.Read, held
			if r.IntN(100) < wrong {
				op.Out = some()
			}
			if op.Out == (history.Absent{}) {
				op.Out = nil
			}
		case 2:
			op.F, op.In = history.Write, fresh()
			if r.IntN(100) >= wrong {
				held = op.In
			}
		default:
			wanted := fresh()
			op.F, op.In = history.CAS, history.ChangeOf(expected, wanted)
			fits := expected == held
			if r.IntN(100) < wrong {
				fits = !fits
			}
			if fits {
				held = wanted
			} else {
				op.Outcome, op.Error, op.Held = history.Fail, history.ErrorMismatch, held
				if r.IntN(8) == 0 {
					op.Held = nil
				}
			}
		}
		if r.IntN(5) == 0 {
			op.Outcome, op.Return, op.Out, op.Held, op.Error = history.Info, history.Never, nil, nil, ""
		} else if r.IntN(25) == 0 {
			op.Outcome, op.Out, op.Held, op.Error = history.Fail, nil, nil, "not_leader"
		}
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int { return int(a.Invoke - b.Invoke) })
	number(r, ops)
	return ops
}

// number assigns indexes and processes to operations that are sorted by invocation time. A process often begins an
// operation at the same instant at which its previous one ended.
func number(r *rand.Rand, ops []history.Op) {
	var last []*history.Op // by process
	for i := range ops {
		op := &ops[i]
		op.Index = int64(i)
		op.Process = slices.IndexFunc(last, func(last *history.Op) bool { return last.Return <= op.Invoke && r.IntN(4) > 0 })
		if op.Process < 0 {
			op.Process, last = len(last), append(last, nil)
		}
		last[op.Process] = op
	}
}

// Catches an incorrect rule: the fast checker, Porcupine and a brute-force search must agree.
func TestBlocksAgreeWithSearches(t *testing.T) {
	count := histories(10_000)
	random := rand.New(rand.NewPCG(uint64(count), 1))
	outcomes := map[Outcome]int{}
	for range count {
		ops := randomRegister(random)
		b := checkBlocks(ops)
		porcupines, _ := search(context.Background(), relevant(ops), budget{time.Minute, 1 << 30})
		reference := porcupines == Linearizable
		require.Equal(t, linearizable(ops), reference, "the searches disagree on %v", ops)
		if b.undecided != "" {
			outcomes[Unknown]++
			continue
		}
		require.Equal(t, reference, b.broken == nil, "%v", ops)
		outcomes[porcupines]++
		if b.broken != nil && b.broken.first && hist.Predecessors(ops) == nil { // time order alone may break later
			require.False(t, linearizable(until(ops, b.broken.at)), "it is broken later: %v", ops)
			require.True(t, linearizable(until(ops, b.broken.at-1)), "it was broken before: %v", ops)
		}
	}
	t.Log(outcomes)
	require.Greater(t, outcomes[NotLinearizable], count/10)
	require.Greater(t, outcomes[Linearizable], count/10)
	require.Less(t, outcomes[Unknown], count/10)
}

// Catches values that are forgotten while an operation could still read them. This shows only in long histories, where
// old values are swept.
func TestForgettingChangesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 5))
	broken := 0
	for range 5000 {
		ops := randomRegister(random)
		all := make([]*history.Op, len(ops))
		for i := range ops {
			all[i] = &ops[i]
		}
		b, under := newBlocks(), map[*history.Op]*pending{}
		b.failedCAS = newFailedCAS(0)
		for _, e := range hist.Events(all) {
			if e.Begins {
				under[e.Op] = b.invoke(e.Op)
			}
			if !e.Begins || e.Op.Return == history.Never {
				b.end(under[e.Op], e.Op)
				b.sweep()
			}
		}
		b.conclude()
		whole := checkBlocks(ops)
		if whole.undecided != "" || b.undecided != "" { // forgetting a value can settle a rejected cas
			continue
		}
		require.Equal(t, whole.broken == nil, b.broken == nil, "%v", ops)
		if b.broken != nil {
			broken++
			require.Equal(t, whole.broken.at, b.broken.at)
		}
	}
	require.Greater(t, broken, 500)
}

// Catches a cas with an unknown outcome that is forgotten. When its value is read, the checker must still know which
// value it replaced.
func TestALostCasIsSeenLate(t *testing.T) {
	ops := []history.Op{
		write(4, 9, 50, 4), write(1, 10, 30, 1), write(3, 11, 30, 3), write(2, 12, 30, 2),
		read(7, 29, 90, 5), maybeCAS(5, 40, 4, 5), read(6, 60, 70, 1),
	}
	for i := range ops {
		ops[i].Index = int64(i)
	}
	require.Nil(t, checkBlocks(ops[:6]).broken)
	require.True(t, linearizable(ops[:6]))
	require.NotNil(t, checkBlocks(ops).broken, "1 was there from 30 to 60, and the cas needs 4 between 40 and 50")
	require.False(t, linearizable(ops))
}
