package crashimage

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// checkAfter checks one read after a crash at an instant. The history has a change of x to 1 from 1 s to 2 s, one to 2
// from 3 s to 5 s with the given outcome, and one to 3 from 6 s to 7 s.
func checkAfter(t *testing.T, dataModel string, second history.Type, at time.Duration, read history.Value) bool {
	var events []history.Event
	add := func(op workload.Op, from, to time.Duration, outcome history.Type, result history.Value) {
		invoked, done := op.Invocation(from*time.Second), op.Invocation(to*time.Second)
		invoked.Index, done.Index, done.Type, done.Value = int64(len(events)), int64(len(events)+1), outcome, result
		events = append(events, invoked, done)
	}
	change := func(n int) workload.Op {
		if dataModel == model.Transactions {
			return workload.Op{F: history.Txn, Value: history.ListOf(
				history.ListOf(history.Text("append"), history.Text("x"), history.Int(n)))}
		}
		return workload.Op{F: history.Write, Key: "x", Value: history.Int(n)}
	}
	add(change(1), 1, 2, history.OK, change(1).Value)
	add(change(2), 3, 5, second, change(2).Value)
	add(change(3), 6, 7, history.OK, change(3).Value)
	ops, err := history.Ops(events)
	require.NoError(t, err)
	c := newDataIndex(ops, nil, checker.Options{Model: dataModel, Isolation: "serializable"}, 1).at(at)
	op := c.reads([]string{"n1"}, true).Next(0).Op
	if events = nil; op.F == history.Txn {
		read = history.ListOf(history.ListOf(history.Text("r"), history.Text("x"), read))
	}
	add(op, 100, 101, history.OK, read)
	found, decided := c.check(t.Context(), events, 0)
	require.True(t, decided)
	stored, err := history.Ops(eventsOf(found.ops))
	require.NoError(t, err)
	again, _ := found.data.Judge(t.Context(), stored)
	require.Len(t, again, len(found.reasons), "the stored history must have the same result")
	return len(found.reasons) == 0
}

func TestOnlyWhatWasAcknowledgedBeforeTheCrashMustSurvive(t *testing.T) {
	const s = time.Second
	for i, c := range []struct {
		second history.Type
		at     time.Duration
		last   int // the last change that the read shows
		valid  bool
	}{
		{history.OK, 4 * s, 1, true},
		{history.OK, 4 * s, 2, true},
		{history.Fail, 4 * s, 2, true}, // it had not failed yet
		{history.Fail, 5 * s, 2, false},
		{history.OK, 5 * s, 1, false},
		{history.OK, 5 * s, 2, true},
		{history.OK, 5 * s, 3, false}, // it had not been invoked yet
	} {
		var elements []history.Value
		for n := 1; n <= c.last; n++ {
			elements = append(elements, history.Int(n))
		}
		require.Equal(t, c.valid, checkAfter(t, model.Register, c.second, c.at, history.Int(c.last)), i)
		require.Equal(t, c.valid, checkAfter(t, model.Transactions, c.second, c.at, history.ListOf(elements...)), i)
	}
}

// writesOf returns a history in which the i-th write, of the value i, begins at second i and takes half a second.
func writesOf(t *testing.T, keys ...string) []history.Op {
	var events []history.Event
	for i, key := range keys {
		op, at := workload.Op{F: history.Write, Key: key, Value: history.Int(i)}, time.Duration(i)*time.Second
		invoked, done := op.Invocation(at), op.Invocation(at+time.Second/2)
		invoked.Index, done.Index, done.Type = int64(2*i), int64(2*i+1), history.OK
		events = append(events, invoked, done)
	}
	ops, err := history.Ops(events)
	require.NoError(t, err)
	return ops
}

func TestAKeyIsReadWhileItsFirstWriteIsInFlight(t *testing.T) {
	c := newDataIndex(writesOf(t, "x", "y", "z"), nil, checker.Options{}, 1).at(1200 * time.Millisecond)
	require.Equal(t, []string{"x", "y"}, c.keys)
}

func TestWritesInFlightDoNotDisplaceTheLastAcknowledgedOnes(t *testing.T) {
	var keys []string
	for i := range 200 {
		keys = append(keys, fmt.Sprint("k", i))
	}
	ops := writesOf(t, keys...)
	for i := 150; i < len(ops); i++ {
		ops[i].Return = time.Hour
	}
	c := newDataIndex(ops, nil, checker.Options{}, 1).at(10 * time.Minute)
	require.Subset(t, c.keys, keys[150-recentKeys:150])
	require.Subset(t, c.keys, keys[200-inFlightKeys:])
	require.Len(t, c.keys, recentKeys+inFlightKeys+olderKeys)
}

func TestADelayOfTheRunExtendsTheBoundOfALossInAnImage(t *testing.T) {
	const s = time.Second
	for delay, valid := range map[record.Span]bool{{From: s, To: 20 * s}: true, {From: 0, To: s}: false,
		{From: 7 * s, To: 20 * s}: false} {
		d := newDataIndex(writesOf(t, "x", "x", "x", "x", "x", "x"), nil, checker.Options{Consistency: "unsynced-loss=1s"}, 1)
		d.delays = []record.Span{delay}
		read := workload.Op{F: history.Read, Key: "x", Process: 1}
		invoked, done := read.Invocation(100*s), read.Invocation(101*s)
		done.Index, done.Type, done.Value = 1, history.OK, history.Int(1)
		found, decided := d.at(6*s).check(t.Context(), []history.Event{invoked, done}, 0)
		require.True(t, decided)
		require.Equal(t, valid, len(found.reasons) == 0, delay)
	}
}

func TestFaultsThatExcuseAFailureHaveNoImages(t *testing.T) {
	var events []nemesis.Event
	for i, name := range []string{"kill-node", "fail-fsync", "pause-leader", "kill-node", "jump-clock", "torn-write"} {
		_, known := catalogue.Find(name)
		require.True(t, known, name)
		e := nemesis.Event{ID: i, Fault: name, Phase: nemesis.Install, Start: time.Duration(10 * i)}
		if e.Result, e.Targets = nemesis.ResultInstalled, []string{"n1"}; name == "kill-node" {
			e.Processes = map[string]cluster.ProcessState{"n1": {State: "dead", Lost: new(cluster.LostData)}}
		}
		healed := nemesis.Event{ID: i, Fault: name, Phase: nemesis.Heal, End: e.Start + 5,
			Result: nemesis.ResultHealed}
		events = append(events, e, healed)
	}
	require.Equal(t, []record.Span{{From: 10, To: 35}, {From: 40, To: 45}}, Excluded(events))
}
