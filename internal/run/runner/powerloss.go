package runner

import (
	"context"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/checker/doubt"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// warningContainersKeepData takes the place of NoteUnsyncedKept where a flag would help.
const warningContainersKeepData = "Killed containers kept their unsynced writes, so a missing fsync would pass. " +
	"To test power loss, use --disk-helper, and leave --lose-unsynced on."

// warningProjectKeepsData is the same for a Compose project, for which the flag may not suffice.
const warningProjectKeepsData = "Killed containers kept their unsynced writes, so a missing fsync would pass. " +
	"To test power loss, give each node a volume of its own, or set `data` in the system file. Run coup as root or " +
	"with --disk-helper, and leave --lose-unsynced on."

// noteUnsyncedKept adds to the scope that the run's kills are not power losses.
func (s Setup) noteUnsyncedKept(scope *checker.Scope) {
	switch to := traits(s.System).Attached; {
	case to != nil && to.Compose != "":
		record.Warn(scope, warningProjectKeepsData)
	case s.Options.Environment == "docker":
		record.Warn(scope, warningContainersKeepData)
	default:
		scope.Note(NoteUnsyncedKept)
	}
}

// diskUse finds out whether a run's power losses could touch any data. They cannot if the nodes keep their data outside
// the data directory. Nodes often write something there when they start, such as a lock file, so it counts only the
// writes between the start of the workload and the first fault.
type diskUse struct {
	before, after map[string]uint64 // mutating calls on each node's data directory at these two times, if they were read
	watched       bool              // the workload has begun, on a cluster whose disks count calls
	faulted       bool              // the first fault was injected
	unrequested   bool              // containers lose power by default, and an image may keep its data outside any volume
	mostOff       int               // the most nodes that lost power at once
}

// A diskReporter is a cluster that can count the calls on its nodes' disks. A simulated cluster is none, because its
// nodes have no other place for data.
type diskReporter interface {
	DiskReport(ctx context.Context, node string) (cluster.DiskReport, error)
}

// diskChanges returns how many calls have changed each node's data directory. It omits a node that does not report.
func (r *running) diskChanges() map[string]uint64 {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	changes := map[string]uint64{}
	for _, node := range names(r.cluster) {
		if disk, err := r.cluster.(diskReporter).DiskReport(ctx, node); err == nil {
			changes[node] = disk.Counts.Changes
		}
	}
	return changes
}

// watchDiskUse takes the first sample when the workload begins.
func (r *running) watchDiskUse(t checker.Timeline) {
	_, counts := r.cluster.(diskReporter)
	// A node with failpoints brings its own file system.
	if t.Load == 0 || r.info.Timeline.Load > 0 || !counts || r.System.Traits().Failpoints {
		return
	}
	r.disks = diskUse{before: r.diskChanges(), watched: true}
	if c, ok := r.cluster.(interface{ DisksByDefault() bool }); ok {
		r.disks.unrequested = c.DisksByDefault()
	}
}

// usesDisks reports whether a node has written to its data directory since the workload began, or whether that cannot
// be known.
func (r *running) usesDisks() bool {
	if len(r.disks.before) == 0 {
		return true
	}
	for node, changes := range r.diskChanges() {
		if before, known := r.disks.before[node]; known && changes > before {
			return true
		}
	}
	return false
}

// Fault implements recorder.
func (r *running) Fault(e nemesis.Event) error {
	if e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && r.disks.watched {
		if !r.disks.faulted {
			r.disks.after = r.diskChanges()
		}
		off := 0
		for _, process := range e.Processes {
			if process.Lost != nil {
				off++
			}
		}
		r.disks.faulted, r.disks.mostOff = true, max(r.disks.mostOff, off)
	}
	if r.images.recording != nil {
		r.images.events = append(r.images.events, e)
		r.announceEndOfRecording()
	}
	return r.Run.Fault(e)
}

// report adds power losses that may not have touched any data to the run's record. They keep a run from passing if a
// majority lost power at once, since the data then survived only because it was out of reach. Otherwise they only limit
// the scope, because the other nodes or an auxiliary service may hold the data by design.
func (d diskUse) report(info *rundir.Info, nodes int, services bool) {
	if d.mostOff == 0 {
		return
	}
	why, remedy := "coup could not count the writes to the nodes' data directories.", "Repeat the run."
	for node, after := range d.after {
		before, known := d.before[node]
		if known && after > before {
			return
		}
		if known {
			why = "no node wrote to its data directory, {data}, while the cluster served before the first fault."
			remedy = "Make the nodes keep their data there, or test plain kills with --lose-unsynced=false."
		}
	}
	untested := "Power loss was not tested: " + why
	if d.unrequested {
		untested += " A missing fsync would pass. Keep the data in {data} or in a volume."
	}
	if 2*d.mostOff <= nodes || services || d.unrequested {
		record.Warn(&info.Scope, untested)
		return
	}
	info.Findings = append(info.Findings, checker.Reason{Verdict: checker.Inconclusive, Checker: NameRun,
		Text: untested + " " + remedy, Doubt: doubt.DataElsewhere})
}
