package proof

import (
	"maps"
	"slices"
	"strings"

	"coup/cluster"
	"coup/nemesis"
)

// stopped checks the process states of nodes that a fault claims to have killed or paused.
func (j *judge) stopped(class string, wanted []nemesis.Evidence) {
	if class != nemesis.ClassProcess && class != nemesis.ClassDisk {
		return
	}
	var want string
	switch {
	case slices.Contains(wanted, nemesis.OfDeath):
		want = "dead"
	case slices.Contains(wanted, nemesis.OfFreezing):
		want = "paused"
	default:
		return
	}
	for _, node := range slices.Sorted(maps.Keys(j.Processes)) {
		switch p := j.Processes[node]; {
		case p.State != want || (p.PID > 0) != (want == "paused"):
			j.contradict("%s is recorded as %s, but its process is %s with pid %d", node, want, p.State, p.PID)
		case !slices.Contains(j.Targets, node):
			j.contradict("%s is %s, but the fault's targets are %s", node, want, strings.Join(j.Targets, " "))
		}
	}
	if len(j.Processes) == 0 || !nemesis.Recorded(j.Event).Halts {
		return
	}
	for _, node := range j.Targets {
		if _, seen := j.Processes[node]; !seen {
			j.lack("the process of %s was not inspected", node)
		}
	}
}

// alive checks the process states of nodes that a heal claims are running again. A node that was dead must have a new
// PID.
func (j *judge) alive(installed nemesis.Event) {
	for _, node := range slices.Sorted(maps.Keys(j.Processes)) {
		p, was := j.Processes[node], installed.Processes[node]
		switch {
		case was.State == "paused" && p.State == "paused":
			j.contradict("%s is recorded as resumed, but its process is paused with pid %d", node, p.PID)
		case was.State == "paused": // it may have exited on its own since, and been restarted
		case p.State != "running" || p.PID <= 0:
			j.contradict("%s is recorded as running, but its process is %s with pid %d", node, p.State, p.PID)
		case was.State == "dead" && slices.Contains(j.pids[node], p.PID) && installed.Damage == nil:
			j.contradict("%s is recorded as having been dead, but its process still has pid %d", node, p.PID)
		}
	}
	halted := nemesis.Recorded(j.Event).Halts
	for _, node := range slices.Sorted(maps.Keys(installed.Processes)) {
		if _, seen := j.Processes[node]; !seen && !j.run.Simulated && (halted || len(j.Processes) == 0) {
			j.lack("the process of %s was not inspected", node)
		}
	}
}

// broken checks disk, clock and message faults against the nodes' failpoint reports.
func (j *judge) broken(class string) {
	for _, node := range slices.Sorted(maps.Keys(j.Clocks)) {
		r, said := j.Failpoints[node]
		switch set := j.Clocks[node]; {
		case !said:
			j.lack("%s does not report its clock", node)
		case r.Clock.Faults != set || set == (cluster.ClockFaults{}):
			j.contradict("the clock of %s should have the faults %+v, but reports %+v", node, set, r.Clock.Faults)
		case set.Strobe == 0 && r.Clock.Seen == r.Clock.True:
			j.contradict("the clock of %s is recorded as skewed, but is correct", node)
		}
	}
	affected := false
	for _, node := range slices.Sorted(maps.Keys(j.Failpoints)) {
		r := j.Failpoints[node]
		switch {
		case j.name() == "slow-fsync" && (r.Disk.Faults == (cluster.DiskFaults{}) || r.Disk.Counts.SyncsDelayed == 0):
			j.contradict("the disk of %s is recorded as slow, but delayed %d fsyncs", node, r.Disk.Counts.SyncsDelayed)
		case class == nemesis.ClassMessages && r.Messages.Faults == (cluster.MessageFaults{}):
			j.contradict("messages of %s should have faults, but it reports none", node)
		}
		set, had := r.Messages.Faults, r.Messages.Counts
		affected = affected || set.Lost > 0 && had.Lost > 0 || set.Late > 0 && had.Late > 0 || set.Twice > 0 && had.Twice > 0
	}
	if class == nemesis.ClassMessages && len(j.Failpoints) > 0 && !affected {
		j.contradict("messages should have faults, but no node counted an affected message")
	}
}

// mended checks healed disk, clock and message faults against the nodes' failpoint reports. A node that has died in the
// meantime has nothing to report.
func (j *judge) mended(class string, installed nemesis.Event) {
	for _, node := range slices.Sorted(maps.Keys(j.Failpoints)) {
		r := j.Failpoints[node]
		switch {
		case class == nemesis.ClassDisk && (r.Disk.Faults != (cluster.DiskFaults{}) || r.Disk.Counts.SyncsWaiting > 0):
			j.contradict("the disk of %s is recorded as healed, but has the faults %+v", node, r.Disk.Faults)
		case class == nemesis.ClassClock && r.Clock.Faults != (cluster.ClockFaults{}):
			j.contradict("the clock of %s is recorded as healed, but has the faults %+v", node, r.Clock.Faults)
		case class == nemesis.ClassMessages &&
			(r.Messages.Faults != (cluster.MessageFaults{}) || r.Messages.Counts.Waiting > 0):
			j.contradict("messages of %s are recorded as healed, but have the faults %+v", node, r.Messages.Faults)
		}
	}
	// custom faults may not use failpoints
	if j.Kind == nil && (class == nemesis.ClassDisk || class == nemesis.ClassClock) {
		for _, node := range installed.Targets {
			if _, said := j.Failpoints[node]; !said {
				j.lack("%s does not report its failpoints", node)
			}
		}
	}
}

// altered checks a membership change against the configuration that the nodes report: each target must have gained or
// lost its vote.
func (j *judge) altered(class string) {
	if class != nemesis.ClassMembership || j.Members == nil || len(j.run.Members) == 0 ||
		slices.Contains([]string{"administrators", "island", nemesis.ConcurrentReconfig}, j.name()) {
		return
	}
	for _, node := range j.Targets {
		changed := slices.Contains(j.Members.Voters, node) != slices.Contains(j.run.Members, node)
		if j.name() == "rehang" {
			changed = slices.Contains(j.Members.ReadOnly, node)
		}
		if !changed {
			j.contradict("%s is recorded as changed, but the voters are %v", node, j.Members.Voters)
		}
	}
}

// restored checks that the nodes report the original voters after a membership fault is healed.
func (j *judge) restored(class string) {
	if class != nemesis.ClassMembership || len(j.run.Members) == 0 {
		return
	}
	if j.Members == nil {
		if j.Kind == nil || slices.Contains(nemesis.Recorded(j.Event).Wants(), nemesis.OfMembers) {
			j.needs(nemesis.OfMembers)
		}
		return
	}
	voters := slices.Sorted(slices.Values(j.Members.Voters))
	if was := slices.Sorted(slices.Values(j.run.Members)); !slices.Equal(voters, was) {
		j.contradict("the members should be restored to %s, but are %s", strings.Join(was, " "),
			strings.Join(voters, " "))
	}
}
