package runner

import (
	"context"
	"time"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// warningContainersKeepData takes the place of NoteUnsyncedKept for containers.
const warningContainersKeepData = "Killed containers kept their unsynced writes, so a missing fsync would pass."

// noteUnsyncedKept adds to the scope that the run's kills are not power losses. Unless the user has chosen that, a
// warning says why.
func (s Setup) noteUnsyncedKept(scope *record.Scope) {
	o := s.Options
	if o.Environment != "docker" {
		scope.Note(NoteUnsyncedKept)
	}
	if o.PowerLossObstacle != "" {
		record.Warn(scope, "Power loss was not tested, so a missing fsync would pass: "+o.PowerLossObstacle+".")
	} else if o.Environment == "docker" {
		record.Warn(scope, warningContainersKeepData)
	}
}

// diskUse finds out whether a run's power losses could touch any data. They cannot if the nodes keep their data outside
// the data directory. Nodes often write something there when they start, such as a lock file, so it counts only the
// writes between the start of the workload and the first fault.
type diskUse struct {
	before, after map[string]uint64 // mutating calls on each node's data directory at these two times, if they were read
	watched       bool              // the workload has begun, on a cluster whose disks count calls
	faulted       bool              // the first fault was injected
	mostOff       int               // the most nodes that lost power at once, or would have without the obstacle
	obstacle      string            // why kills are no power losses, if only the place of the data prevents it
	place         string            // where the nodes should keep their data, if not only in {data}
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
func (r *running) watchDiskUse(t record.Timeline) {
	_, counts := r.cluster.(diskReporter)
	// A node with failpoints brings its own file system.
	if t.Load == 0 || r.info.Timeline.Load > 0 || !counts || r.System.Traits().Failpoints {
		return
	}
	r.disks = diskUse{before: r.diskChanges(), watched: true}
	if r.Options.DataOutOfReach {
		r.disks.obstacle = r.Options.PowerLossObstacle
	}
	if t := r.System.Traits(); t.Attached != nil && r.Options.Environment == "docker" {
		r.disks.place = "a volume"
	} else if t.Containers {
		r.disks.place = "{data} or a VOLUME of the image"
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
			if process.Lost != nil || r.disks.obstacle != "" && process.State == "dead" {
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
	const plainKills = "plain kills with --lose-unsynced=false."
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
			remedy = "Make the nodes keep their data there, or test " + plainKills
		}
		if known && d.place != "" {
			why = "no node wrote to " + d.place + " while the cluster served before the first fault."
		}
	}
	if d.obstacle != "" {
		why = d.obstacle + "."
		remedy = "Or test " + plainKills
	}
	untested := "Power loss was not tested: " + why
	if 2*d.mostOff <= nodes || services {
		if d.obstacle == "" { // otherwise noteUnsyncedKept has warned
			record.Warn(&info.Scope, untested)
		}
		return
	}
	info.Findings = append(info.Findings, record.Reason{Verdict: record.Inconclusive, Checker: NameRun,
		Text: untested + " " + remedy, Doubt: doubt.DataElsewhere})
}
