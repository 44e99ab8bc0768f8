package failure

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/history"
	"coup/nemesis"
)

func write(key string, value int, node string, at float64) history.Op {
	return op(history.Write, key, history.Int(value), node, at)
}

func read(key string, value int, node string, at float64) history.Op {
	return op(history.Read, key, history.Int(value), node, at)
}

func list(node string, at float64, elements ...history.Int) history.Op {
	var values []history.Value
	for _, e := range elements {
		values = append(values, e)
	}
	return op(history.Read, "k", history.ListOf(values...), node, at)
}

// groupRun groups the violations of a run whose final reads begin at 60 s.
func groupRun(model string, run Run, ops ...history.Op) []checker.Failure {
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	run.Members, run.Ops, run.Final = members, ops, seconds(60)
	return Group(judge(model, ops), run)
}

func TestAnEntryForStaleValuesCoversNothingElse(t *testing.T) {
	add := func(v int, at float64) history.Op { return op(history.Add, "k", history.Int(v), "n1", at) }
	push := func(v int, at float64) history.Op { return op(history.Append, "k", history.Int(v), "n1", at) }
	staleSet := []history.Op{add(1, 2), list("n2", 3), list("n2", 4, 1)}
	staleKey := []history.Op{write("k", 1, "n1", 1), write("k", 2, "n1", 2), read("k", 1, "n2", 3), read("k", 2, "n2", 4)}
	overwritten := []history.Op{write("k", 3, "n1", 20), read("k", 2, "n2", 25), write("k", 4, "n1", 26)}
	caughtUp := []history.Op{write("a", 1, "n1", 22), read("a", 1, "n2", 23)}
	for name, c := range map[string]struct {
		model   string
		ops     []history.Op
		unknown string
	}{
		"a stale set":                {"set", staleSet, ""},
		"a final read that lags":     {"set", append(staleSet, add(2, 59.5), list("n2", 60, 1)), ""},
		"a loss in the last second":  {"set", append(staleSet, add(2, 59.5), list("n1", 60, 1)), lostWrite},
		"a gap before the run stops": {"set", append(staleSet, add(2, 5), add(3, 6), list("n2", 6.1, 1, 3)), lostWrite},
		"a gap that closes": {"set",
			append(staleSet, add(2, 5), add(3, 6), list("n2", 6.1, 1, 3), list("n2", 60, 1, 2, 3)), ""},
		"a replica that is cut off": {"set",
			append(staleSet, add(2, 5), add(3, 6), list("n1", 7, 1, 2, 3), list("n3", 60, 1, 2), list("n1", 61, 1, 2, 3)), ""},
		"a reordered log":           {"log", []history.Op{push(1, 2), push(2, 3), list("n2", 60, 2, 1)}, reordered},
		"a stale register":          {"", staleKey, ""},
		"a loss after a stale read": {"", append(staleKey, write("k", 3, "n1", 20), read("k", 2, "n1", 60)), lostWrite},
		"a cas of the older value": {"",
			append(staleKey, write("k", 3, "n1", 20), op(history.CAS, "k", history.Pair{2, 4}, "n2", 21)), lostWrite},
		"a loss that is overwritten":        {"", slices.Concat(staleKey, overwritten, caughtUp), lostWrite},
		"a stale value that is overwritten": {"", slices.Concat(staleKey, overwritten), ""},
		"keys that replicate separately": {"", slices.Concat(staleKey, overwritten, caughtUp,
			[]history.Op{write("b", 1, "n1", 2.5), read("b", 1, "n2", 2.7)}), ""},
		"a counter": {"counter", []history.Op{add(1, 2), read("k", 0, "n1", 3), read("k", 0, "n1", 60)}, lostWrite},
	} {
		t.Run(name, func(t *testing.T) {
			known := []checker.KnownFailure{{Signature: "stale value...", Link: "x"}}
			found := groupRun(c.model, Run{Known: known}, c.ops...)
			require.NotEmpty(t, found)
			found = slices.DeleteFunc(found, func(f checker.Failure) bool { return f.Known != "" })
			require.Equal(t, c.unknown, strings.Join(signatures(found), ","))
		})
	}
}

func TestOneLossIsOneFailureWhicheverFaultIsNearTheRead(t *testing.T) {
	run := Run{Events: events(injected(1, "isolate-leader", 3, 5, "n1"), injected(2, "kill-node", 10, 11, "n1"),
		injected(3, "kill-node", 58, 59, "n1"))}
	ops := []history.Op{write("a", 1, "n1", 4), read("a", 1, "n1", 9), op(history.Read, "a", nil, "n1", 12),
		op(history.Read, "a", nil, "n1", 60), write("b", 1, "n1", 4), op(history.Read, "b", nil, "n1", 60)}
	found := groupRun("", run, ops...)
	require.Equal(t, []string{lostWrite}, signatures(found))
	require.Equal(t, 2, found[0].Suspects[0].ID, "the write was still there after the partition")
	require.Empty(t, found[0].Variants)
	require.Empty(t, Entries(found), "it would hide every durability bug")

	Confirm(&found[0], []int{1, 2})
	require.Empty(t, Entries(found), "the kill alone does not explain it")
	Confirm(&found[0], []int{2})
	require.NotEmpty(t, Entries(found))
}

func TestAKnownLossDoesNotHideALaterOneOnItsKey(t *testing.T) {
	run := Run{Events: events(injected(1, "kill-all", 10, 11, members...), injected(2, "isolate-leader", 30, 35, "n1")),
		Known: []checker.KnownFailure{{Signature: "lost write after a crash", Causes: []string{PowerLoss}, Link: "x"}}}
	found := groupRun("", run, write("k", 1, "n1", 9), op(history.Read, "k", nil, "n1", 12), write("k", 2, "n1", 20),
		write("k", 3, "n1", 31), read("k", 2, "n2", 60))
	require.Len(t, found, 2)
	require.Equal(t, []string{"x", "", Partition}, []string{found[0].Known, found[1].Known, found[1].Cause})
}

func TestAnUnprovenFaultIsNoSuspect(t *testing.T) {
	stall := injected(1, "stall-leader", 5, 7, "n1")
	stall[0].Result = nemesis.ResultIndeterminate
	f := groupHistory("", stall, write("k", 1, "n2", 6), op(history.Read, "k", nil, "n1", 6.5))[0]
	require.Empty(t, f.Suspects)
	require.True(t, f.Uncertain)
	require.False(t, HasEntry(f))
	require.True(t, Matches(checker.KnownFailure{Signature: "stale value after a disk stall", Causes: []string{stalledDisk}}, f))
	require.True(t, Same(f, checker.Failure{Signature: "stale value after a disk stall"}))
}

func TestAStaleReadDoesNotReproduceALoss(t *testing.T) {
	ops := []history.Op{write("k", 1, "n1", 1), write("k", 2, "n1", 2), read("k", 1, "n2", 3)}
	lost := groupRun("", Run{}, append(ops, read("k", 1, "n1", 60))...)[0]
	require.True(t, Same(groupRun("", Run{}, ops...)[0], lost), "a replay stops before it can tell")
	require.False(t, Same(groupRun("", Run{}, append(ops, read("k", 2, "n1", 4))...)[0], lost))
}

func TestALaggingReadDoesNotDateALoss(t *testing.T) {
	found := groupRun("", Run{Events: injected(1, "kill-node", 10, 11, "n1")}, write("k", 1, "n1", 1), write("k", 2, "n1", 2),
		read("k", 1, "n2", 3), read("k", 2, "n2", 4), write("k", 3, "n1", 9), read("k", 2, "n2", 9.5), read("k", 2, "n1", 60))
	require.Equal(t, []string{staleValue, lostWrite}, signatures(found))
	require.Equal(t, []string{NoFault, PowerLoss}, []string{found[0].Cause, found[1].Cause})
}

func TestAStrayStaleValueDoesNotSingleOutItsFault(t *testing.T) {
	run := Run{Events: events(injected(1, "jump-clock", 2, 4, "n2"), injected(2, "isolate-follower", 10, 20, "n2"))}
	var ops []history.Op
	for _, at := range []float64{3, 11, 12, 13, 14} {
		key := fmt.Sprint("k", at)
		ops = append(ops, write(key, 1, "n1", at), op(history.Read, key, nil, "n2", at+0.1), read(key, 1, "n2", 60))
	}
	require.False(t, groupRun("", run, ops[:3]...)[0].Uncertain)
	require.True(t, groupRun("", run, ops...)[0].Uncertain)
}

func TestAnEntryWhoseLogDoesNotMatchSplitsNoFailure(t *testing.T) {
	group := func(log string) []checker.Failure {
		run := Run{Events: events(injected(1, "kill-all", 10, 11, members...), injected(2, "kill-all", 30, 31, members...)),
			Known: []checker.KnownFailure{{Signature: lostWrite, Log: log, Link: "x"}}}
		return groupRun("", run, write("a", 1, "n1", 9), op(history.Read, "a", nil, "n1", 12),
			write("b", 1, "n1", 29), op(history.Read, "b", nil, "n1", 32))
	}
	found := group("journal")
	require.Equal(t, []string{lostWrite}, signatures(found))
	require.Empty(t, found[0].Known)
	require.Len(t, found[0].Reasons, 2)

	found = group(`at 10\.0s`)
	require.Len(t, found, 2)
	require.Equal(t, []string{"x", ""}, []string{found[0].Known, found[1].Known})
}

func TestAWriteWithoutAResponseIsNotCalledAcknowledged(t *testing.T) {
	add := op(history.Add, "k", history.Int(1), "n1", 2)
	lost := groupRun("set", Run{}, add, list("n1", 3, 1), list("n1", 60))[0]
	read := groupRun("set", Run{}, unanswered(add), list("n1", 3, 1), list("n1", 60))[0]
	require.Equal(t, lostWrite, read.Signature)
	require.Equal(t, lostWrite, lost.Signature)
	require.NotEqual(t, lost.Title, read.Title)
}
