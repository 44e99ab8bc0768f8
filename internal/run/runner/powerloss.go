package runner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/stray"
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
// writes between the start of the workload and the first fault. Those may still be only a part of the data, so it also
// looks for files that the warm-up has changed elsewhere.
type diskUse struct {
	began time.Time         // of the workload
	syncs map[string]uint64 // on each node's data directory at that time

	outside   map[string][]stray.Change // by node, the files out of reach that changed during the warm-up
	stray     []string                  // the paths of those that seem to hold data
	readBack  bool                      // the evidence is that a node read them after a power loss
	firstLoss map[string]time.Time      // by node, when it first lost power

	before, after map[string]uint64 // mutating calls on each node's data directory at these two times, if they were read
	watched       bool              // the workload has begun, on a cluster whose disks count calls
	faulted       bool              // the first fault was injected
	mostOff       int               // the most nodes that lost power at once, or would have without the obstacle
	obstacle      string            // why kills are no power losses, if only the place of the data prevents it
	place         string            // where the nodes should keep their data, if not only in {data}
}

// diskPatience bounds one inspection of all nodes' disks.
const diskPatience = 30 * time.Second

// diskCounts returns how many calls have changed each node's data directory, and how many have synced it. It omits a
// node that does not report.
func (r *running) diskCounts() (changes, syncs map[string]uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), diskPatience)
	defer cancel()
	changes, syncs = map[string]uint64{}, map[string]uint64{}
	for _, node := range names(r.cluster) {
		if disk, err := r.cluster.(cluster.DiskReporter).DiskReport(ctx, node); err == nil {
			changes[node] = disk.Counts.Changes
			syncs[node] = disk.Counts.Syncs + disk.Counts.SyncsFailed + disk.Counts.SyncsDelayed
		}
	}
	return changes, syncs
}

// grew reports whether any node's count is higher than before.
func grew(before, after map[string]uint64) bool {
	for node, count := range after {
		if earlier, known := before[node]; known && count > earlier {
			return true
		}
	}
	return false
}

// watchDiskUse takes the first sample when the workload begins.
func (r *running) watchDiskUse(t record.Timeline) {
	_, counts := r.cluster.(cluster.DiskReporter)
	// A node with failpoints brings its own file system.
	if t.Load == 0 || r.info.Timeline.Load > 0 || !counts || r.System.Traits().Failpoints {
		return
	}
	r.disks = diskUse{began: time.Now(), watched: true, outside: map[string][]stray.Change{},
		firstLoss: map[string]time.Time{}}
	r.disks.before, r.disks.syncs = r.diskCounts()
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
	changes, _ := r.diskCounts()
	return grew(r.disks.before, changes)
}

// strayFiles returns the files out of reach that a node has changed since the workload began.
func (r *running) strayFiles(node string) []stray.Change {
	c, searches := r.cluster.(stray.Cluster)
	if !searches {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), diskPatience)
	defer cancel()
	files, err := c.StrayFiles(ctx, node, r.disks.began)
	if err != nil {
		record.Warn(&r.info.Scope, fmt.Sprintf("coup could not look for data outside the data directory: %v.", err))
	}
	return files
}

// findStrayData looks for data that a power loss cannot reach, at the end of the warm-up. If no node has synced its
// data directory, any file but a log may be the data. Otherwise, findRecoveredData decides.
func (r *running) findStrayData() {
	if len(r.disks.syncs) == 0 || r.disks.faulted {
		return
	}
	_, syncs := r.diskCounts()
	for _, node := range names(r.cluster) {
		r.disks.outside[node] = r.strayFiles(node)
		for _, file := range r.disks.outside[node] {
			if !file.Log && !grew(r.disks.syncs, syncs) {
				r.disks.stray = append(r.disks.stray, file.Path)
			}
		}
	}
}

// findRecoveredData looks for files out of reach that a node wrote during the warm-up, and read after a power loss.
func (r *running) findRecoveredData() {
	for _, node := range slices.Sorted(maps.Keys(r.disks.firstLoss)) {
		earlier := r.disks.outside[node]
		if len(earlier) == 0 || len(r.disks.stray) > 0 || !slices.Contains(names(r.cluster), node) {
			continue
		}
		for _, file := range r.strayFiles(node) {
			i := slices.IndexFunc(earlier, func(c stray.Change) bool { return c.Path == file.Path })
			if i >= 0 && file.ReadBack(earlier[i], r.disks.firstLoss[node]) {
				r.disks.stray = append(r.disks.stray, file.Path)
				r.disks.readBack = true
			}
		}
	}
}

// Fault implements recorder.
func (r *running) Fault(e nemesis.Event) error {
	if e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && r.disks.watched {
		if !r.disks.faulted {
			r.disks.after, _ = r.diskCounts()
		}
		r.disks.faulted = true
		r.disks.noteKills(r.clock, nemesis.ScriptAction{Install: e, Heal: e})
	}
	if r.disks.watched {
		r.disks.noteKills(r.clock, e.AllActions()...)
	}
	if r.images.recording != nil {
		r.images.events = append(r.images.events, e)
		r.announceEndOfRecording()
	}
	return r.Run.Fault(e)
}

// noteKills takes in the actions of one fault, whose times count from clock. Those that overlap had their nodes off at
// once.
func (d *diskUse) noteKills(clock time.Time, actions ...nemesis.ScriptAction) {
	for _, a := range actions {
		off := map[string]bool{}
		for _, active := range actions {
			if active.Install.Start > a.Install.Start || active.Heal.Start < a.Install.Start {
				continue
			}
			for node, process := range active.Install.Processes {
				if process.Lost != nil && d.firstLoss[node].IsZero() {
					d.firstLoss[node] = clock.Add(active.Install.Start)
				}
				killed := process.State == "dead" && active.Name != nemesis.Terminate
				if process.Lost != nil || d.obstacle != "" && killed {
					off[node] = true
				}
			}
		}
		d.mostOff = max(d.mostOff, len(off))
	}
}

// report adds power losses that may not have touched any data to the run's record. They keep a run from passing if a
// majority lost power at once, since the data then survived only because it was out of reach. Otherwise they only limit
// the scope, because the other nodes or an auxiliary service may hold the data by design.
func (d diskUse) report(info *rundir.Info, nodes int, services bool) {
	const plainKills = "plain kills with --lose-unsynced=false."
	if d.mostOff == 0 || grew(d.before, d.after) && len(d.stray) == 0 {
		return
	}
	why, remedy := "coup could not count the writes to the nodes' data directories.", "Repeat the run."
	for node := range d.after {
		_, known := d.before[node]
		if known {
			why = "no node wrote to its data directory, {data}, while the cluster served before the first fault."
			remedy = "Make the nodes keep their data there, or test " + plainKills
		}
		if known && d.place != "" {
			why = "no node wrote to " + d.place + " while the cluster served before the first fault."
		}
	}
	if len(d.stray) > 0 {
		const listed = 3
		place := cmp.Or(d.place, "{data}")
		evidence := "no node synced a file in " + place + " before the first fault."
		if d.readBack {
			evidence = "may have recovered from there after a kill."
		}
		paths := slices.Compact(slices.Sorted(slices.Values(d.stray)))
		why = "a node wrote to " + strings.Join(paths[:min(len(paths), listed)], " and ") +
			", which a power loss does not reach, and " + evidence
		remedy = "Make the nodes keep their data in " + place + ", or test " + plainKills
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
