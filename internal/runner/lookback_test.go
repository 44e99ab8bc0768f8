package runner

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/systems/raftnode"
	"coup/workload"
)

// soakOn runs windows on one world, as a soak does, and returns what each found when it reread earlier windows' data.
func soakOn(t *testing.T, w *fakeWorld, p *past, from, to int) (found [][]checker.Look) {
	t.Helper()
	for n := from; n <= to; n++ {
		o := testOptions()
		o.KeyPrefix, o.Seed = fmt.Sprintf("w%d-", n), uint64(n)
		began := w.now
		recorded := &tape{}
		l := newLoop(w, o, w.nodes, nil, recorded, nil)
		l.back = &lookBack{due: p.due(n, n == to)}
		l.run()
		require.Empty(t, l.problems)
		require.Empty(t, l.found())
		ops, err := history.Ops(recorded.events)
		require.NoError(t, err)
		for _, op := range ops {
			require.Contains(t, op.Key, o.KeyPrefix, "a window's own history has its own keys")
		}
		p.addWindow(n, l.back, checker.Evidence{Ops: ops, Looks: recorded.looks})
		found = append(found, recorded.looks)
		require.Greater(t, w.now, began)
	}
	return found
}

// Catches a soak that never rereads what earlier windows wrote, and one that does but fails to report lost data.
func TestWindowsReadEarlierOnesAgain(t *testing.T) {
	w, p := newFakeWorld(), &past{}
	found := soakOn(t, w, p, 1, 4)
	require.Empty(t, found[0])
	for i, looks := range found[1:] {
		require.NotEmpty(t, looks)
		require.Empty(t, checker.Durability(checker.Evidence{Looks: looks}).Told)
		runs := make(map[int]bool)
		for _, look := range looks {
			runs[look.Run] = true
		}
		require.Len(t, runs, []int{1, 2, 3}[i], "window %d", i+2)
	}
	for key := range w.keys {
		if key[:3] == "w2-" {
			delete(w.keys, key)
		}
	}
	lost := checker.Durability(checker.Evidence{Looks: soakOn(t, w, p, 5, 5)[0]}).Told
	require.NotEmpty(t, lost)
	require.Contains(t, lost[0].Text, "w2-")
}

// Catches memory use or a number of reads that grows with the length of a soak, and a soak that remembers nothing from
// some period.
func TestASoakRemembersLittleOfAllItsTime(t *testing.T) {
	p := &past{}
	most, reads, windows, keys := 0, 0, 64, 1000
	for n := 1; n <= windows; n++ {
		due, looks := p.due(n, false), []checker.Look(nil)
		for _, s := range due {
			looks = append(looks, checker.Look{Stored: s, Again: s.Read})
		}
		back := &lookBack{}
		for key := range keys {
			back.read = append(back.read, checker.Stored{Read: history.Event{F: history.Read, Key: fmt.Sprint(n, "-", key)}})
		}
		p.addWindow(n, back, checker.Evidence{Looks: looks})
		most, reads = max(most, len(p.Places)), max(reads, len(due))
	}
	require.LessOrEqual(t, most, mostRemembered)
	require.Less(t, reads, 7*keys)
	for tenth := range 10 {
		require.True(t, slices.ContainsFunc(p.Places, func(r remembered) bool {
			return r.Run > tenth*windows/10 && r.Run <= (tenth+1)*windows/10
		}), "nothing is remembered of the %d. tenth", tenth+1)
	}
	require.Len(t, p.due(windows+1, true), len(p.Places), "the last window reads all")
}

// Catches a workload whose data is never reread by later windows of a soak.
func TestEveryWorkloadIsReadAgain(t *testing.T) {
	for _, kind := range workload.All() {
		if kind.Model() == "ids" {
			continue // it stores nothing that could be read
		}
		t.Run(kind.Name(), func(t *testing.T) {
			load := kind.Load(workload.Options{Nodes: []string{"n1"}, Until: workload.Never})
			for now := time.Duration(0); now < 10*time.Second; now += 10 * time.Millisecond {
				if next := load.Next(now); next.Kind == workload.Invoke {
					done := next.Op.Invocation(now)
					done.Type = history.Fail
					load.Completed(done)
				}
			}
			read := func(g workload.Generator) (n int) {
				for next := g.Next(0); next.Kind == workload.Invoke; next = g.Next(0) {
					done := next.Op.Invocation(0)
					done.Type = history.OK
					g.Completed(done)
					n++
				}
				return n
			}
			l := &loop{nodes: []string{"n1"}, options: Options{Concurrency: 1}}
			last := l.lastReads(load)
			require.Positive(t, read(last))
			var due []checker.Stored
			for _, s := range last.found {
				due = append(due, s)
			}
			require.NotEmpty(t, due)
			seen := 0
			again := l.laterReads(due, func(checker.Look) { seen++ })
			require.Equal(t, len(due), read(again))
			require.Equal(t, len(due), seen)
		})
	}
}

// Catches a soak that resumes on surviving nodes and does not reread its earlier writes, one that looks for them on new
// nodes, and a soak from an earlier version that cannot be resumed.
func TestASoakThatGoesOnRemembers(t *testing.T) {
	running := systems.Attach(raftnode.System{}, cluster.Attachment{Containers: []string{"a"}})
	k := soakFolder(t, windowRecord{})
	k.System = running
	require.NoError(t, k.recallPast(), "an earlier version wrote none")
	require.Empty(t, k.past.Places)
	k.past.Places = []remembered{{Stored: checker.Stored{Run: 1,
		Read: history.Event{Process: 3, Type: history.OK, F: history.Read, Key: "w1-1", Value: history.Int(4)}}, Looks: 2}}
	require.NoError(t, k.keepPast())
	for want, system := range []systems.System{raftnode.System{}, running} {
		again := &soaking{Soak: Soak{Setup: Setup{System: system}}, report: newSoakReport(k.report.Dir)}
		require.NoError(t, again.recallPast())
		require.Len(t, again.past.Places, want)
		if want > 0 {
			require.Equal(t, k.past, again.past)
		}
	}
}
