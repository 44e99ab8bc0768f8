package consistency

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// script builds a history from lines such as "3 p0 x write 1" or "5 p1 s read [1 2]". The first word is the second in
// which the operation happens. A line "5-8 loss" is a window, and "9 final" begins the final reads. A
// final "?" makes the outcome unknown. "refused 1 2 3" is a cas from 1 to 2 that found 3, and expects no value for 0.
func script(t *testing.T, declaration, text string) (in Input) {
	var spans []record.Span
	number := func(word string) int {
		n, err := strconv.Atoi(word)
		require.NoError(t, err)
		return n
	}
	for i, line := range strings.Split(text, ";") {
		words := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(line))
		from, to, _ := strings.Cut(words[0], "-")
		at := time.Duration(number(from)) * time.Second
		if words[1] == "loss" {
			spans = append(spans, record.Span{From: at, To: time.Duration(number(to)) * time.Second})
			continue
		} else if words[1] == "final" {
			in.Final = at
			continue
		}
		op := history.Op{Index: int64(i), Process: number(words[1][1:]), Key: words[2], F: history.F(words[3]),
			Invoke: at, Return: at + time.Second/10, Outcome: history.OK}
		if last := len(words) - 1; words[last] == "?" {
			words, op.Outcome, op.Return = words[:last], history.Info, history.Never
		}
		var values []history.Value
		for _, word := range words[4:] {
			values = append(values, history.Int(number(word)))
		}
		switch {
		case op.F == "refused":
			op.F, op.Outcome, op.Error = history.CAS, history.Fail, history.ErrorMismatch
			if len(values) > 2 {
				op.Held = values[2]
			}
			fallthrough
		case op.F == history.CAS:
			op.In = history.Pair{int64(number(words[4])), int64(number(words[5]))}
			if words[4] == "0" {
				op.In = history.Change{Old: history.Absent{}, New: values[1]}
			}
		case op.F == history.Read && op.Key == "s":
			op.Out = history.ListOf(values...)
		case len(values) == 0:
		case op.F == history.Read:
			op.Out = values[0]
		default:
			op.In = values[0]
		}
		if op.Key == "s" {
			in.Sets = append(in.Sets, op)
		} else {
			in.Registers = append(in.Registers, op)
		}
	}
	in.Windows = Given(spans, nil, parse(t, declaration))
	return in
}

func checkScript(t *testing.T, declaration, text string) Result {
	return Check(t.Context(), script(t, declaration, text), parse(t, declaration))
}

// Each violation has its own anomaly, and a proof without unrelated operations.
func TestViolationsAreNamedAndProven(t *testing.T) {
	for _, c := range []struct {
		declaration, history string
		kind                 record.AnomalyKind
		proof                int
	}{
		{"stale-reads", "1 p0 x write 1; 2 p1 x read 7", record.AnomalyUnwrittenValue, 1},
		{"eventual", "1 p0 s read [1]; 2 p1 s add 1", record.AnomalyUnwrittenValue, 2},
		{"eventual", "1 p0 s add 1; 2 p1 s read [1 1]", record.AnomalyDuplicateWrite, 2},
		{"stale-reads=2s", "1 p0 x write 1; 2 p0 x write 2; 3 p1 x read 1; 5 p1 x read 1", record.AnomalyTooStale, 3},
		{"stale-reads=2s", "1 p0 s add 1; 4 p1 s read []", record.AnomalyTooStale, 2},
		{"stale-reads", "1 p0 x write 1; 2 p0 x write 2; 3 p1 x cas 1 3", record.AnomalyReorderedWrites, 3},
		{"stale-reads", "1 p0 s add 1; 2 p0 s add 2; 3 p1 s read [2]", record.AnomalyReorderedWrites, 3},
		{"stale-reads", "1 p0 x write 1; 2 p0 x write 2; 9 final; 9 p1 x read 1", record.AnomalyLostWrite, 3},
		{"stale-reads=2s", "1 p0 x write 1; 5 p0 x refused 1 2", record.AnomalyNotLinearizable, 2},
		{"monotonic-reads", "1 p0 x write 1; 2 p1 x read 1; 3 p1 x read", record.AnomalyNonMonotonicRead, 3},
		{"read-your-writes", "1 p0 s add 1; 2 p1 s read []; 3 p0 s read []", record.AnomalyOwnWriteMissed, 2},
		{"eventual", "1 p0 x write 1; 1 p1 x write 2; 9 final; 9 p2 x read 1; 9 p3 x read 2", record.AnomalyNotConverged, 4},
		{"eventual", "1 p0 s add 1; 9 final; 9 p2 s read []", record.AnomalyLostWrite, 2},
		{"failover-loss", "1 p0 x write 1; 2 p0 y write 1; 3-4 loss; 5 p1 x read; 6 p1 y read 1",
			record.AnomalyLossNotSuffix, 4},
		{"failover-loss", "1-2 loss; 3 p0 x write 1; 9 final; 9 p1 x read", record.AnomalyLostWrite, 2},
		{"failover-loss", "1 p0 x write 1; 2 p1 x read; 3-4 loss; 5 p1 x read", record.AnomalyMissedWrite, 2},
		{"failover-loss", "1 p0 x write 1; 3-4 loss; 5 p1 x read; 6 p1 x read 1", record.AnomalyMissedWrite, 3},
		{"unsynced-loss=2s", "1 p0 s add 1; 4 p0 s add 2; 5-6 loss; 7 p1 s read []", record.AnomalyLossTooLong, 3},
		{"failover-loss=2s", "1-9 loss; 2 p0 s add 1; 8 p0 s add 2; 10 p1 s read []", record.AnomalyLossTooLong, 3},
		{"stale-reads=2s", "1 p0 x write 1; 2 p0 x write 1; 3 p0 x write 2; 6 p1 x read 1", record.AnomalyNotLinearizable, 0},
	} {
		t.Run(c.declaration+": "+c.history, func(t *testing.T) {
			r := checkScript(t, c.declaration, c.history)
			require.Len(t, r.Told, 1)
			require.Equal(t, c.kind, r.Told[0].Anomaly.Kind, r.Told[0].Text)
			require.Len(t, r.Told[0].Proof, c.proof, r.Told[0].Details)
			require.NotEmpty(t, r.Told[0].Details)
			require.Empty(t, r.Measured.Held)
		})
	}
}

// Each history is valid with one ending, and a violation with the other.
func TestBorderlineHistories(t *testing.T) {
	const (
		lostWrite = "1 p0 x write 1; 2 p0 x write 2; 10-11 loss; "
		lostAdds  = "1 p0 s add 1; 2 p0 s add 2; 3 p0 s add 3; 10-11 loss; 15 p0 s add 4; "
	)
	for _, c := range []struct {
		declaration, common, valid, invalid string
		kind                                record.AnomalyKind
	}{
		{"monotonic-reads,failover-loss", lostWrite + "21 p1 x read 2", "22 p2 x read 1", "22 p1 x read 1",
			record.AnomalyNonMonotonicRead},
		{"monotonic-reads,failover-loss", lostWrite + "21 p1 x read 2", "22-23 loss; 24 p1 x read 1", "24 p1 x read 1",
			record.AnomalyNonMonotonicRead},
		{"monotonic-reads,failover-loss", "1 p0 x write 1; 2-3 loss; 4 p1 x read 1; 5 p2 x delete ?; 9 final",
			"6 p4 x read; 7 p0 x write 2; 9 p3 x read", "6 p1 x read; 7 p0 x write 2; 9 p3 x read",
			record.AnomalyLostWrite},
		{"read-your-writes,failover-loss", lostWrite + "21 p1 x write 3", "22 p2 x read 2", "22 p1 x read 2",
			record.AnomalyOwnWriteMissed},
		{"monotonic-reads,failover-loss", lostAdds + "21 p1 s read [1 2]", "22 p2 s read [1]", "22 p1 s read [1]",
			record.AnomalyNonMonotonicRead},
		{"stale-reads,failover-loss", lostAdds + "20 p1 s read [1 4]", "21 p1 s read [1 2 3]", "21 p1 s read [1 2 3 4]",
			record.AnomalyReorderedWrites},
		{"stale-reads,failover-loss", lostAdds + "20 p1 s read [1 4]", "21 p1 s read [1 2]", "21 p1 s read [1 3]",
			record.AnomalyReorderedWrites},
		{"stale-reads", "1 p0 x write 1; 2 p1 x write 2 ?; 8 final", "8 p2 x read 1; 9 p2 x read 2",
			"7 p2 x read 2; 8 p2 x read 1; 9 p2 x read 2", record.AnomalyNotConverged},
		{"stale-reads=1s", "1 p0 s add 1 ?; 8 final", "8 p2 s read []; 9 p2 s read [1]",
			"8 p2 s read [1]; 9 p2 s read []", record.AnomalyNotConverged},
		{"read-your-writes", "1 p0 x write 1; 2 p0 x write 2", "3 p1 x refused 2 3 1", "3 p0 x refused 2 3 1",
			record.AnomalyOwnWriteMissed},
		{"failover-loss=2s", "10-40 loss; 50-51 loss; 11 p0 s add 1; 39 p0 s add 2", "45 p1 s read [1]",
			"45 p1 s read []; 60 p1 s read []", record.AnomalyLossTooLong},
		{"failover-loss=2s", "10-40 loss; 50-51 loss; 11 p0 x write 1; 39 p0 x write 2", "45 p1 x read 1",
			"45 p1 x read; 60 p1 x read", record.AnomalyLossTooLong},
		{"read-your-writes", "1 p0 x write 1; 2 p0 x write 2", "3 p1 x refused 2 3", "3 p0 x refused 2 3",
			record.AnomalyNotLinearizable},
		{"monotonic-reads", "1 p0 x write 1; 2 p0 x write 2", "3 p1 x refused 2 3; 4 p1 x read 2",
			"3 p1 x read 2; 4 p1 x refused 2 3", record.AnomalyNotLinearizable},
		{"failover-loss", lostWrite + "10 p1 x cas 2 3", "12 p1 x read 2", "10 p2 x cas 1 4; 12 p1 x read 2",
			record.AnomalyMissedWrite},
		{"stale-reads", "1 p0 x read", "4 p1 x write 1; 5 p0 x refused 0 3", "5 p0 x refused 0 3; 6 p1 x write 1",
			record.AnomalyNotLinearizable},
	} {
		t.Run(c.declaration+": "+c.invalid, func(t *testing.T) {
			r := checkScript(t, c.declaration, c.common+"; "+c.valid)
			require.Empty(t, r.Told)
			require.Empty(t, r.Unknown)
			r = checkScript(t, c.declaration, c.common+"; "+c.invalid)
			require.Len(t, r.Told, 1)
			require.Equal(t, c.kind, r.Told[0].Anomaly.Kind, r.Told[0].Text)
		})
	}
}

func TestMeasuresAndStrongerGuarantees(t *testing.T) {
	for _, c := range []struct{ declaration, history, want string }{
		{"stale-reads", "1 p0 x write 1; 2 p1 x read 1", "0s, 0 lost in 0s, [linearizable monotonic-reads read-your-writes]"},
		{"stale-reads", "1 p0 x write 1; 3 p1 x read; 5 p1 x read", "3.9s, 0 lost in 0s, [monotonic-reads read-your-writes]"},
		{"stale-reads", "1 p0 s add 1; 2 p1 s read [1]; 3 p1 s read []", "1.9s, 0 lost in 0s, [read-your-writes]"},
		{"eventual", "1 p0 x write 1; 2 p0 x read", "900ms, 0 lost in 0s, [linearizable writes monotonic-reads]"},
		{"eventual,monotonic-reads,read-your-writes", "1 p0 x write 1; 2 p0 x write 2; 3 p1 x cas 1 3", "0s, 0 lost in 0s, []"},
		{"failover-loss", "1 p0 x write 1; 2-3 loss; 4 p1 x read 1", "0s, 0 lost in 0s, [linearizable no lost write]"},
		{"failover-loss", "1 p0 x write 1; 2 p0 x write 2; 3 p0 x cas 2 3; 4 p0 s add 1; 5-6 loss; 7 p1 x read 1; 8 p1 s read []",
			"0s, 3 lost in 1.9s, []"},
		{"stale-reads", "1 p0 x write 1; 2 p0 x delete; 9 p1 x read", "0s, 0 lost in 0s, [linearizable monotonic-reads read-your-writes]"},
		// A former leader replaced 1, which its successor may have overwritten and not lost.
		{"failover-loss=2s", "1 p0 x write 1; 5-9 loss; 6 p1 x write 2; 8 p2 x cas 1 3; 10 p1 x read 2",
			"0s, 1 lost in 0s, []"},
		// A write that was overwritten before anybody looked may have survived.
		{"failover-loss", "1 p0 x write 1; 2-3 loss; 4 p1 x write 2; 5 p1 x read 2",
			"0s, 0 lost in 0s, [linearizable no lost write]"},
		{"stale-reads", "1 p0 x write 1; 2 p0 x write 1; 3 p0 x write 2; 6 p1 x read 1", "0s, 0 lost in 0s, []"},
	} {
		r := checkScript(t, c.declaration, c.history)
		require.Empty(t, r.Told, c.history)
		require.Empty(t, r.Unknown, c.history)
		m := r.Measured
		require.Equal(t, c.want, fmt.Sprintf("%v, %d lost in %v, %v", m.Staleness, m.LostWrites, m.LongestLoss, m.Held), c.history)
	}
}

func TestEachWindowReportsItsOwnLoss(t *testing.T) {
	r := checkScript(t, "failover-loss", "1 p0 s add 1; 2 p0 s add 2; 3-4 loss; 5 p0 s add 3; 6-7 loss; 8 p0 s add 4; "+
		"9 p0 s add 5; 10-11 loss; 12 p1 s read [1 3]")
	require.Empty(t, r.Told)
	var lost []int
	for _, l := range r.Measured.Losses {
		lost = append(lost, l.Writes)
	}
	require.Equal(t, []int{1, 0, 2}, lost)
	require.Equal(t, "s: process 0 added 4", r.Measured.LargestLoss.Examples[0].Text)
}

// Catches a message that blames the correct read after a stale one.
func TestTheStaleReadIsBlamed(t *testing.T) {
	r := checkScript(t, "stale-reads=1s", "1 p0 x write 1; 2 p0 x write 2; 5 p1 x read 1; 9 p2 x read 2")
	require.Contains(t, r.Told[0].Text, "Process 1 missed process 0's write of 2")
}

// Catches a store that passes although it never syncs while it is idle.
func TestAPowerLossLosesOnlyRecentWrites(t *testing.T) {
	in := script(t, "unsynced-loss=2s", "1 p0 s add 1; 9-10 loss; 11 p1 s read []")
	in.Windows[0].MaxAge = 8 * time.Second
	require.Empty(t, Check(t.Context(), in, parse(t, "unsynced-loss=2s")).Told)
	in.Windows[0].MaxAge = 2 * time.Second
	told := Check(t.Context(), in, parse(t, "unsynced-loss=2s")).Told
	require.Len(t, told, 1)
	require.Equal(t, record.AnomalyLossTooLong, told[0].Anomaly.Kind, told[0].Text)
}

func TestRepeatedValuesAreNotGuessed(t *testing.T) {
	r := checkScript(t, "monotonic-reads", "1 p0 x write 1; 2 p0 x write 1; 3 p0 x write 2; 6 p1 x read 1")
	require.Empty(t, r.Told)
	require.Len(t, r.Unknown, 1)
}
