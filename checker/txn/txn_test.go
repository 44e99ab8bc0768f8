package txn

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// written parses a compact notation for a transaction: ax1 appends 1 to x, rx12 reads [1 2] from x, and rx reads an
// empty list; wx1 writes 1, and gx1 reads it.
func written(text string) history.List {
	var ops []history.Value
	for i := 0; i < len(text); {
		f, key := text[i], history.Text(text[i+1])
		var held []history.Value
		for i += 2; i < len(text) && text[i] >= '0' && text[i] <= '9'; i++ {
			held = append(held, history.Int(text[i]-'0'))
		}
		switch {
		case f == 'r' && held != nil:
			ops = append(ops, history.ListOf(history.Text("r"), key, history.ListOf(held...)))
		case f == 'r' || f == 'g' && held == nil:
			ops = append(ops, history.ListOf(history.Text("r"), key, history.Absent{}))
		default:
			ops = append(ops, history.ListOf(history.Text(map[byte]string{'a': "append", 'w': "w", 'g': "r"}[f]), key, held[0]))
		}
	}
	return history.ListOf(ops...)
}

// checked checks transactions that are each written as "process type letters". Transactions without a process are
// concurrent, each in its own process. Those with a process run one after another.
func checked(t *testing.T, lines ...string) Result {
	h := New()
	for i, line := range lines {
		op := history.Op{F: history.Txn, Process: i, Outcome: history.OK, Invoke: 0, Return: time.Hour}
		words := strings.Fields(line)
		if len(words) > 1 {
			if words[0] != "-" {
				fmt.Sscan(words[0], &op.Process)
				op.Invoke, op.Return = time.Duration(2*i)*time.Second, time.Duration(2*i+1)*time.Second
			}
			if len(words) > 2 {
				op.Outcome = history.Type(words[1])
			}
		}
		op.In = written(words[len(words)-1])
		if op.Outcome == history.OK {
			op.Out = op.In
		} else if op.Outcome == history.Info {
			op.Return = history.Never
		}
		require.NoError(t, h.Add(&op))
	}
	return h.Check()
}

// The cases are facts published by Elle, in its README, test/elle/list_append_test.clj and histories/.
func TestPublishedHistories(t *testing.T) {
	for _, test := range []struct {
		name, history, found, broken string
	}{
		{"sound", "ax1, rx1ax2, rx12", "", ""},
		{"Elle's README", "ax1ry1, ax2ay1, rx12", "G1c", "read-committed"},
		{"a cycle of writes", "ax1ay1, ax2ay2, rx12ry21", "G0", "read-uncommitted"},
		{"a failed write is read", "- fail ax1, rx1", "G1a", "read-committed"},
		{"a failed write is read, and more behind it", "rx1ax2, rx12ry3, - fail ax1, ay3",
			"G1a dirty-update", "read-committed"},
		{"a replaced version is read", "ax1ax2, rx1", "G1b G-single", "read-committed"},
		{"read skew", "ax1ay1, ax2ry, rx12", "G-single", "snapshot-isolation"},
		{"write skew", "ax1ry, ay1rx", "G2-item", "repeatable-read"},
		{"own intermediate version", "ax1rx1ax2", "", ""},
		{"nothing, and then something", "rxrx2, ax2", "internal G-single", "read-atomic"},
		{"a read by a transaction that reads its own later write", "rx1ax1", "future-read", "read-committed"},
		{"a stale read after an answer", "0 ax1, 1 ax2, 2 rx1, 3 rx12", "G-single-realtime", "strong-snapshot-isolation"},
		{"a stale read of one process", "0 ax1, 1 ax2, 1 rx1, 2 rx12", "G-single-process",
			"causal"},
		{"reads of an unknown transaction say nothing", "- info ax2ry, ax1ay1, rx12ry1", "", ""},
		{"snapshots without a single rw", "a92, a81r9, r6r8a95, a62r92", "G2-item", "repeatable-read"},
		{"a lost update", "rx1ax2, rx1ax3, ax1, rx123", "lost-update G-single", "snapshot-isolation"},
		{"no common order", "ax1, ax2, rx12, rx21", "incompatible-order", "read-committed"},
		{"read twice", "ax1, rx11", "doubled", "read-uncommitted"},
		{"invented", "rx1", "invented", "read-uncommitted"},
		{"own elements in another order", "ax1ax2, rx21", "reordered G1b", "read-uncommitted"},
		{"an update behind what others read", "ax1ay1, ax2ry, rx1", "G-single G2-item", "snapshot-isolation"},
		{"two updates that nobody read", "az1, rxrz1ax2, ax3rz", "G-single", "snapshot-isolation"},
		{"a read and what was appended to it, longer and shorter", "ax1ax2, rx12ax3rx12, rx123",
			"internal", "read-atomic"},
		{"contradictory reads and a cycle", "ax1ry1, ax2, ax3ay1, rx13, rx123", "incompatible-order", "read-committed"},
		{"a dirty update", "- fail ax1, ax2, rx12", "dirty-update G1a", "read-committed"},
		{"a dirty update behind an unknown one", "- fail ax1, - info ax2, ax3, rx123", "dirty-update G1a", "read-committed"},
		{"an element doubled", "ax1ry1, ax2ay1, rx121", "doubled", "read-uncommitted"},
		{"an append amid those of another", "ax1ax2ax4, ax3rx1234", "G0 G1c internal", "read-uncommitted"},
		{"writes that were not observed", "ax1ay1, ax2ay2, ax3ay3, rx12, ry2", "G0 G-single", "read-uncommitted"},
		{"two rw that do not meet", "ax1, rx1ry, ay1, ry1rx", "G-nonadjacent", "snapshot-isolation"},
		{"the same by transactions that write twice", "ax1at1, rx1ry, ay1az2, rz2rt", "G-nonadjacent", "snapshot-isolation"},
		{"three rw, of which two meet", "rx5ay1, ryaz2, rzat3, rt3au4, ruax5", "", ""},
		{"two updates of one version", "ax9, rx9ax1, rx9ax2", "lost-update", "snapshot-isolation"},
		{"one update that writes twice", "rxax1ax2, rx12", "", ""},
		{"a process that writes what others had read", "1 rx1ay1, 2 ry1, 2 ax1", "G1c-process",
			"strong-session-read-committed"},
		{"two rw that do not meet, by a process", "0 rxrz1, 1 ax1, 1 rz, 2 az1",
			"G-nonadjacent-process G1c-realtime G-single-realtime", "prefix"},
		{"Elle's paper", "ac1ac3ac4aa2aa3aa4aa5ab1ab2, aa8rc134, ab4ra23458rb124rc134, ad9rc134ra2345ab3",
			"G-single", "snapshot-isolation"},
		{"registers: sound inside", "wy2, gy2wx2gx2wx1gx1", "", ""},
		{"registers: stale inside", "wx1, gx1wx2gx1", "internal", "read-atomic"},
		{"registers: a failed write is read", "gx2, - fail wx2", "G1a", "read-committed"},
		{"registers: a replaced version is read", "gx2, wx2wx1", "G1b G-single", "read-committed"},
		{"registers: a write follows a read", "wy1, gy1wx1wy2, gx1gy1", "G-single", "read-atomic"},
		{"registers: one process reads what it replaced", "0 wx1, 0 wx2, 0 gx1", "G-single-process G-nonadjacent-process",
			"causal"},
		{"registers: written in two orders", "0 wx1wy2, 1 wx2wy1, 0 gx2, 1 gy2",
			"G0-process G-single-process G-single-realtime G-nonadjacent-realtime", "causal"},
		{"registers: read skew", "wx1wy1, gx1wx2wy2, gx1gy2", "G-single", "read-atomic"},
		{"registers: write skew", "gxwy1, gywx1", "G2-item", "repeatable-read"},
		{"registers: a stale read after an answer", "0 wx1, 1 wx2, 2 gx1", "G-single-realtime", "strong-snapshot-isolation"},
		{"registers: a stale read of one process", "- wx1, - wx2, 5 gx1, 5 gx2, 5 gx1",
			"G-single-process G-nonadjacent-process", "causal"},
		{"registers: two processes read in another order", "- wx1, - wx2, 5 gx1, 6 gx2, 5 gx2, 6 gx1",
			"G-single-process G-nonadjacent-process", "causal"},
		{"registers: a read of what others had seen replaced", "- wx1, - wx2, 5 gx1, 6 gx2, 7 gx1",
			"G-single-realtime G-nonadjacent-realtime", "strong-snapshot-isolation"},
		{"registers: the same, and read once more", "- wx1, - wx2, 5 gx1, 6 gx2, 7 gx2, 8 gx1",
			"G-single-realtime G-nonadjacent-realtime", "strong-snapshot-isolation"},
		{"registers: a read that is torn", "wx1wy1, wx2wy2, gx1gy2", "G-single", "read-atomic"},
		{"registers: one that several had to see", "wx1wy1, gx1wz1, wx2wy2, gz1gx2gy1", "G-single", "read-atomic"},
		{"registers: both versions are seen, in one order", "wx1wy1, wx2wy2, gx1gy1, gx2gy2", "", ""},
		{"write skew, and both wrote what nobody read", "ryax1az1, rxay1az2", "G2-item G-single", "snapshot-isolation"},
		{"a first append that is gone", "ax1ax2, rx2", "half G-single", "read-committed"},
		{"an append amid those of another, and unknown ones between", "ax1ax2, - info ax3ax4, ax5, rx13542", "G0 G1c",
			"read-uncommitted"},
		{"registers: a lost update", "wx1, gx1wx2, gx1wx3", "lost-update", "snapshot-isolation"},
	} {
		t.Run(test.name, func(t *testing.T) {
			result := checked(t, strings.Split(test.history, ", ")...)
			var names, weakest []string
			for _, a := range result.Anomalies {
				names = append(names, a.Name)
				t.Log(a.Text + "\n" + strings.Join(a.Story, "\n"))
			}
			_, broken := Hold(result.Anomalies)
			for _, l := range broken {
				weakest = append(weakest, l.Name)
			}
			require.ElementsMatch(t, strings.Fields(test.found), names)
			require.Contains(t, strings.Join(append(weakest, ""), " "), test.broken)
		})
	}
}

// A history from another tool may append the same element twice. Reading it twice is then correct.
func TestAnElementThatWasAppendedTwiceIsNotADuplicate(t *testing.T) {
	result := checked(t, "ax1", "ax1", "rx11")
	require.Empty(t, result.Anomalies)
	require.Len(t, result.Unjudged, 1)
}

// An acknowledged element that is missing at the end is an anomaly at every level. A history alone does not show when
// the replicas had caught up.
func TestLostElements(t *testing.T) {
	for _, test := range []struct {
		name        string
		txns        []string // one per second
		settled     int      // the first transaction after the replicas caught up; 0 for none
		lost, stale bool
	}{
		{"never seen again", []string{"ax1", "ax2", "rx1", "rx1"}, 2, true, true},
		{"seen, and gone", []string{"ax1ax2", "rx12", "rx1", "rx1"}, 2, true, true},
		{"there in the end", []string{"ax1", "ax2", "rx1", "rx1", "rx12"}, 4, false, true},
		{"one of two replicas has it", []string{"ax1ax2", "rx1", "rx1ry", "rx12"}, 2, false, true},
		{"only an old state is read", []string{"ax1", "ry", "ry", "rx"}, 0, false, true},
		{"nobody reads", []string{"ax1", "ry", "ry", "ry"}, 1, false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := New()
			h.Settled = time.Duration(test.settled) * time.Second
			for i, text := range test.txns {
				begin := time.Duration(i) * time.Second
				op := history.Op{F: history.Txn, Process: i, Outcome: history.OK, Invoke: begin, Return: begin + time.Millisecond,
					In: written(text), Out: written(text)}
				require.NoError(t, h.Add(&op))
			}
			found := h.Check().Anomalies
			for name, broken := range map[string]bool{"read-uncommitted": test.lost, "strict-serializable": test.lost || test.stale} {
				level, err := FindLevel(name)
				require.NoError(t, err)
				require.Equal(t, broken, !level.Holds(found), "%s: %v", name, found)
			}
		})
	}
}

// Catches the same anomaly being reported many times, and one of many that is reported as if it were the only one.
func TestTheSameAnomalyIsOneFinding(t *testing.T) {
	lines := []string{"0 ax1", "1 ax2"}
	for process := range 10 {
		lines = append(lines, fmt.Sprintf("%d rx1", process+2))
	}
	found := checked(t, append(lines, "0 rx12")...).Anomalies
	require.Len(t, found, 1)
	require.Equal(t, 10, found[0].Count)
	require.Equal(t, 2, found[0].Circle)
}
