package soak

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/raftnode"
	"coup/workload"
)

// Catches data that is read again too seldom, or in every window.
func TestPlacesAreDueAtGrowingIntervals(t *testing.T) {
	p := &past{Places: []remembered{{Stored: record.Stored{Run: 1, Read: history.Event{F: history.Read, Key: "k"}}}}}
	var reread []int
	for n := 2; n <= 20; n++ {
		for _, s := range p.due(n, false) {
			reread = append(reread, n)
			p.addWindow(n, new(rereader), record.Evidence{Looks: []record.Look{{Stored: s, Again: s.Read}}})
		}
	}
	require.Equal(t, []int{2, 3, 5, 9, 17}, reread)
}

// Catches memory use or a number of reads that grows with the length of a soak, and a soak that remembers nothing from
// some period.
func TestRememberedPlacesAreBoundedAndSpanTheSoak(t *testing.T) {
	p := &past{}
	most, reads, windows, keys := 0, 0, 64, 1000
	for n := 1; n <= windows; n++ {
		due, looks := p.due(n, false), []record.Look(nil)
		for _, s := range due {
			looks = append(looks, record.Look{Stored: s, Again: s.Read})
		}
		back := &rereader{}
		for key := range keys {
			back.read = append(back.read, record.Stored{Read: history.Event{F: history.Read, Key: fmt.Sprint(n, "-", key)}})
		}
		p.addWindow(n, back, record.Evidence{Looks: looks})
		most, reads = max(most, len(p.Places)), max(reads, len(due))
	}
	require.LessOrEqual(t, most, maxRemembered)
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
			o := workload.FinalReadOptions{Nodes: []string{"n1"}, Concurrency: 1, Until: workload.Never}
			first := new(rereader)
			require.Positive(t, read(first.Watch(load.Final(o))))
			require.Nil(t, first.Reread(o, nil))
			due, seen := first.read, 0
			require.NotEmpty(t, due)
			second := &rereader{due: due}
			second.Watch(load.Final(o))
			again := second.Reread(o, func(record.Look) { seen++ })
			require.Equal(t, len(due), read(again))
			require.Equal(t, len(due), seen)
		})
	}
}

// Catches a soak that resumes on surviving nodes and does not reread its earlier writes, one that looks for them on new
// nodes, and a soak from an earlier version that cannot be resumed.
func TestAResumedSoakRereadsEarlierData(t *testing.T) {
	running := systems.Attach(raftnode.System{}, cluster.Attachment{Containers: []string{"a"}})
	k := soakDir(t, windowRecord{})
	k.System = running
	require.NoError(t, k.loadPast(), "an earlier version wrote none")
	require.Empty(t, k.past.Places)
	k.past.Places = []remembered{{Stored: record.Stored{Run: 1,
		Read: history.Event{Process: 3, Type: history.OK, F: history.Read, Key: "w1-1", Value: history.Int(4)}}, Looks: 2}}
	require.NoError(t, k.savePast())
	for want, system := range []systems.System{raftnode.System{}, running} {
		again := &soaking{Soak: Soak{Setup: runner.Setup{System: system}}, report: newReport(k.report.Dir)}
		require.NoError(t, again.loadPast())
		require.Len(t, again.past.Places, want)
		if want > 0 {
			require.Equal(t, k.past, again.past)
		}
	}
}
