package register

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
)

// recorded returns the events of several registers in the order in which a run would record them.
func recorded(r *rand.Rand, keys ...[]history.Op) []history.Event {
	type at struct {
		history.Event
		end bool
	}
	var all []at
	for k, ops := range keys {
		for _, op := range ops {
			e := history.Event{Process: 100*k + op.Process, F: op.F, Key: fmt.Sprint("k", k), Value: op.In,
				Time: op.Invoke, Type: history.Invoke}
			all = append(all, at{e, false})
			if op.Outcome == history.Info && r.IntN(2) == 0 {
				continue
			}
			e.Type, e.Time, e.Error, e.Held = op.Outcome, op.Return, op.Error, op.Held
			if op.Outcome == history.Info {
				e.Time = op.Invoke + time.Duration(r.IntN(9))*time.Millisecond
			}
			if op.F == history.Read {
				e.Value = op.Out
			}
			all = append(all, at{e, true})
		}
	}
	// A completion may precede an invocation with the same time.
	slices.SortStableFunc(all, func(a, b at) int { return int(a.Time - b.Time) })
	events := make([]history.Event, len(all))
	for i := range all {
		events[i] = all[i].Event
		events[i].Index = int64(i)
	}
	return events
}

// Catches a live check whose verdict differs from that for the whole history, or arrives late.
func TestLiveAgreesWithTheWholeHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	broken, skipped := 0, 0
	for range 1000 {
		events := recorded(random, randomRegister(random), randomRegister(random))
		ops, err := history.Ops(events)
		require.NoError(t, err)
		live := NewLive()
		for i := range events {
			require.NoError(t, live.Take(&events[i]))
		}
		live.Settle()
		undecided := live.Undecided()
		for _, key := range hist.ByKey(ops) {
			whole := checkBlocks(key.Ops)
			if whole.undecided != "" || undecided[key.Key] != "" { // this may depend on when an unknown outcome was resolved
				skipped++
				continue
			}
			b := live.keys[key.Key].blocks.broken
			require.Equal(t, whole.broken == nil, b == nil, "%v", key.Ops)
			if b == nil {
				continue
			}
			broken++
			require.Equal(t, whole.broken.at, b.at)
			require.LessOrEqual(t, live.Violation().At, b.at)
		}
		require.Equal(t, stats.Summarise(record.Evidence{Ops: ops, Timeline: record.Timeline{Load: ops[0].Invoke}}),
			LiveStats(live))
	}
	require.Greater(t, broken, 150)
	require.Less(t, skipped, 200)
}

// Catches memory use that grows with the length of the history, and a stale read that is missed because its value was
// forgotten.
func TestLiveForgets(t *testing.T) {
	live := NewLive()
	events := steady(10_000)
	for i := range events {
		require.NoError(t, live.Take(&events[i]))
	}
	require.Less(t, live.keys["k"].blocks.values.len(), 100)
	last := events[len(events)-1]
	for i, e := range []history.Event{{Type: history.Invoke}, {Type: history.OK, Value: history.Int(7)}} {
		e.Index, e.Time, e.Process, e.F, e.Key = last.Index+1+int64(i), last.Time+1+at(i), 3, history.Read, "k"
		require.NoError(t, live.Take(&e))
	}
	require.Nil(t, live.Violation(), "others may begin at the same time")
	live.Settle()
	require.Equal(t,
		"k stopped being linearizable at 40.000 s: process 3 read 7, 39.999 s to 40.000 s, which no ordering of the earlier operations explains",
		live.Violation().String())
}

// Catches writes with unknown outcomes that are kept in full, and one that is forgotten although a read may still
// observe it.
func TestLiveBoundsUnknownOutcomes(t *testing.T) {
	const lost = 1000
	live := NewLive()
	next := 0
	take := func(process int, kind history.Type, f history.F, value history.Value) {
		e := history.Event{Index: int64(next), Time: at(next), Process: process, Type: kind, F: f, Key: "k", Value: value}
		require.NoError(t, live.Take(&e))
		next++
	}
	both := func(process int, kind history.Type, f history.F, asked, answered history.Value) {
		take(process, history.Invoke, f, asked)
		take(process, kind, f, answered)
	}
	for i := range lost {
		both(i, history.Info, history.Write, history.Int(2*i), history.Int(2*i))
		both(lost+i, history.Info, history.CAS, history.Pair{int64(2 * i), int64(2*i + 1)}, nil)
	}
	require.Less(t, live.keys["k"].blocks.values.len(), 10)
	read := func(value history.Int) {
		both(5000, history.OK, history.Read, nil, value)
		live.Settle()
	}
	read(2*lost - 1) // the value of the last cas, which also reveals the write before it
	read(7)
	require.Nil(t, live.Violation())
	read(2*lost - 1)
	require.NotNil(t, live.Violation(), "7 had replaced it")
}
