package diagnosis

import (
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/actions"
)

// missed returns the record of [after] in which 1 is written at 7 s and 2 at 9 s, and n2 returns 1 at 10 s.
func missed(more ...history.Op) Record {
	r := after()
	r.Ops = append([]history.Op{write(7000, 1, history.OK), write(9000, 2, history.OK), read("n2", 10_000, 1)}, more...)
	slices.SortStableFunc(r.Ops, func(a, b history.Op) int { return int(a.Invoke - b.Invoke) })
	return r
}

func (r Record) with(later ...status) Record {
	r.Observations = slices.Concat(r.Observations, later)
	return r
}

func (r Record) under(done ...actions.Action) Record {
	r.Actions = done
	return r
}

func onOtherKey(op history.Op) history.Op {
	op.Key = "other"
	return op
}

func TestAValueThatComesBack(t *testing.T) {
	const twice = "The overwritten value came back at n2 and n3, as if its write had run twice."
	back := []history.Op{read("n2", 9100, 2), read("n3", 10_001, 1)}
	survivor := append(slices.Clone(back), onOtherKey(write(9200, 7, history.OK)), onOtherKey(read("n2", 9900, 7)))
	require.Contains(t, missed(back...).Facts(stale("n2")), twice)
	require.Equal(t, twice, repeatedWrite(missed(survivor...).with(leads("n3", 9600, 4)), stale("n2")))
	for why, r := range map[string]Record{
		"an election may have discarded the write": missed(back...).with(leads("n3", 9600, 4)),
		"the node restarted":                       missed(back...).under(kill("n2", 9200, 9300)),
		"no other node agrees":                     missed(back[0]),
		"the node never had the newer value":       missed(back[1]),
		"the newer value still exists":             missed(append(slices.Clone(back), read("n1", 10_100, 2))...),
	} {
		require.Empty(t, repeatedWrite(r, stale("n2")), why)
	}
}

func mismatch(node string, at int, expected int64) history.Op {
	return history.Op{F: history.CAS, Key: "k", Node: node, In: history.Pair{expected, int64(at)}, Invoke: ms(at - 1),
		Return: ms(at), Outcome: history.Fail, Error: history.ErrorMismatch}
}

func failed(from, to int, value int64) history.Op {
	op := write(to, value, history.Fail)
	op.Invoke = ms(from)
	op.Node = "n3"
	return op
}

func TestChangeBehindMismatch(t *testing.T) {
	facts := func(more ...history.Op) []string {
		r := after(leads("n3", 9900, 4))
		r.Ops = append([]history.Op{write(7000, 1, history.OK), mismatch("n2", 10_000, 1)}, more...)
		return r.Facts(Symptom{Kind: record.AnomalyNotLinearizable, Key: "k", At: ms(10_000)})
	}
	require.Equal(t, []string{"The mismatch is right if a failed write took effect: n3 failed a write at 9.9s, after it " +
		"had waited 900ms across a change of leader."}, facts(failed(8000, 8001, 2), failed(9000, 9900, 3)))
	require.Equal(t, []string{"n1 rejected the expected value too, although no other write had replaced it, as if this " +
		"cas or an earlier write had run twice."}, facts(mismatch("n1", 10_100, 1)))
	require.Empty(t, facts(failed(10_100, 10_200, 2)), "it began too late")
	require.Empty(t, facts(mismatch("n2", 10_100, 1)), "one replica may be wrong")
	require.Empty(t, facts(write(10_050, 2, history.OK), mismatch("n1", 10_100, 1)), "the second mismatch is right")
}

func TestFailureOfWrite(t *testing.T) {
	facts := func(write history.Op) []string {
		r := Record{Ops: []history.Op{failed(100, 200, 1), write, read("n2", 10_000, 2)}}
		return r.Facts(Symptom{Kind: record.AnomalyFailedWrite, Key: "k", At: max(ms(10_000), write.Return)})
	}
	require.Equal(t, []string{"n3 failed a write at 9.0s, after it had waited 1.0s."}, facts(failed(8000, 9000, 2)))
	require.Equal(t, []string{"n3 failed a write at 10.5s, after it had waited 1.0s; n2 had returned its value 500ms " +
		"earlier."}, facts(failed(9500, 10_500, 2)))
}

func TestRestartsAfterWrite(t *testing.T) {
	r := after(silent("n4", 0), silent("n5", 0)) // spare nodes do not count
	n1, n2 := kill("n1", 9100, 9800), kill("n2", 9200, 9800)
	require.Contains(t, r.under(n1, n2, kill("n3", 9300, 9800)).Facts(stale("n2")),
		"All nodes were down 300ms after the missed write.")
	require.Equal(t, "2 of 3 nodes were down 200ms after the missed write.",
		restartsAfterWrite(r.under(n1, n2), stale("n2")))
	require.Empty(t, restartsAfterWrite(r.under(n1, kill("n2", 9850, 9900)), stale("n2")), "one at a time")
	require.Empty(t, restartsAfterWrite(r.under(kill("n1", 10, 20), kill("n2", 10, 20)), stale("n2")), "before the write")
	require.Empty(t, restartsAfterWrite(missed(read("n1", 10_100, 2)).under(n1, n2), stale("n2")), "the write survived")
}

func TestSnapshotOfNode(t *testing.T) {
	restored := func(node string, at int) Record {
		o := follows(node, at, 3)
		o.Restored = true
		return after(o)
	}
	require.Contains(t, restored("n2", 9700).Facts(stale("n2")), "n2 had caught up from a snapshot 300ms earlier.")
	require.Empty(t, snapshotOfNode(restored("n3", 9700), stale("n2")))
	require.Empty(t, snapshotOfNode(restored("n2", 8000), stale("n2")), "it precedes the missed write")

	for line, quote := range map[string]string{
		`[INFO] raft: Installed remote snapshot: peer=n1`:           "Installed remote snapshot",
		`{"msg":"8e9e [commit: 4] restored snapshot [index: 812]"}`: "restored snapshot",
		`snapshot 812 was applied`:                                  "snapshot 812 was applied",
		`raft: failed to install snapshot: EOF`:                     "failed to install snapshot",
		`saved a snapshot at index 812`:                             "",
		`applied-index: 812, snapshot-count: 100`:                   "",
	} {
		r := Record{Log: func(string, record.Span) iter.Seq2[time.Duration, string] {
			return func(yield func(time.Duration, string) bool) { yield(ms(9700), line) }
		}}
		want := ""
		if quote != "" {
			want = "n2 had logged `" + quote + "` 300ms earlier."
		}
		require.Equal(t, want, snapshotOfNode(r, stale("n2")))
	}
}

func TestEarlierReadOfNode(t *testing.T) {
	const back = "n2 went back: it had returned the newer state at 9.1s"
	r := missed(read("n2", 9100, 2))
	require.Contains(t, r.Facts(stale("n2")), back+", and did not restart.")
	require.Equal(t, back+", before its restart.", earlierReadOfNode(r.under(kill("n2", 9200, 9300)), stale("n2")))
	require.Equal(t, back+".", earlierReadOfNode(r.with(silent("n2", 9200), follows("n2", 9400, 3)), stale("n2")))
	require.Empty(t, earlierReadOfNode(missed(read("n1", 9100, 2), read("n2", 10_100, 2)), stale("n2")))
}

func TestOtherReads(t *testing.T) {
	r := missed(read("n1", 9100, 2), read("n3", 9800, 2))
	require.Contains(t, r.Facts(stale("n2")), "n1 and n3 had the newer state.")
	require.Equal(t, "n3 had the newer state.", otherReads(r.with(leads("n3", 9500, 4)), stale("n2")),
		"the election may have changed the state of n1")
	require.Equal(t, "n2 and n3 returned the old value.", otherReads(missed(read("n3", 10_000-1, 1)), stale("n2")))
}

func TestUnseenWrite(t *testing.T) {
	own := missed()
	own.Ops[1].Node = "n2"
	require.Contains(t, own.Facts(stale("n2")),
		"n2 had acknowledged the missed write itself, but no read ever showed it.")
	elected := leads("n2", 9500, 4)
	require.Equal(t, "No read ever showed the missed write.", unseenWrite(missed().with(elected), stale("n2")))
	require.Empty(t, unseenWrite(missed(read("n1", 9100, 2)).with(elected), stale("n2")))
	require.Empty(t, unseenWrite(missed(), stale("n2")), "a follower may just be behind")
}

func TestUnacknowledgedWrite(t *testing.T) {
	r := after(leads("n2", 8000, 4)).under(kill("n3", 7500, 8500))
	r.Ops = []history.Op{write(6000, 1, history.OK), write(7001, 2, history.Info), read("n3", 9000, 2),
		read("n2", 10_000, 1)}
	facts := r.Facts(stale("n2"))
	require.Equal(t, "The newer value is that of an unacknowledged write from 7.0s in term 3, which only n3 returned, "+
		"after its restart.", facts[0])
	require.Empty(t, termOfWrite(r, stale("n2")), "the read does not date the write")
	r.Ops[1] = write(9500, 2, history.OK)
	require.Empty(t, unacknowledgedWrite(r, stale("n2")))
}

func TestLaterWriteAtNode(t *testing.T) {
	returned := func(written int) Record {
		return missed(onOtherKey(write(written, 7, history.OK)), onOtherKey(read("n2", 9500, 7)))
	}
	require.Contains(t, returned(9200).Facts(stale("n2")),
		"Lag does not explain it: n2 had returned a later write to another key.")
	for why, r := range map[string]Record{
		"that write came first":     returned(8000),
		"the node restarted since":  returned(9200).under(kill("n2", 9600, 9700)),
		"there need not be one log": {Ops: returned(9200).Ops},
		"an earlier write is the same": missed(onOtherKey(write(100, 7, history.OK)),
			onOtherKey(write(9200, 7, history.OK)), onOtherKey(read("n2", 9500, 7))),
	} {
		require.Empty(t, laterWriteAtNode(r, stale("n2")), why)
	}
}

func TestAbsenceDuringWrite(t *testing.T) {
	require.Contains(t, after().under(kill("n2", 8000, 9500)).Facts(stale("n2")), "n2 was down during the missed write.")
	require.Equal(t, "n3 was down during the missed write, and then won term 4.",
		absenceDuringWrite(after(leads("n3", 9900, 4)).under(kill("n3", 8000, 9500)), stale("n2")))
	require.Empty(t, absenceDuringWrite(after().under(kill("n2", 9100, 9500), kill("n3", 8000, 9500)), stale("n2")))
}

func TestMissingMember(t *testing.T) {
	request := func(name string, at int) actions.Action {
		return actions.Action{Name: name, Nodes: []string{"n3"}, Request: true, Proven: true, Begun: ms(at)}
	}
	r := after(silent("n3", 6000))
	r.Incidents = []record.Incident{{Kind: record.IncidentExit, Node: "n3", At: ms(6000),
		Exit: &record.Exit{Status: "exit status 0"}}}
	readded := r.under(request("remove", 4000), request("add", 5000))
	require.Equal(t,
		"n3 exited by itself at 6.0s (exit status 0) and stayed down, although `add n3` was requested at 5.0s.",
		readded.MissingMember(outage()))
	require.Empty(t, readded.MissingMember(outage("n2")), "another node is stuck")
	require.Empty(t, readded.with(follows("n3", 8000, 3)).MissingMember(outage()), "it came back")
	require.Empty(t, r.MissingMember(outage()), "it is a spare node")
	r.Members = []string{"n1", "n2", "n3"}
	require.Equal(t, "n3 exited by itself at 6.0s (exit status 0) and stayed down.", r.MissingMember(outage()))
	require.Empty(t, r.under(request("remove", 4000)).MissingMember(outage()))
}
