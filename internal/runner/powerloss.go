package runner

import (
	"context"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/report"
	"coup/nemesis"
)

// diskUse finds out whether a run's power losses could touch any data. They cannot if the nodes keep their data outside
// the data directory. Nodes often write something there when they start, such as a lock file, so it counts only the
// writes between the start of the workload and the first fault.
type diskUse struct {
	before, after uint64 // mutating calls on the data directories at these two times
	samples       int    // how many of the two are known
	faulted       bool   // the first fault was injected
	mostOff       int    // the most nodes that lost power at once
}

// diskChanges returns how many calls have changed the nodes' data directories. ok is false if they are not counted.
func (r *running) diskChanges() (changes uint64, ok bool) {
	disks, ok := r.cluster.(cluster.Breaker)
	// A simulated host has no other place for data, and a node with failpoints brings its own file system.
	if !ok || r.cluster.Environment() == "memory" || r.System.Traits().Failpoints {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	for _, node := range names(r.cluster) {
		state, err := disks.Failpoints(ctx, node)
		if err != nil {
			return 0, false
		}
		changes += uint64(state.Disk.Counts.Changes)
	}
	return changes, true
}

// watchDiskUse takes the first sample when the workload begins.
func (r *running) watchDiskUse(t checker.Timeline) {
	if t.Load == 0 || r.info.Timeline.Load > 0 {
		return
	}
	if changes, ok := r.diskChanges(); ok {
		r.disks = diskUse{before: changes, samples: 1}
	}
}

// Fault implements recorder.
func (r *running) Fault(e nemesis.Event) error {
	if e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && r.disks.samples > 0 {
		if !r.disks.faulted {
			if changes, ok := r.diskChanges(); ok {
				r.disks.after, r.disks.samples = changes, 2
			}
		}
		off := 0
		for _, process := range e.Processes {
			if process.Lost != nil {
				off++
			}
		}
		r.disks.faulted, r.disks.mostOff = true, max(r.disks.mostOff, off)
	}
	return r.Run.Fault(e)
}

// report adds power losses that could not touch any data to the run's record. They keep a run from passing if a
// majority lost power at once, since the data then survived only because it was out of reach. Otherwise they only limit
// the scope, because the other nodes or an auxiliary service may hold the data by design.
func (d diskUse) report(info *report.Info, nodes int, services bool) {
	if d.samples < 2 || d.after > d.before || d.mostOff == 0 {
		return
	}
	const untested = "Power loss was not tested: no node wrote to its data directory, {data}, while the cluster served " +
		"before the first fault."
	if 2*d.mostOff <= nodes || services {
		info.Scope.Note(untested)
		return
	}
	info.Findings = append(info.Findings, checker.Reason{Verdict: checker.Inconclusive, Checker: NameRun,
		Text: untested + " Make the nodes keep their data there, or test plain kills with --lose-unsynced=false."})
}
